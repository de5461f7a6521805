import { call, get, path } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { bytes, moment, number } from '../lib/format.js';
import { n, t } from '../lib/language.js';
import { ask, attempt } from '../parts/dialog.js';
import { table } from '../parts/list.js';
import { channelLink, facts } from '../parts/names.js';

/** One client connection. @type {import('../parts/page.js').Page} */
export const connection = {
  title: (c) => c.params.name ?? '',
  load: async ({ params: { name = '' } }) => {
    const [it, channels] = await Promise.all([
      get(path('connections', name)),
      get(path('connections', name, 'channels')),
    ]);
    return { it, channels };
  },
  view: ({ it, channels }, c) => [
    h('p', { class: 'crumbs' }, h('a', { href: '#/connections' }, t('Connections'))),
    h('h1', null, it.name),
    facts([
      ['Name given by the client', it.user_provided_name],
      ['User', it.user],
      ['Virtual host', it.vhost],
      ['State', it.state === 'blocked' ? t('blocked') : t('running')],
      ['Since', moment(it.connected_at)],
      ['Protocol', it.protocol],
      ['TLS', it.ssl ? `${it.ssl_protocol} ${it.ssl_cipher}` : t('no')],
      ['Heartbeat', it.timeout ? `${it.timeout} s` : t('none')],
      ['Received', bytes(it.recv_oct)],
      ['Sent', bytes(it.send_oct)],
      [
        'Client',
        [it.client_properties?.product, it.client_properties?.version, it.client_properties?.platform]
          .filter(Boolean)
          .join(' '),
      ],
    ]),
    h(
      'section',
      null,
      h('h2', null, t('Channels')),
      channels.length
        ? table(
            [
              { id: 'name', title: 'Channel', cell: (x) => channelLink(x.name) },
              { id: 'consumers', title: 'Consumers', number: true, cell: (x) => number(x.consumer_count) },
              { id: 'unacked', title: 'Unacked', number: true, cell: (x) => number(x.messages_unacknowledged) },
            ],
            channels,
            (x) => x.name,
            c,
          )
        : h('p', { class: 'empty' }, t('It has no open channel.')),
    ),
    h(
      'section',
      { class: 'danger-zone' },
      h('h2', null, t('Close the connection')),
      h(
        'p',
        null,
        t('Most clients connect again at once. Messages that it has not acknowledged go back to their queues.'),
      ),
      h('button', { type: 'button', class: 'danger', onclick: () => close(it, channels, c) }, t('Close …')),
    ),
  ],
};

/** @param {any} it @param {any[]} channels @param {import('../parts/page.js').Context} c */
async function close(it, channels, c) {
  const unacked = channels.reduce((sum, x) => sum + x.messages_unacknowledged, 0);
  const yes = await ask({
    title: t('Close the connection {name}?', { name: it.name }),
    text: h(
      'p',
      null,
      n(
        unacked,
        '{n} unacknowledged message goes back to its queue.',
        '{n} unacknowledged messages go back to their queues.',
      ),
    ),
    yes: t('Close the connection'),
  });
  if (yes && (await attempt(() => call('DELETE', path('connections', it.name)), t('The connection is closed.'))))
    c.go('#/connections');
}
