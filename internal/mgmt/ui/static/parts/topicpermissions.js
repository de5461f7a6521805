// Topic permissions: with which routing keys a user may publish to a topic exchange and bind to it.

import { link } from '../lib/address.js';
import { call, path } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { t } from '../lib/language.js';
import { ask, attempt } from './dialog.js';
import { form, panel } from './form.js';
import { table } from './list.js';
import { exchangeLink } from './names.js';

/** @typedef {import('./page.js').Context} Context */

/**
 * @param {any[]} list
 * @param {{vhost: string} | {user: string}} of what the list is about
 * @param {Context} c
 */
export function topicPermissions(list, of, c) {
  const byUser = 'vhost' in of;
  return [
    h(
      'p',
      { class: 'hint' },
      t(
        'On topic exchanges, the routing keys can be limited, too. Without an entry for an exchange, all keys are allowed.',
      ),
    ),
    list.length > 0 &&
      table(
        [
          byUser
            ? { id: 'user', title: 'User', cell: (p) => h('a', { href: link(['users', p.user]) }, p.user) }
            : { id: 'vhost', title: 'Virtual host', cell: (p) => h('a', { href: link(['vhosts', p.vhost]) }, p.vhost) },
          { id: 'exchange', title: 'Exchange', cell: (p) => exchangeLink(p.vhost, p.exchange) },
          ...[
            ['write', 'Publish with'],
            ['read', 'Bind with'],
          ].map(([what = '', title = '']) => ({
            id: what,
            title,
            cell: (/** @type {any} */ p) => (p[what] ? h('code', null, p[what]) : t('nothing')),
          })),
          {
            id: 'remove',
            title: '',
            cell: (p) => h('button', { type: 'button', class: 'small', onclick: () => lift(p, list, c) }, t('Lift …')),
          },
        ],
        list,
        (p) => `${p.vhost}\n${p.user}\n${p.exchange}`,
        c,
      ),
    panel(
      'Limit routing keys',
      form(
        [
          byUser
            ? { name: 'user', title: 'User', required: true }
            : { name: 'vhost', title: 'Virtual host', options: c.cluster.vhosts.map((v) => [v, v]) },
          { name: 'exchange', title: 'Exchange', required: true, hint: 'amq.topic' },
          { name: 'write', title: 'Publish with', value: '.*', hint: '^orders\\.' },
          { name: 'read', title: 'Bind with', value: '.*', hint: '^orders\\.' },
        ],
        'Set',
        ({ vhost, user, ...rest }) =>
          call(
            'PUT',
            path('topic-permissions', byUser ? of.vhost : (vhost ?? ''), byUser ? (user ?? '') : of.user),
            rest,
          ),
        t('The routing keys are limited.'),
        c,
      ),
    ),
  ];
}

/**
 * The API deletes all entries of a user in a virtual host at once. Where there are others, this one is made
 * to allow everything instead, so that they hold all the time.
 * @param {any} p
 * @param {any[]} list
 * @param {Context} c
 */
async function lift(p, list, c) {
  const others = list.some((x) => x.user === p.user && x.vhost === p.vhost && x.exchange !== p.exchange);
  const of = path('topic-permissions', p.vhost, p.user);
  const yes = await ask({
    title: t('Lift the limits of {user} on {exchange}?', { user: p.user, exchange: p.exchange }),
    text: h('p', null, t('The user can publish and bind there with any routing key.')),
    yes: t('Lift'),
  });
  if (!yes) return;
  await attempt(
    () => (others ? call('PUT', of, { exchange: p.exchange, write: '.*', read: '.*' }) : call('DELETE', of)),
    t('The limits are lifted.'),
  );
  await c.reload();
}
