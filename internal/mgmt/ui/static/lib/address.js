// Addresses within the page: #/queues/%2F/orders?sort=messages. Their form is that of RabbitMQ's page,
// so that links from dashboards lead to the same queue here.

/** @typedef {{path: string[], query: Record<string, string>}} Address */

/** @param {string} hash @returns {Address} */
export function parse(hash) {
  const [path = '', query = ''] = hash.replace(/^#?\/?/, '').split(/\?(.*)/s);
  return {
    path: path.split('/').filter(Boolean).map(decode),
    query: Object.fromEntries(new URLSearchParams(query)),
  };
}

/** A link that somebody cut in the middle of an escape is shown as it is. @param {string} s */
function decode(s) {
  try {
    return decodeURIComponent(s);
  } catch {
    return s;
  }
}

/**
 * link makes an address of names, each of which may hold any character.
 * @param {string[]} path
 * @param {Record<string, any>} [query] empty values are left out
 */
export function link(path, query = {}) {
  const given = Object.entries(query).filter(([, v]) => v !== '' && v !== null && v !== undefined && v !== false);
  const tail = given.length ? '?' + new URLSearchParams(given.map(([k, v]) => [k, String(v)])) : '';
  return '#/' + path.map(encodeURIComponent).join('/') + tail;
}

/**
 * match compares a path with a pattern such as queues/:vhost/:name.
 * @param {string} pattern
 * @param {string[]} path
 * @returns {Record<string, string> | null} the names, or null if it is another path
 */
export function match(pattern, path) {
  const parts = pattern.split('/').filter(Boolean);
  if (parts.length !== path.length) return null;
  /** @type {Record<string, string>} */
  const params = {};
  for (const [i, part] of parts.entries()) {
    const given = path[i] ?? '';
    if (part.startsWith(':')) params[part.slice(1)] = given;
    else if (part !== given) return null;
  }
  return params;
}
