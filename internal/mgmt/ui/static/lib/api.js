// Requests to the management HTTP API.

/** The path below which the broker serves the page and the API, '' if there is none. */
export const root = new URL('../..', import.meta.url).pathname.slice(0, -1);

/** A request that did not succeed. status 0: there was no answer. */
export class Failure extends Error {
  /** @param {number} status @param {string} code @param {string} reason */
  constructor(status, code, reason) {
    super(reason);
    this.status = status;
    this.code = code;
  }
  /** Whether nobody is logged in (any more), and not somebody who may not do this. */
  get needsLogin() {
    return this.status === 401 && this.code !== 'not_authorised';
  }
}

/**
 * path makes the path of a resource of names, each of which may hold any character. A browser would
 * resolve the names . and .. before it asks, so the API takes them with a semicolon.
 * @param {string[]} names
 */
export function path(...names) {
  return '/api/' + names.map((x) => (x === '.' || x === '..' ? `${x};` : encodeURIComponent(x))).join('/');
}

/** JSON that is sent as it is written. To parse it would round large integers. */
export class Verbatim {
  /** Throws if the text is not JSON. @param {string} text */
  constructor(text) {
    JSON.parse(text);
    this.text = text;
  }
}

/** The JSON of a value, in which a member may be Verbatim. @param {any} value @returns {string} */
export function encode(value) {
  if (value instanceof Verbatim) return value.text;
  if (value?.constructor !== Object) return JSON.stringify(value);
  const members = Object.entries(value).filter(([, v]) => v !== undefined);
  return `{${members.map(([name, v]) => `${JSON.stringify(name)}:${encode(v)}`).join(',')}}`;
}

/**
 * call sends a request and returns the answer's JSON or plain text, or null if there is none.
 * @param {string} method
 * @param {string} url
 * @param {any} [body]
 * @param {(text: string) => any} [parse] reads the JSON of the answer
 * @returns {Promise<any>}
 */
export async function call(method, url, body, parse = JSON.parse) {
  /** @type {Record<string, string>} */
  const headers = { 'X-Requested-With': 'warren' };
  if (body !== undefined) headers['Content-Type'] = 'application/json';
  const send = () => fetch(root + url, { method, headers, body: body === undefined ? null : encode(body) });
  let answer;
  try {
    // A browser breaks off all requests when the network changes. Those that only ask can be sent again.
    answer = await (method === 'GET' ? send().catch(send) : send());
  } catch {
    throw new Failure(0, 'no_answer', 'The broker does not answer.');
  }
  const text = await answer.text();
  const type = answer.headers.get('Content-Type') ?? '';
  const json = text && type.startsWith('application/json') ? parse(text) : null;
  if (answer.ok) return type.startsWith('text/plain') ? text : json;
  throw new Failure(
    answer.status,
    json?.error ?? '',
    reasonOf(json) || text.slice(0, 300) || `${answer.status} ${answer.statusText}`,
  );
}

/** @param {any} json */
function reasonOf(json) {
  const reason = json?.reason ?? json?.error;
  return typeof reason === 'string' || !reason ? reason : JSON.stringify(reason);
}

/** @param {string} url @param {Record<string, any>} [query] */
export function get(url, query = {}) {
  const given = Object.entries(query).filter(([, v]) => v !== '' && v !== undefined && v !== null);
  return call('GET', given.length ? `${url}?${new URLSearchParams(given)}` : url);
}

/**
 * optional is the answer to a request that the user may not be allowed to make: null then.
 * @param {Promise<any>} request
 */
export async function optional(request) {
  try {
    return await request;
  } catch (e) {
    if (e instanceof Failure && !e.needsLogin && e.status >= 400 && e.status < 500) return null;
    throw e;
  }
}
