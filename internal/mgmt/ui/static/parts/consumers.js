// The columns of consumers, which stand on several pages.

import { h } from '../lib/dom.js';
import { number } from '../lib/format.js';
import { t } from '../lib/language.js';
import { channelLink, mark, queueLink } from './names.js';

/** @type {import('./list.js').Column[]} */
export const consumerColumns = [
  { id: 'consumer_tag', title: 'Consumer', cell: (x) => h('code', null, x.consumer_tag) },
  { id: 'queue.name', title: 'Queue', cell: (x) => queueLink(x.queue.vhost, x.queue.name) },
  { id: 'channel_details.name', title: 'Channel', minor: true, cell: (x) => channelLink(x.channel_details.name) },
  {
    id: 'ack_required',
    title: 'Acknowledges',
    minor: true,
    cell: (x) => (x.ack_required ? t('yes') : mark(t('no'), t('A message counts as handled once it is sent.'), 'warn')),
  },
  {
    id: 'prefetch_count',
    title: 'Prefetch',
    number: true,
    cell: (x) => (x.prefetch_count ? number(x.prefetch_count) : t('unlimited')),
  },
  {
    id: 'activity_status',
    title: 'State',
    cell: (x) =>
      x.activity_status === 'waiting'
        ? mark(t('waits'), t('Another consumer is the single active one.'), 'warn')
        : mark(t('active')),
  },
];

/** @param {any} x */
export function consumerKey(x) {
  return [x.channel_details.name, x.queue?.vhost, x.queue?.name, x.consumer_tag].join('\n');
}
