// What a change of a policy destroys.

import { call } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { n } from '../lib/language.js';

/**
 * policyLoss asks the broker what a change of a policy would destroy. It resolves to null if that is nothing. RabbitMQ
 * cannot say it.
 * @param {import('./page.js').Context} c
 * @param {'PUT' | 'DELETE'} method @param {string} address @param {any} [body]
 */
export async function policyLoss(c, method, address, body) {
  if (c.user.remote) return null;
  const effects = await call(method, `${address}?dry-run=true`, body);
  const {
    messages_dropped: dropped,
    messages_dead_lettered: dead,
    queues_expired: expired,
    messages_lost: lost,
  } = effects;
  if (dropped + dead + expired === 0) return null;
  return h(
    'ul',
    null,
    dropped > 0 && h('li', null, n(dropped, '{n} message will be lost.', '{n} messages will be lost.')),
    dead > 0 && h('li', null, n(dead, '{n} message becomes a dead letter.', '{n} messages become dead letters.')),
    expired > 0 &&
      h(
        'li',
        null,
        n(expired, '{n} unused queue is deleted.', '{n} unused queues are deleted.'),
        ' ',
        n(lost, '{n} message will be lost.', '{n} messages will be lost.'),
      ),
  );
}
