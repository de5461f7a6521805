// What stands around every page: navigation, alarms, who is logged in, language and theme.

import { root } from '../lib/api.js';
import { link } from '../lib/address.js';
import { h } from '../lib/dom.js';
import { bytes } from '../lib/format.js';
import { n, t, use } from '../lib/language.js';
import { remember, setting } from '../lib/settings.js';
import { navigation } from '../routes.js';
import { icon } from './icons.js';

/** Pages that have no entry of their own in the navigation. @type {Record<string, string>} */
const parents = { 'operator-policies': 'policies', 'dynamic-shovels': 'shovels' };

/**
 * @param {import('./page.js').User} user
 * @param {import('./page.js').Cluster & {alarms: any, held: number}} cluster
 * @param {string} section the first segment of the address
 * @param {() => void} redraw
 * @param {() => void} signOut
 * @param {import('../lib/dom.js').View} content
 * @param {() => void} giveBack
 */
export function frame(user, cluster, section, redraw, signOut, content, giveBack) {
  return [
    h('a', { class: 'skip', href: '#content', onclick: skip }, t('To the content')),
    h(
      'header',
      { class: 'side' },
      h(
        'a',
        { class: 'brand', href: '#/' },
        h('img', { src: `${root}/ui/icon.svg`, alt: '', width: 28, height: 28 }),
        'WarrenMQ',
      ),
      h(
        'details',
        { class: 'navigation', open: matchMedia('(min-width: 60rem)').matches },
        h('summary', { class: 'button' }, t('Menu')),
        h(
          'nav',
          { 'aria-label': t('Pages of the broker'), onclick: closeMenu },
          navigation.map(([title, entries]) => [
            title && h('h2', null, t(title)),
            h(
              'ul',
              null,
              entries
                .filter(([, , may]) => !may || may(user))
                .map(([path, name]) =>
                  h(
                    'li',
                    null,
                    h(
                      'a',
                      {
                        href: link(path ? [path] : []),
                        'aria-current': path === section || path === parents[section] ? 'page' : null,
                      },
                      icon(path),
                      t(name),
                    ),
                  ),
                ),
            ),
          ]),
        ),
        settings(user, redraw, signOut),
      ),
    ),
    h('main', { id: 'content', tabindex: '-1' }, alarms(cluster.alarms), held(cluster.held, giveBack), content),
    h('div', { id: 'notices', role: 'status', foreign: true }),
  ];
}

/** The address has a place of its own, so the link moves the focus itself. @param {Event} e */
function skip(e) {
  e.preventDefault();
  document.getElementById('content')?.focus();
}

/** On a phone, the menu covers the page. @param {Event} e */
function closeMenu(e) {
  if (/** @type {Element} */ (e.target).closest('a') && !matchMedia('(min-width: 60rem)').matches) {
    /** @type {HTMLDetailsElement} */ (document.querySelector('details.navigation')).open = false;
  }
}

/** @param {import('./page.js').User} user @param {() => void} redraw @param {() => void} signOut */
function settings(user, redraw, signOut) {
  return h(
    'div',
    { class: 'settings' },
    h(
      'label',
      { class: 'field' },
      h('span', { class: 'unseen' }, t('Language')),
      h(
        'select',
        {
          value: setting('language', document.documentElement.lang),
          onchange: (/** @type {any} */ e) => {
            remember('language', e.target.value);
            use(e.target.value);
            redraw();
          },
        },
        h('option', { value: 'en', lang: 'en' }, 'English'),
        h('option', { value: 'zh', lang: 'zh' }, '中文'),
      ),
    ),
    h(
      'label',
      { class: 'field' },
      h('span', { class: 'unseen' }, t('Theme')),
      h(
        'select',
        {
          value: setting('theme', 'auto'),
          onchange: (/** @type {any} */ e) => {
            remember('theme', e.target.value);
            document.documentElement.dataset.theme = e.target.value;
          },
        },
        h('option', { value: 'auto' }, t('As the system')),
        h('option', { value: 'light' }, t('Light')),
        h('option', { value: 'dark' }, t('Dark')),
      ),
    ),
    h(
      'div',
      { class: 'user' },
      h('span', { title: user.tags.join(', ') }, user.name),
      h('button', { type: 'button', onclick: signOut }, t('Log out')),
    ),
  );
}

/** RabbitMQ shows messages only by handing them out. @param {number} count @param {() => void} giveBack */
function held(count, giveBack) {
  if (!count) return null;
  return h(
    'div',
    { class: 'banner warn buttons' },
    h(
      'span',
      null,
      n(
        count,
        'You hold {n} message by looking at it. Consumers do not get it meanwhile.',
        'You hold {n} messages by looking at them. Consumers do not get them meanwhile.',
      ),
    ),
    h('button', { type: 'button', class: 'small', onclick: giveBack }, t('Give back')),
  );
}

/** @param {any} now */
function alarms(now) {
  if (!now?.memory && !now?.disk) return null;
  const { mem_used: used, mem_limit: limit, disk_free: free, disk_free_limit: least } = now.node ?? {};
  return h(
    'div',
    { class: 'banner bad', role: 'alert' },
    h('b', null, t('Publishers are blocked.')),
    ' ',
    now.memory &&
      t('Messages and clients take {used} of {limit} memory. Consume or purge messages, or raise the limit.', {
        used: bytes(used),
        limit: bytes(limit),
      }),
    ' ',
    now.disk &&
      t('The disk has {free} left, the limit is {least}. Free space on it.', {
        free: bytes(free),
        least: bytes(least),
      }),
  );
}
