// What a page is, and what it gets.

/**
 * @typedef {object} Context
 * @property {Record<string, string>} params the names in the address
 * @property {Record<string, string>} query what follows the ? in the address
 * @property {Record<string, any>} state the page's own: kept while it is shown
 * @property {User} user who is logged in
 * @property {Cluster} cluster what every page may want to know of the broker
 * @property {() => void} redraw draws the page again with the data that is there
 * @property {() => Promise<void>} reload asks the broker again
 * @property {(query: Record<string, any>) => void} setQuery changes the address without leaving the page
 * @property {(query: Record<string, any>) => void} search is setQuery for what is being typed: it waits for a pause
 * @property {(address: string) => void} go opens another page
 */

/**
 * @typedef {{name: string, tags: string[], remote?: boolean}} User remote: the broker is a RabbitMQ elsewhere, see warren ui
 * @typedef {{vhosts: string[], overview: any, history: import('./history.js').History, permissions: Permission[] | null}} Cluster
 * @typedef {{vhost: string, configure: string, write: string, read: string}} Permission
 */

/**
 * load asks the broker for what the page shows; it is called again every few seconds. view says what
 * the page looks like then.
 * @typedef {object} Page
 * @property {(c: Context) => string} title
 * @property {(c: Context) => Promise<any>} load
 * @property {(data: any, c: Context) => import('../lib/dom.js').View} view
 * @property {boolean} [still] whether it is loaded once, and then only when somebody asks for it
 */

/**
 * allowed tells whether the user has a permission for a queue or an exchange, or for any if no name is given. It is true
 * if the page cannot know: at a RabbitMQ, or if another service decides. The broker checks it in any case.
 * @param {Context} c
 * @param {'configure' | 'write' | 'read'} what
 * @param {string} [vhost]
 * @param {string} [name]
 */
export function allowed({ cluster: { permissions } }, what, vhost, name) {
  if (!permissions) return true;
  return permissions.some((p) => {
    const pattern = p[what] || '^$';
    if (vhost !== undefined && p.vhost !== vhost) return false;
    if (name === undefined) return pattern !== '^$';
    try {
      return new RegExp(pattern).test(name);
    } catch {
      return true; // the broker's patterns are Perl's, which is nearly what a browser knows
    }
  });
}

/** Whether the user may see all connections and the node. @param {User} user */
export function monitors(user) {
  return user.tags.includes('administrator') || user.tags.includes('monitoring');
}

/** Whether the user may set policies. @param {User} user */
export function setsPolicies(user) {
  return user.tags.includes('administrator') || user.tags.includes('policymaker');
}

/** @param {User} user */
export function administers(user) {
  return user.tags.includes('administrator');
}
