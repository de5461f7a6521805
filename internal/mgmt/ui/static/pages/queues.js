import { h } from '../lib/dom.js';
import { bytes, rate } from '../lib/format.js';
import { t } from '../lib/language.js';
import { listPage } from '../parts/list.js';
import { count, features, mark, queueLink } from '../parts/names.js';
import { newQueue } from '../parts/newqueue.js';

export const queues = listPage({
  title: 'Queues',
  resource: 'queues',
  paged: true,
  perVhost: true,
  key: (q) => `${q.vhost}\n${q.name}`,
  empty: 'There are no queues yet. Clients declare them, or you do with the button above.',
  above: newQueue,
  columns: [
    { id: 'name', title: 'Name', cell: (q) => queueLink(q.vhost, q.name) },
    { id: 'vhost', title: 'Virtual host', hidden: true, cell: (q) => q.vhost },
    { id: 'type', title: 'Features', minor: true, cell: (q) => features(q) },
    { id: 'messages_ready', title: 'Ready', number: true, cell: (q) => count(q.messages_ready) },
    { id: 'messages_unacknowledged', title: 'Unacked', number: true, cell: (q) => count(q.messages_unacknowledged) },
    { id: 'messages', title: 'Total', number: true, minor: true, cell: (q) => count(q.messages) },
    { id: 'message_bytes', title: 'Size', number: true, hidden: true, cell: (q) => bytes(q.message_bytes) },
    {
      id: 'consumers',
      title: 'Consumers',
      number: true,
      minor: true,
      cell: (q) =>
        q.consumers === 0 && q.messages_ready > 0
          ? mark(t('none'), t('Nobody consumes these messages.'), 'warn')
          : count(q.consumers),
    },
    {
      id: 'message_stats.publish_details.rate',
      title: 'In',
      number: true,
      minor: true,
      cell: (q) => count(q.message_stats?.publish_details?.rate ?? 0, rate),
    },
    {
      id: 'message_stats.deliver_get_details.rate',
      title: 'Out',
      number: true,
      minor: true,
      cell: (q) => count(q.message_stats?.deliver_get_details?.rate ?? 0, rate),
    },
    { id: 'arguments', title: 'Arguments', hidden: true, cell: (q) => h('code', null, JSON.stringify(q.arguments)) },
  ],
});
