import { h } from '../lib/dom.js';
import { listPage } from '../parts/list.js';
import { argumentList, exchangeLink, queueLink } from '../parts/names.js';

export const bindings = listPage({
  title: 'Bindings',
  resource: 'bindings',
  perVhost: true,
  searched: ['source', 'destination', 'routing_key'],
  key: (b) => [b.vhost, b.source, b.destination_type, b.destination, b.properties_key].join('\n'),
  empty: 'There are no bindings.',
  columns: [
    { id: 'source', title: 'From', cell: (b) => exchangeLink(b.vhost, b.source) },
    { id: 'vhost', title: 'Virtual host', hidden: true, cell: (b) => b.vhost },
    {
      id: 'destination',
      title: 'To',
      cell: (b) => (b.destination_type === 'queue' ? queueLink : exchangeLink)(b.vhost, b.destination),
    },
    { id: 'routing_key', title: 'Routing key', cell: (b) => h('code', null, b.routing_key) },
    { id: 'arguments', title: 'Arguments', minor: true, cell: (b) => argumentList(b.arguments) },
  ],
});
