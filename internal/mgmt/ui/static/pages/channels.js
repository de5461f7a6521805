import { number, rate } from '../lib/format.js';
import { t } from '../lib/language.js';
import { listPage } from '../parts/list.js';
import { channelLink, mark } from '../parts/names.js';

export const channels = listPage({
  title: 'Channels',
  resource: 'channels',
  paged: true,
  key: (x) => x.name,
  empty: 'No client has an open channel.',
  columns: [
    { id: 'name', title: 'Channel', cell: (x) => channelLink(x.name) },
    { id: 'user', title: 'User', minor: true, cell: (x) => x.user },
    { id: 'vhost', title: 'Virtual host', minor: true, hidden: true, cell: (x) => x.vhost },
    {
      id: 'confirm',
      title: 'Mode',
      minor: true,
      cell: (x) => [x.confirm && mark(t('confirms')), x.transactional && mark(t('transactions'))],
    },
    { id: 'consumer_count', title: 'Consumers', number: true, cell: (x) => number(x.consumer_count) },
    {
      id: 'prefetch_count',
      title: 'Prefetch',
      number: true,
      minor: true,
      cell: (x) =>
        x.global_prefetch_count || x.prefetch_count
          ? number(x.global_prefetch_count || x.prefetch_count)
          : t('unlimited'),
    },
    { id: 'messages_unacknowledged', title: 'Unacked', number: true, cell: (x) => number(x.messages_unacknowledged) },
    {
      id: 'messages_unconfirmed',
      title: 'Unconfirmed',
      number: true,
      minor: true,
      cell: (x) => number(x.messages_unconfirmed),
    },
    {
      id: 'message_stats.publish_details.rate',
      title: 'In',
      number: true,
      minor: true,
      cell: (x) => rate(x.message_stats?.publish_details?.rate ?? 0),
    },
    {
      id: 'message_stats.deliver_get_details.rate',
      title: 'Out',
      number: true,
      minor: true,
      cell: (x) => rate(x.message_stats?.deliver_get_details?.rate ?? 0),
    },
  ],
});
