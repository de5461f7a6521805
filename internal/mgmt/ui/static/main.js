// Starts the page: finds out who is logged in, shows what the address says, and refreshes it.

import { link, match, parse } from './lib/address.js';
import { call, Failure, get, optional } from './lib/api.js';
import { draw, h } from './lib/dom.js';
import { t, use } from './lib/language.js';
import { Live } from './lib/live.js';
import { setting } from './lib/settings.js';
import { attempt } from './parts/dialog.js';
import { frame } from './parts/frame.js';
import { History } from './parts/history.js';
import { backFromProvider, loginForm } from './parts/login.js';
import { routes } from './routes.js';

const refreshMillis = 5000;
const typingMillis = 200;
/** Many events in a row make the page look again this often. */
const eventMillis = 1000;

const root = /** @type {HTMLElement} */ (document.getElementById('page'));

/** @type {import('./parts/page.js').User | null} */
let user = null;
/** @type {import('./parts/page.js').Cluster & {alarms: any, held: number}} */
const cluster = { vhosts: [], overview: null, permissions: null, alarms: null, held: 0, history: new History() };

/** Where users log in with another provider's account, if the broker knows one, and why they could not. */
let provider = '';
let refusal = '';

/**
 * What is shown: a page with its context and what it has loaded. loading is the data that was asked for last.
 * @typedef {{page: import('./parts/page.js').Page, context: import('./parts/page.js').Context, data: any, loading: any, failure: any, path: string}} Shown
 * @type {Shown | null}
 */
let shown = null;
/** Counts what was asked for, so that an answer that comes too late is dropped. */
let asked = 0;
/** When the cluster was last asked how it is. */
let refreshed = 0;
/** @type {ReturnType<typeof setTimeout> | undefined} */
let next;

/** Shows what the address says. */
function open() {
  for (const dialog of document.querySelectorAll('dialog')) dialog.close();
  const address = parse(location.hash);
  const path = address.path.join('\n');
  if (shown?.path === path) {
    shown.context.query = address.query;
    reload();
    return;
  }
  for (const [pattern, page] of routes) {
    const params = match(pattern, address.path);
    if (!params || !user) continue;
    shown = { page, path, data: null, loading: null, failure: null, context: contextOf(params, address.query, user) };
    redraw();
    scrollTo(0, 0);
    reload(false, true);
    document.getElementById('content')?.focus({ preventScroll: true });
    return;
  }
  shown = null;
  redraw();
}

/**
 * @param {Record<string, string>} params
 * @param {Record<string, string>} query
 * @param {import('./parts/page.js').User} who
 * @returns {import('./parts/page.js').Context}
 */
function contextOf(params, query, who) {
  return {
    params,
    query,
    state: {},
    user: who,
    cluster,
    redraw,
    reload: () => reload(),
    setQuery: (changes) => {
      changeQuery(changes);
      redraw();
      reload(false, true);
    },
    search: (changes) => {
      changeQuery(changes);
      clearTimeout(next);
      next = setTimeout(reload, typingMillis, false, true); // to draw a long list at each key would hold up the typing
    },
    go: (address) => {
      location.hash = address;
    },
  };
}

/** @param {Record<string, any>} changes */
function changeQuery(changes) {
  const address = parse(location.hash);
  history.replaceState(null, '', link(address.path, { ...address.query, ...changes }));
  if (shown) shown.context.query = parse(location.hash).query;
}

/**
 * Asks the broker for what is shown, and goes on doing so.
 * @param {boolean} [again] whether nobody has asked for it
 * @param {boolean} [only] whether only the page is wanted, if what stands around it is recent
 */
async function reload(again = false, only = false) {
  clearTimeout(next);
  const ticket = ++asked;
  const now = shown;
  try {
    // A page that stands still is loaded again only if somebody asks for it. That may be under way just now.
    if (now && !(again && now.page.still && now.data)) now.loading = now.page.load(now.context);
    const [data] = await Promise.all([now?.loading, only && recent() ? null : refreshCluster()]);
    if (ticket !== asked) return;
    if (now) Object.assign(now, { data, failure: null });
  } catch (e) {
    if (ticket !== asked) return;
    if (e instanceof Failure && e.needsLogin) {
      signedOut();
      return;
    }
    if (!(e instanceof Failure)) console.error(e);
    if (now) Object.assign(now, { failure: e, loading: now.data });
  }
  redraw();
  if (document.visibilityState === 'visible') next = setTimeout(reload, refreshMillis, true);
}

/** Whether what stands around the page is recent. At a RabbitMQ, looking at messages changes how many are held. */
const recent = () => !user?.remote && Date.now() - refreshed < refreshMillis;

/** What stands around every page, and what the charts are made of. */
async function refreshCluster() {
  const [overview, vhosts, alarms, permissions, held] = await Promise.all([
    get('/api/overview', cluster.history.query),
    get('/api/vhosts', { columns: 'name' }),
    alarmsNow(),
    user?.remote ? null : get('/api/whoami/permissions'),
    user?.remote ? get('/api/held') : null,
  ]);
  refreshed = Date.now();
  cluster.overview = overview;
  cluster.vhosts = vhosts.map((/** @type {any} */ v) => v.name);
  cluster.alarms = alarms;
  cluster.permissions = permissions;
  cluster.held = held?.messages ?? 0;
  cluster.history.look(Date.now(), overview.queue_totals ?? {}, overview.message_stats, overview.object_totals);
}

/** @type {ReturnType<typeof setTimeout> | undefined} */
let soon;
const live = new Live(() => {
  soon ??= setTimeout(() => {
    soon = undefined;
    if (user) reload(true);
  }, eventMillis);
});

/** The node's alarms, as far as the user may know. */
async function alarmsNow() {
  const nodes = await optional(get('/api/nodes'));
  if (!nodes) return null;
  return {
    memory: nodes.some((/** @type {any} */ n) => n.mem_alarm),
    disk: nodes.some((/** @type {any} */ n) => n.disk_free_alarm),
    node: nodes[0],
  };
}

function redraw() {
  if (!user) {
    draw(root, loginForm(signedIn, provider, refusal));
    return;
  }
  const title = shown ? shown.page.title(shown.context) : t('Not found');
  document.title = `${title} · WarrenMQ`;
  draw(root, frame(user, cluster, parse(location.hash).path[0] ?? '', redraw, signOut, content(), giveBack));
}

/** @returns {import('./lib/dom.js').View} */
function content() {
  if (!shown)
    return [
      h('h1', null, t('Not found')),
      h('p', null, t('There is no such page.'), ' ', h('a', { href: '#/' }, t('To the overview'))),
    ];
  const { failure, data, page, context } = shown;
  const gone = failure instanceof Failure && failure.status === 404;
  return [
    failure &&
      h('p', { class: 'banner bad', role: 'alert' }, gone ? t('It does not exist (any more).') : failure.message),
    data && !gone ? page.view(data, context) : h('h1', null, page.title(context)),
    !data && !failure && h('p', { class: 'loading' }, t('Loading …')),
  ];
}

/** @param {import('./parts/page.js').User} who */
function signedIn(who) {
  user = who;
  refusal = '';
  shown = null;
  refreshed = 0;
  live.want(!who.remote);
  open();
}

function signedOut() {
  clearTimeout(next);
  asked++;
  live.want(false);
  user = null;
  shown = null;
  draw(root); // nothing of what was shown stays
  redraw();
}

/** Lets consumers have what was taken from RabbitMQ to be looked at. */
async function giveBack() {
  await attempt(() => call('DELETE', '/api/held'), t('The messages are in their queues again.'));
  location.hash = '#/';
}

async function signOut() {
  await call('DELETE', '/api/session').catch(() => null);
  signedOut();
}

async function start() {
  use(setting('language', navigator.language.startsWith('zh') ? 'zh' : 'en'));
  document.documentElement.dataset.theme = setting('theme', 'auto');
  addEventListener('hashchange', () => user && open());
  addEventListener('jobended', () => user && reload());
  document.addEventListener('visibilitychange', () => user && document.visibilityState === 'visible' && reload(true));
  refusal = backFromProvider();
  try {
    const who = await get('/api/session');
    provider = who?.provider ?? '';
    if (who?.name) signedIn(who);
    else redraw();
  } catch {
    redraw();
  }
}

start();
