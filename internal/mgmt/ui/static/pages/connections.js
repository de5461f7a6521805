import { h } from '../lib/dom.js';
import { moment, number, rate } from '../lib/format.js';
import { t } from '../lib/language.js';
import { listPage } from '../parts/list.js';
import { connectionLink, mark } from '../parts/names.js';

export const connections = listPage({
  title: 'Connections',
  resource: 'connections',
  paged: true,
  key: (x) => x.name,
  empty: 'No client is connected.',
  parameters: (c) => ({ any_name: c.query.name ? 'true' : '' }), // also the one that a client has given, and the user
  columns: [
    {
      id: 'name',
      title: 'Connection',
      cell: (x) => [connectionLink(x.name), x.user_provided_name && h('small', null, x.user_provided_name)],
    },
    { id: 'user', title: 'User', cell: (x) => x.user },
    { id: 'vhost', title: 'Virtual host', minor: true, cell: (x) => x.vhost },
    {
      id: 'state',
      title: 'State',
      cell: (x) =>
        x.state === 'blocked'
          ? mark(t('blocked'), t('It may not publish until an alarm is over.'), 'bad')
          : mark(t('running')),
    },
    { id: 'protocol', title: 'Protocol', minor: true, cell: (x) => x.protocol },
    { id: 'ssl', title: 'TLS', minor: true, hidden: true, cell: (x) => (x.ssl ? x.ssl_protocol : t('no')) },
    { id: 'channels', title: 'Channels', number: true, minor: true, cell: (x) => number(x.channels) },
    {
      id: 'recv_oct_details.rate',
      title: 'Received',
      number: true,
      minor: true,
      cell: (x) => rate(x.recv_oct_details?.rate).replace('/s', ' B/s'),
    },
    {
      id: 'send_oct_details.rate',
      title: 'Sent',
      number: true,
      minor: true,
      cell: (x) => rate(x.send_oct_details?.rate).replace('/s', ' B/s'),
    },
    { id: 'connected_at', title: 'Since', minor: true, hidden: true, cell: (x) => moment(x.connected_at) },
  ],
});
