// Says why messages wait, in words.

import { h } from '../lib/dom.js';
import { number } from '../lib/format.js';
import { n, t } from '../lib/language.js';

/** What a reason of the API means. @param {string} reason */
export function because(reason) {
  return (
    {
      paused: t('The queue is paused: its consumers get nothing.'),
      no_consumer: t('Nobody consumes from the queue.'),
      prefetch: t('Consumers have as many unacknowledged messages as their prefetch allows.'),
      channel_prefetch: t('Channels have as many unacknowledged messages as their prefetch allows.'),
      client: t('Clients do not read what was sent to them.'),
      single_active_consumer: t('Only one consumer is active, and it takes no more now.'),
      unacked: t('A consumer has it and has not acknowledged it yet.'),
      delayed: t('It came back from a consumer and waits before it is delivered again.'),
      dead: t('It waits until all queues for dead letters take it.'),
    }[reason] ?? ''
  );
}

/** Why the ready messages of a queue wait, and how many others do. @param {import('./delivery.js').Delivery} delivery @param {any} queue */
export function waiting(delivery, queue) {
  const { messages_ready: ready, messages_delayed: delayed, messages_dlx: dying } = queue;
  const reasons = delivery.reasons.map((x) => x.reason).filter((x) => ready > 0 || x === 'paused');
  return [
    reasons.length > 0 &&
      h(
        'div',
        { key: 'ready', class: 'banner warn' },
        ready > 0 && h('p', null, n(ready, '{n} message waits:', '{n} messages wait:')),
        h(
          'ul',
          null,
          reasons.map((x) => h('li', null, because(x), held(delivery.consumers, x))),
        ),
      ),
    delayed > 0 &&
      h(
        'div',
        { key: 'delayed', class: 'banner warn' },
        n(
          delayed,
          '{n} message came back from a consumer and waits before it is delivered again.',
          '{n} messages came back from consumers and wait before they are delivered again.',
        ),
      ),
    dying > 0 &&
      h(
        'div',
        { key: 'dying', class: 'banner warn' },
        n(
          dying,
          '{n} dead letter waits, because its target is missing or full.',
          '{n} dead letters wait, because their target is missing or full.',
        ),
      ),
  ];
}

/** So many consumers are named. */
const named = 10;

/** What consumers have that wait for this reason. @param {any[]} consumers @param {string} reason */
function held(consumers, reason) {
  const list = consumers.filter((x) => x.active && x.waits_for === reason);
  if (!list.length) return null;
  return h(
    'ul',
    null,
    list.slice(0, named).map((x) =>
      h(
        'li',
        null,
        h('code', null, x.hidden ? t('hidden') : x.consumer_tag),
        ': ',
        t('{unacked} unacknowledged, prefetch {prefetch}', {
          unacked: number(x.messages_unacknowledged),
          prefetch: x.prefetch_count ? number(x.prefetch_count) : t('unlimited'),
        }),
      ),
    ),
    list.length > named && h('li', null, t('and {n} more', { n: number(list.length - named) })),
  );
}
