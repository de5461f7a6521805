// Which policy applies to a queue or an exchange, and why another one does not.

/**
 * @typedef {{name: string, vhost: string, pattern: string, priority: number, 'apply-to': string, definition: Record<string, any>}} Policy
 * @typedef {{name: string, vhost: string, type: string, policy?: string | null}} Thing
 */

/** What "apply-to" may say of a queue of a type, or of an exchange. @param {Thing} thing @param {boolean} isQueue */
function kinds(thing, isQueue) {
  return isQueue
    ? ['all', 'queues', `${thing.type}_queues`, thing.type === 'stream' ? 'streams' : '']
    : ['all', 'exchanges'];
}

/** Patterns are found anywhere in a name. The broker's are Perl's, which is nearly what a browser knows. @param {string} pattern @param {string} name */
function found(pattern, name) {
  try {
    return new RegExp(pattern).test(name);
  } catch {
    return null;
  }
}

/**
 * why says how a policy stands to a thing: "applies", or the first reason why it does not.
 * @param {Policy} policy
 * @param {Thing} thing
 * @param {boolean} isQueue
 * @returns {'applies' | 'vhost' | 'kind' | 'name' | 'priority' | 'type' | 'unknown'}
 */
export function why(policy, thing, isQueue) {
  if (thing.policy === policy.name && thing.vhost === policy.vhost) return 'applies';
  if (thing.vhost !== policy.vhost) return 'vhost';
  if (!kinds(thing, isQueue).includes(policy['apply-to'])) return 'kind';
  const matches = found(policy.pattern, thing.name);
  if (matches === null) return 'unknown';
  if (!matches) return 'name';
  return thing.policy ? 'priority' : 'type';
}
