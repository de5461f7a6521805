// Why messages of a queue are not delivered.

import { get, path } from '../lib/api.js';

/**
 * The answer of the API: codes of reasons, none if messages are delivered, and the consumers with what
 * each one waits for.
 * @typedef {{reasons: {reason: string}[], consumers: any[]}} Delivery
 */

/** Asks the broker. @param {any} queue @param {boolean} remote whether it is a RabbitMQ, which cannot say it @returns {Promise<Delivery>} */
export async function deliveryOf(queue, remote) {
  return remote ? fromCounts(queue) : get(path('queues', queue.vhost, queue.name, 'delivery'));
}

/** What the counts of a RabbitMQ's queue show. @param {any} queue @returns {Delivery} */
export function fromCounts(queue) {
  const reason =
    queue.messages_ready === 0
      ? 'empty'
      : queue.consumers === 0
        ? 'no_consumer'
        : prefetchUsedUp(queue)
          ? 'prefetch'
          : '';
  return { reasons: reason ? [{ reason }] : [], consumers: [] };
}

/**
 * Whether all consumers have as many unacknowledged messages as they may have. RabbitMQ's consumer_capacity
 * does not say it: it is an average that only comes near 0.
 * @param {any} queue
 */
function prefetchUsedUp(queue) {
  const active = (queue.consumer_details ?? []).filter((/** @type {any} */ c) => c.active !== false);
  const limits = active.map((/** @type {any} */ c) => c.prefetch_count || Infinity);
  const allowed = limits.reduce((/** @type {number} */ sum, /** @type {number} */ n) => sum + n, 0);
  return allowed > 0 && queue.messages_unacknowledged >= allowed;
}
