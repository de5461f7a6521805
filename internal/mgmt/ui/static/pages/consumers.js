import { consumerColumns, consumerKey } from '../parts/consumers.js';
import { listPage } from '../parts/list.js';

export const consumers = listPage({
  title: 'Consumers',
  resource: 'consumers',
  perVhost: true,
  searched: ['consumer_tag', 'queue.name', 'channel_details.name'],
  key: consumerKey,
  empty: 'Nobody consumes from any queue.',
  columns: consumerColumns,
});
