// Who has messages of a queue, and since when; and how its consumers are kept from getting more.

import { link } from '../lib/address.js';
import { call, path } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { duration, number } from '../lib/format.js';
import { t } from '../lib/language.js';
import { attempt } from './dialog.js';
import { table } from './list.js';
import { channelLink } from './names.js';

/** So many messages are shown, those that have been out for longest. */
const shown = 20;

/** @param {any[]} list as the API has it @param {any} queue @param {import('./page.js').Context} c */
export function unacked(list, queue, c) {
  return h(
    'section',
    null,
    h('h2', null, t('Not acknowledged'), ' ', h('span', { class: 'count' }, number(queue.messages_unacknowledged))),
    table(
      [
        {
          id: 'id',
          title: 'Message',
          cell: (m) => h('a', { href: link(['queues', queue.vhost, queue.name, 'messages', m.id]) }, m.id),
        },
        { id: 'seconds', title: 'For', number: true, cell: (m) => duration(m.seconds * 1000) },
        {
          id: 'consumer_tag',
          title: 'Consumer',
          minor: true,
          cell: (m) => (m.consumer_tag ? h('code', null, m.consumer_tag) : m.hidden ? t('hidden') : t('none: fetched')),
        },
        {
          id: 'channel',
          title: 'Channel',
          cell: (m) => (m.hidden ? t('hidden') : channelLink(m.channel_details.name)),
        },
      ],
      list.slice(0, shown),
      (m) => `${m.id} ${m.channel_details?.name}`,
      c,
    ),
  );
}

/** A button that pauses or resumes a queue. @param {any} queue @param {import('./page.js').Context} c */
export function pauseButton(queue, c) {
  const of = path('queues', queue.vhost, queue.name, 'pause');
  return h(
    'button',
    {
      type: 'button',
      title: t('Consumers stay, and get nothing until somebody resumes the queue.'),
      onclick: async () => {
        await attempt(
          () => call(queue.paused ? 'DELETE' : 'PUT', of),
          queue.paused ? t('Consumers get messages again.') : t('The queue is paused.'),
        );
        await c.reload();
      },
    },
    queue.paused ? t('Resume deliveries') : t('Pause deliveries'),
  );
}
