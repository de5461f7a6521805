import { get, path } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { number, rate } from '../lib/format.js';
import { t } from '../lib/language.js';
import { consumerColumns, consumerKey } from '../parts/consumers.js';
import { table } from '../parts/list.js';
import { connectionLink, facts } from '../parts/names.js';

/** One channel of a connection. @type {import('../parts/page.js').Page} */
export const channel = {
  title: (c) => c.params.name ?? '',
  load: ({ params: { name = '' } }) => get(path('channels', name)),
  view: (it, c) => [
    h('p', { class: 'crumbs' }, h('a', { href: '#/channels' }, t('Channels'))),
    h('h1', null, it.name),
    facts([
      ['Connection', connectionLink(it.connection_details.name)],
      ['User', it.user],
      ['Virtual host', it.vhost],
      [
        'Mode',
        it.transactional ? t('transactions') : it.confirm ? t('confirms') : t('neither confirms nor transactions'),
      ],
      ['Prefetch', it.prefetch_count ? number(it.prefetch_count) : t('unlimited')],
      ['Prefetch of the whole channel', it.global_prefetch_count ? number(it.global_prefetch_count) : null],
      ['Unacknowledged messages', number(it.messages_unacknowledged)],
      ['Unconfirmed messages', number(it.messages_unconfirmed)],
      ['Published', rate(it.message_stats?.publish_details?.rate ?? 0)],
      ['Delivered', rate(it.message_stats?.deliver_get_details?.rate ?? 0)],
    ]),
    h(
      'section',
      null,
      h('h2', null, t('Consumers')),
      it.consumer_details?.length
        ? table(consumerColumns, it.consumer_details, consumerKey, c)
        : h('p', { class: 'empty' }, t('Nothing is consumed on this channel.')),
    ),
  ],
};
