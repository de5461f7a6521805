import { h } from '../lib/dom.js';
import { rate } from '../lib/format.js';
import { listPage } from '../parts/list.js';
import { count, exchangeLink, features } from '../parts/names.js';
import { newExchange } from '../parts/newqueue.js';

export const exchanges = listPage({
  title: 'Exchanges',
  resource: 'exchanges',
  paged: true,
  perVhost: true,
  key: (x) => `${x.vhost}\n${x.name}`,
  empty: 'There are no exchanges.',
  above: newExchange,
  columns: [
    { id: 'name', title: 'Name', cell: (x) => exchangeLink(x.vhost, x.name) },
    { id: 'vhost', title: 'Virtual host', cell: (x) => x.vhost },
    { id: 'type', title: 'Features', cell: (x) => features(x) },
    {
      id: 'message_stats.publish_in_details.rate',
      title: 'In',
      number: true,
      minor: true,
      cell: (x) => count(x.message_stats?.publish_in_details?.rate ?? 0, rate),
    },
    {
      id: 'message_stats.publish_out_details.rate',
      title: 'Out',
      number: true,
      minor: true,
      cell: (x) => count(x.message_stats?.publish_out_details?.rate ?? 0, rate),
    },
    { id: 'arguments', title: 'Arguments', hidden: true, cell: (x) => h('code', null, JSON.stringify(x.arguments)) },
  ],
});
