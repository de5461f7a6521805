// Links to things by their names, and the small marks that stand next to names.

import { link } from '../lib/address.js';
import { h } from '../lib/dom.js';
import { moment, number } from '../lib/format.js';
import { t } from '../lib/language.js';

/** @param {string} vhost @param {string} name */
export function queueLink(vhost, name) {
  return h('a', { class: 'name', href: link(['queues', vhost, name]) }, name);
}

/** The default exchange has no name; the API calls it amq.default. @param {string} vhost @param {string} name */
export function exchangeLink(vhost, name) {
  return h(
    'a',
    { class: 'name', href: link(['exchanges', vhost, name || 'amq.default']) },
    name || t('(default exchange)'),
  );
}

/** RabbitMQ does not name the connection of a channel that has just closed. @param {string} [name] */
export function connectionLink(name) {
  return name && h('a', { class: 'name', href: link(['connections', name]) }, name);
}

/** RabbitMQ does not name the channel of a consumer if it has just closed. @param {string} [name] */
export function channelLink(name) {
  return name && h('a', { class: 'name', href: link(['channels', name]) }, name);
}

/** @param {string} text @param {string} [title] @param {string} [kind] good, warn or bad */
export function mark(text, title, kind = '') {
  return h('span', { class: `mark ${kind}`, title: title ?? null }, text);
}

/** A moment that is not broken into two lines. @param {number | null | undefined} at */
export function when(at) {
  return at ? h('time', { class: 'when', datetime: new Date(at).toISOString() }, moment(at)) : null;
}

/** What was said when a queue or an exchange was declared. @param {any} x */
export function features(x) {
  return h(
    'span',
    { class: 'marks' },
    x.type && mark(x.type),
    x.durable
      ? mark(t('durable'), t('It survives a restart.'))
      : mark(t('transient'), t('It is gone after a restart.')),
    x.auto_delete && mark(t('auto-delete'), t('It is deleted when nobody uses it any more.')),
    x.exclusive && mark(t('exclusive'), t('It belongs to one connection and goes with it.')),
    x.paused && mark(t('paused'), t('The queue is paused: its consumers get nothing.'), 'warn'),
    x.internal && mark(t('internal'), t('Clients cannot publish to it.')),
    x.policy && mark(x.policy, t('Policy'), 'good'),
    x.operator_policy && mark(x.operator_policy, t('Operator policy'), 'good'),
  );
}

/** The way back to a list, and the virtual host if there are several. @param {string} path @param {string} title @param {string} vhost @param {import('./page.js').Context} c */
export function crumbs(path, title, vhost, c) {
  return h(
    'p',
    { class: 'crumbs' },
    h('a', { href: link([path]) }, t(title)),
    c.cluster.vhosts.length > 1 && [
      ' ',
      t('in the virtual host'),
      ' ',
      h('a', { href: link([path], { vhost }) }, vhost),
    ],
  );
}

/** Arguments as name = value. @param {Record<string, any>} args */
export function argumentList(args) {
  const names = Object.keys(args ?? {});
  if (!names.length) return null;
  return h(
    'ul',
    { class: 'arguments' },
    names.map((name) =>
      h(
        'li',
        null,
        h('code', null, name),
        ' = ',
        h('code', null, (typeof args[name] === 'string' && args[name]) || JSON.stringify(args[name])),
      ),
    ),
  );
}

/** Names and values below each other; what has no value is left out. @param {[string, import('../lib/dom.js').View][]} pairs */
export function facts(pairs) {
  return h(
    'dl',
    { class: 'facts' },
    pairs
      .filter(([, v]) => v !== null && v !== undefined && v !== false && v !== '')
      .map(([name, value]) => h('div', null, h('dt', null, t(name)), h('dd', null, value))),
  );
}

/**
 * Large numbers next to each other.
 * @param {[string, import('../lib/dom.js').View, string?, import('../lib/dom.js').View?][]} list titles, values, links, and what stands behind the numbers
 */
export function tiles(list) {
  return h(
    'ul',
    { class: 'tiles' },
    list.map(([title, value, href, behind]) =>
      h(
        'li',
        null,
        h(href ? 'a' : 'div', href ? { href } : null, h('span', null, t(title)), h('b', null, value), behind),
      ),
    ),
  );
}

/** A number in a table; nothing is quieter than something. @param {number | null | undefined} n @param {(n: any) => string} [format] */
export function count(n, format = number) {
  return n ? format(n) : h('span', { class: 'zero' }, format(n));
}

/** A bar that is filled to a part. @param {number} part */
export function bar(part) {
  return h(
    'svg',
    { class: 'bar', viewBox: '0 0 100 1', preserveAspectRatio: 'none', 'aria-hidden': 'true' },
    h('rect', { width: Math.max(0.5, 100 * Math.min(1, part)), height: 1 }),
  );
}
