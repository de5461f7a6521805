import { link } from '../lib/address.js';
import { call, get, optional, path } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { bytes, number, rate } from '../lib/format.js';
import { n, t } from '../lib/language.js';
import { bindForm, bindingTable } from '../parts/bindings.js';
import { chart } from '../parts/chart.js';
import { consumerColumns, consumerKey } from '../parts/consumers.js';
import { deliveryOf } from '../parts/delivery.js';
import { ask, attempt } from '../parts/dialog.js';
import { History } from '../parts/history.js';
import { table } from '../parts/list.js';
import { messages } from '../parts/messages.js';
import { policiesOf } from '../parts/policy.js';
import { operatorPolicyKind, policyKind } from '../parts/policykinds.js';
import { argumentList, crumbs, exchangeLink, features, queueLink, tiles } from '../parts/names.js';
import { allowed } from '../parts/page.js';
import { publishForm } from '../parts/publish.js';
import { pauseButton, unacked } from '../parts/unacked.js';
import { waiting } from '../parts/waiting.js';

/** @typedef {import('../parts/page.js').Context} Context */

/** One queue. @type {import('../parts/page.js').Page} */
export const queue = {
  title: (c) => c.params.name ?? '',
  load: async ({ params: { vhost = '', name = '' }, state, user }) => {
    state.history ??= new History();
    const [it, bindings, policies, limiting] = await Promise.all([
      get(path('queues', vhost, name), state.history.query),
      get(path('queues', vhost, name, 'bindings')),
      optional(get(path('policies', vhost))),
      optional(get(path('operator-policies', vhost))),
    ]);
    state.history.look(Date.now(), it, it.message_stats);
    const [delivery, out] = await Promise.all([
      deliveryOf(it, Boolean(user.remote)),
      it.messages_unacknowledged > 0 && !user.remote && optional(get(path('queues', vhost, name, 'unacked'))),
    ]);
    return { it, bindings, policies, limiting, delivery, out };
  },
  view: ({ it, bindings, policies, limiting, delivery, out }, c) => [
    crumbs('queues', 'Queues', it.vhost, c),
    h('h1', null, it.name),
    h('p', null, features(it)),
    settings(it),
    tiles([
      ['Ready', number(it.messages_ready)],
      ['Unacknowledged', number(it.messages_unacknowledged)],
      ['Consumers', number(it.consumers)],
      ['Size of the messages', bytes(it.message_bytes)],
    ]),
    waiting(delivery, it),
    h(
      'div',
      { class: 'columns' },
      chart(t('Messages'), c.state.history.samples, [
        { name: 'ready', title: 'Ready' },
        { name: 'unacked', title: 'Unacknowledged' },
      ]),
      chart(
        t('Messages per second'),
        c.state.history.samples,
        [
          { name: 'publish', title: 'Published' },
          { name: 'deliver', title: 'Delivered' },
          { name: 'ack', title: 'Acknowledged' },
        ],
        rate,
      ),
    ),
    h('section', null, h('h2', null, t('Messages')), messages(it, c)),
    h(
      'section',
      null,
      h('h2', null, t('Consumers')),
      it.consumer_details?.length
        ? table(
            consumerColumns.filter((x) => x.id !== 'queue.name'),
            it.consumer_details,
            consumerKey,
            c,
          )
        : h('p', { class: 'empty' }, t('It has no consumers.')),
      !c.user.remote &&
        allowed(c, 'configure', it.vhost, it.name) &&
        h('div', { class: 'buttons pages' }, pauseButton(it, c)),
    ),
    out?.length > 0 && unacked(out, it, c),
    h(
      'section',
      null,
      h('h2', null, t('Where its messages come from')),
      bindingTable(bindings, c, 'Nothing is bound to it.'),
      allowed(c, 'write', it.vhost, it.name) && bindForm(c, it.vhost, { queue: it.name }),
    ),
    policies && h('section', null, h('h2', null, t('Policies')), policiesOf(policyKind, policies, it, c)),
    limiting?.length > 0 &&
      h('section', null, h('h2', null, t('Operator policies')), policiesOf(operatorPolicyKind, limiting, it, c)),
    allowed(c, 'write', it.vhost, 'amq.default') &&
      h(
        'section',
        null,
        h('h2', null, t('Publish a message')),
        h(
          'details',
          { class: 'panel' },
          h('summary', { class: 'button' }, t('Publish to this queue')),
          publishForm(c, it.vhost, '', it.name),
        ),
      ),
    allowed(c, 'configure', it.vhost, it.name) &&
      h(
        'section',
        { class: 'danger-zone' },
        h('h2', null, t('Delete the queue')),
        h('p', null, t('Its messages and bindings go with it. Consumers are told and stop.')),
        h('button', { type: 'button', class: 'danger', onclick: () => remove(it, c) }, t('Delete the queue …')),
      ),
  ],
};

/** @param {any} it */
function settings(it) {
  const { 'x-queue-type': _, ...rest } = it.arguments ?? {}; // the type stands above
  /** @param {string} name */
  const of = (name) => it.arguments?.[`x-${name}`] ?? it.effective_policy_definition?.[name];
  const dead = of('dead-letter-exchange');
  const key = of('dead-letter-routing-key');
  return [
    argumentList(rest),
    dead !== undefined &&
      h(
        'p',
        null,
        t('Dead letters go to'),
        ' ',
        dead === '' && key ? queueLink(it.vhost, key) : exchangeLink(it.vhost, dead), // the default exchange leads to the queue
        '.',
      ),
  ];
}

/** @param {any} it @param {Context} c */
async function remove(it, c) {
  const yes = await ask({
    title: t('Delete the queue {name}?', { name: it.name }),
    text: [
      h('p', null, n(it.messages, '{n} message is lost.', '{n} messages are lost.')),
      it.consumers > 0 && h('p', null, n(it.consumers, '{n} consumer stops.', '{n} consumers stop.')),
    ],
    yes: t('Delete the queue'),
    name: it.name,
  });
  if (
    yes &&
    (await attempt(
      () => call('DELETE', path('queues', it.vhost, it.name)),
      t('The queue {name} is deleted.', { name: it.name }),
    ))
  )
    c.go(link(['queues']));
}
