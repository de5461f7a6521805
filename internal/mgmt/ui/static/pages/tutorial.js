import { link } from '../lib/address.js';
import { call, get, path } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { t } from '../lib/language.js';
import { attempt } from '../parts/dialog.js';
import { picture, play } from '../parts/picture.js';
import { wiring } from '../parts/wiring.js';

/** What the tutorial makes. */
const names = { exchange: 'tutorial.orders', queue: 'tutorial.mail', dead: 'tutorial.dead', brief: 'tutorial.brief' };
const published = 3;
/** How long a message waits in the queue brief. */
const briefSeconds = 3;

/** @typedef {import('../parts/page.js').Context} Context */
/** @typedef {{vhost: string, exchanges: any[], queues: any[], bindings: any[]}} Scene */

/** Shows what a broker does, on real queues: one makes them, publishes, and watches. @type {import('../parts/page.js').Page} */
export const tutorial = {
  title: () => t('Tutorial'),
  load: async ({ cluster: { vhosts } }) => {
    const vhost = vhosts.length === 0 || vhosts.includes('/') ? '/' : vhosts[0];
    const ours = { name: 'tutorial.', page: 1, page_size: 100 };
    const [exchanges, queues] = await Promise.all([
      get(path('exchanges', vhost ?? '/'), ours),
      get(path('queues', vhost ?? '/'), ours),
    ]);
    const known = exchanges.items.some((/** @type {any} */ x) => x.name === names.exchange);
    const bindings = known ? await get(path('exchanges', vhost ?? '/', names.exchange, 'bindings', 'source')) : [];
    return { vhost, exchanges: exchanges.items, queues: queues.items, bindings };
  },
  view: (/** @type {Scene} */ scene, c) => [
    h('h1', null, t('Tutorial')),
    h(
      'p',
      { class: 'hint' },
      t(
        'What a broker does, in seven steps on real queues. The picture shows what is there now, how many messages wait, and how they move.',
      ),
    ),
    scene.exchanges.length + scene.queues.length > 0
      ? h('div', { class: 'stage' }, picture(scene.vhost, graphOf(scene), c.state.move))
      : h('p', { class: 'empty' }, t('Nothing is there yet. Begin with an exchange.')),
    h('ol', { class: 'steps' }, steps(scene, c)),
  ],
};

/** An exchange that leads nowhere is shown here, too, and who consumes. @param {Scene} scene */
function graphOf(scene) {
  const graph = wiring(scene.exchanges, scene.queues, scene.bindings);
  for (const x of scene.exchanges) {
    const id = `exchange ${x.name}`;
    if (!graph.nodes.some((n) => n.id === id))
      graph.nodes.push({ id, kind: 'exchange', name: x.name, detail: x.type, rate: 0 });
  }
  const mail = `queue ${names.queue}`;
  if (graph.nodes.some((n) => n.id === mail)) {
    graph.nodes.push({ id: 'consumer', kind: 'consumer', name: '', detail: '', rate: 0 });
    graph.ways.push({ from: mail, to: 'consumer', kind: 'delivery', label: '' });
  }
  return graph;
}

/** @param {Scene} scene @param {Context} c */
function steps({ vhost, exchanges, queues, bindings }, c) {
  const exchange = exchanges.some((x) => x.name === names.exchange);
  const mail = queues.find((q) => q.name === names.queue);
  const dead = queues.find((q) => q.name === names.dead);
  const bound = bindings.some((b) => b.destination === names.queue);
  const waiting = mail?.messages_ready > 0;
  const queueId = `queue ${names.queue}`;
  const deadId = `queue ${names.dead}`;

  /**
   * A button that does something, says what has happened, and shows which way messages went.
   * @param {string} title @param {boolean} possible @param {() => Promise<any>} act @param {string} done
   * @param {Omit<import('../parts/picture.js').Move, 'id'>} [move]
   */
  const button = (title, possible, act, done, move) =>
    h(
      'button',
      {
        type: 'button',
        disabled: !possible,
        onclick: async () => {
          if ((await attempt(act, done)) && move) play(c, move);
          await c.reload();
        },
      },
      title,
    );
  /** @param {string} ackmode what becomes of the message */
  const take = (ackmode) => () =>
    call('POST', path('queues', vhost, names.queue, 'get'), { count: 1, ackmode, encoding: 'auto' });

  return [
    step(
      t('An exchange takes messages'),
      t('Programs publish to an exchange. It passes messages on and keeps none.'),
      button(
        t('Make an exchange'),
        !exchange,
        () => call('PUT', path('exchanges', vhost, names.exchange), { type: 'topic', durable: true }),
        t('The exchange is there.'),
      ),
    ),
    step(
      t('A queue keeps them'),
      t(
        'Messages wait in a queue until a consumer takes them. This one has a second queue for those that nobody can handle.',
      ),
      button(
        t('Make two queues'),
        exchange && !(mail && dead),
        async () => {
          await call('PUT', path('queues', vhost, names.dead), { durable: true });
          const where = { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': names.dead };
          await call('PUT', path('queues', vhost, names.queue), { durable: true, arguments: where });
        },
        t('The queues are there.'),
      ),
    ),
    step(
      t('A binding connects the two'),
      t('It says which messages go to the queue: here those whose routing key begins with "order.".'),
      button(
        t('Bind the queue'),
        exchange && Boolean(mail) && !bound,
        () =>
          call('POST', path('bindings', vhost, 'e', names.exchange, 'q', names.queue), {
            routing_key: 'order.#',
            arguments: {},
          }),
        t('The queue is bound.'),
      ),
      button(
        t('Publish three messages'),
        bound,
        () => Promise.all([...Array(published).keys()].map((i) => publish(vhost, i + 1))),
        t('Three messages wait in the queue.'),
        { from: `exchange ${names.exchange}`, to: queueId, count: published },
      ),
    ),
    step(
      t('An acknowledgement ends a message'),
      t('A consumer takes a message, does its work, and acknowledges. Only then does the broker forget the message.'),
      button(
        t('Take one and acknowledge'),
        waiting,
        take('ack_requeue_false'),
        t('The work is done, and the message is gone.'),
        { from: queueId, to: 'consumer', count: 1 },
      ),
    ),
    step(
      t('Without one, it comes back'),
      t(
        'If a consumer crashes before it acknowledges, the next one gets the message again. So consumers must bear to see one twice.',
      ),
      button(
        t('Take one and crash'),
        waiting,
        take('ack_requeue_true'),
        t('The message is in the queue again, marked as redelivered.'),
        { from: queueId, to: 'consumer', count: 1, back: true },
      ),
    ),
    step(
      t('What nobody can handle becomes a dead letter'),
      t(
        'A consumer rejects a message that it cannot handle. It goes to the queue for dead letters, where you find out why, repair it, and send it back.',
      ),
      button(
        t('Take one and reject it'),
        waiting,
        take('reject_requeue_false'),
        t('The message is a dead letter now.'),
        { from: queueId, to: deadId, count: 1 },
      ),
      dead && h('a', { class: 'button', href: link(['dead-letters', vhost, names.dead]) }, t('See why it died')),
    ),
    step(
      t('So does what waits for too long'),
      t(
        'A queue can limit how long messages wait. If nobody takes one in time, it expires. This queue gives a message {n} seconds.',
        { n: briefSeconds },
      ),
      button(
        t('Publish one that expires'),
        Boolean(dead),
        async () => {
          await expire(vhost);
          setTimeout(() => {
            play(c, { from: `queue ${names.brief}`, to: deadId, count: 1 });
            c.reload();
          }, briefSeconds * 1000);
        },
        t('The message waits, and nobody takes it.'),
      ),
    ),
    (exchange || mail || dead) &&
      h(
        'li',
        { key: 'end', class: 'end' },
        button(
          t('Delete all that the tutorial has made'),
          true,
          () => clear(vhost, exchange, queues),
          t('It is all gone.'),
        ),
      ),
  ];
}

/** @param {string} title @param {string} text @param {import('../lib/dom.js').View[]} buttons */
function step(title, text, ...buttons) {
  return h('li', { key: title }, h('h2', null, title), h('p', null, text), h('div', { class: 'buttons' }, buttons));
}

/** @param {string} vhost @param {number} number */
function publish(vhost, number) {
  return call('POST', path('exchanges', vhost, names.exchange, 'publish'), {
    routing_key: 'order.new',
    payload: JSON.stringify({ order: number }),
    payload_encoding: 'string',
    properties: { delivery_mode: 2, content_type: 'application/json' },
  });
}

/** Lets a message wait in a queue without a consumer. @param {string} vhost */
async function expire(vhost) {
  await call('PUT', path('queues', vhost, names.brief), {
    durable: true,
    arguments: {
      'x-message-ttl': briefSeconds * 1000,
      'x-dead-letter-exchange': '',
      'x-dead-letter-routing-key': names.dead,
    },
  });
  await call('POST', path('exchanges', vhost, 'amq.default', 'publish'), {
    routing_key: names.brief,
    payload: JSON.stringify({ order: 'nobody wants it' }),
    payload_encoding: 'string',
    properties: { delivery_mode: 2, content_type: 'application/json' },
  });
}

/** @param {string} vhost @param {boolean} exchange @param {any[]} queues */
async function clear(vhost, exchange, queues) {
  if (exchange) await call('DELETE', path('exchanges', vhost, names.exchange));
  for (const name of [names.queue, names.brief, names.dead])
    if (queues.some((q) => q.name === name)) await call('DELETE', path('queues', vhost, name));
}
