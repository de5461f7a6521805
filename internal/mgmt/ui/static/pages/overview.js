import { link } from '../lib/address.js';
import { get, optional } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { bytes, duration, moment, number, rate } from '../lib/format.js';
import { n, t } from '../lib/language.js';
import { chart, sparkline } from '../parts/chart.js';
import { examined, findings } from '../parts/findings.js';
import { listeners, versionOf } from '../parts/listeners.js';
import { bar, facts, queueLink, tiles } from '../parts/names.js';
import { monitors } from '../parts/page.js';

/** The state of the whole broker. @type {import('../parts/page.js').Page} */
export const overview = {
  title: () => t('Overview'),
  load: async (c) => {
    const [nodes, shovels, longest] = await Promise.all([
      monitors(c.user) ? optional(get('/api/nodes')) : null,
      // A RabbitMQ may not have the plugin, and a broker in another program runs none. It is asked once.
      monitors(c.user) && !c.user.remote && c.state.shovels !== null ? optional(get('/api/shovels')) : null,
      get('/api/queues', {
        page: 1,
        page_size: 5,
        sort: 'messages',
        sort_reverse: true,
        columns: 'name,vhost,messages,messages_ready,consumers',
      }),
    ]);
    c.state.shovels = shovels;
    return { node: nodes?.[0], longest: longest.items.filter((/** @type {any} */ q) => q.messages > 0) };
  },
  view: ({ node, longest }, c) => {
    const { cluster } = c;
    const all = cluster.overview;
    const totals = all.object_totals;
    const samples = cluster.history.samples;
    return [
      h('h1', null, t('Overview')),
      brokenShovels((c.state.shovels ?? []).filter((/** @type {any} */ s) => s.state === 'terminated')),
      findings(examined(c)),
      tiles([
        [
          'Ready messages',
          number(all.queue_totals.messages_ready ?? 0),
          '#/queues?sort=messages_ready&reverse=true',
          sparkline(samples, 'ready'),
        ],
        [
          'Unacknowledged',
          number(all.queue_totals.messages_unacknowledged ?? 0),
          '#/queues?sort=messages_unacknowledged&reverse=true',
          sparkline(samples, 'unacked'),
        ],
        ...['Connections', 'Channels', 'Consumers', 'Queues'].map((title) => {
          const name = title.toLowerCase();
          return /** @type {[string, string, string, any]} */ ([
            title,
            number(totals[name]),
            `#/${name}`,
            sparkline(samples, name),
          ]);
        }),
      ]),
      h(
        'div',
        { class: 'columns' },
        chart(
          t('Messages per second'),
          samples,
          [
            { name: 'publish', title: 'Published' },
            { name: 'deliver', title: 'Delivered' },
            { name: 'ack', title: 'Acknowledged' },
          ],
          rate,
        ),
        chart(t('Messages in queues'), samples, [
          { name: 'ready', title: 'Ready' },
          { name: 'unacked', title: 'Unacknowledged' },
        ]),
      ),
      h(
        'section',
        null,
        h('h2', null, t('Longest queues')),
        longest.length
          ? h(
              'ol',
              { class: 'longest' },
              longest.map((/** @type {any} */ q) => longestRow(q, longest[0].messages)),
            )
          : h(
              'p',
              { class: 'empty' },
              t('No messages wait in any queue.'),
              totals.queues === 0 && [' ', h('a', { href: '#/tutorial' }, t('The tutorial shows what a broker does.'))],
            ),
      ),
      node && nodeFacts(node, all),
    ];
  },
};

/** @param {any[]} list */
function brokenShovels(list) {
  if (!list.length) return null;
  return h(
    'div',
    { class: 'banner bad' },
    n(list.length, '{n} shovel does not work:', '{n} shovels do not work:'),
    list
      .slice(0, 5)
      .map((s) => [' ', h('a', { href: link(['shovels', s.vhost, s.name]) }, s.name), s.reason && ` (${s.reason})`]),
  );
}

/** @param {any} q @param {number} most the length of the longest queue */
function longestRow(q, most) {
  return h(
    'li',
    { key: `${q.vhost}/${q.name}` },
    queueLink(q.vhost, q.name),
    bar(q.messages / most),
    h('b', null, number(q.messages)),
    q.consumers === 0
      ? h('span', { class: 'mark warn' }, t('no consumer'))
      : h('span', { class: 'mark' }, t('consumers: {n}', { n: q.consumers })),
  );
}

/** @param {any} node @param {any} all */
function nodeFacts(node, all) {
  return h(
    'section',
    null,
    h('h2', null, h('a', { href: link(['nodes', node.name]) }, node.name)),
    facts([
      ['Version', versionOf(all)],
      ['Running for', h('span', { title: moment(Date.now() - node.uptime) }, duration(node.uptime))],
      [
        'Memory',
        t('{used} of {limit}', { used: bytes(node.mem_used), limit: node.mem_limit ? bytes(node.mem_limit) : '∞' }),
      ],
      [
        'Free disk space',
        node.db_dir
          ? t('{free}, alarm below {least}', { free: bytes(node.disk_free), least: bytes(node.disk_free_limit) })
          : t('no data directory: nothing survives a restart'),
      ],
      ['Open files', t('{used} of {limit}', { used: number(node.fd_used), limit: number(node.fd_total) })],
      ['Listeners', listeners(all.listeners ?? [])],
    ]),
  );
}
