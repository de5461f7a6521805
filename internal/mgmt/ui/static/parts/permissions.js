// Permissions: which names of queues and exchanges a user may configure, write and read.

import { link } from '../lib/address.js';
import { call, path } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { t } from '../lib/language.js';
import { ask, attempt } from './dialog.js';
import { form, panel } from './form.js';
import { table } from './list.js';

/** @typedef {import('./page.js').Context} Context */

/**
 * @param {any[]} list
 * @param {{vhost: string} | {user: string}} of what the list is about
 * @param {Context} c
 */
export function permissions(list, of, c) {
  const byUser = 'vhost' in of;
  return [
    h(
      'p',
      { class: 'hint' },
      t(
        'Each permission is a regular expression for the names of queues and exchanges. Configure is to declare and delete, write to publish and to bind, read to consume, look and purge. .* allows everything, and nothing allows nothing.',
      ),
    ),
    list.length
      ? table(
          [
            byUser
              ? { id: 'user', title: 'User', cell: (p) => h('a', { href: link(['users', p.user]) }, p.user) }
              : {
                  id: 'vhost',
                  title: 'Virtual host',
                  cell: (p) => h('a', { href: link(['vhosts', p.vhost]) }, p.vhost),
                },
            ...['configure', 'write', 'read'].map((what) => ({
              id: what,
              title: { configure: 'Configure', write: 'Write', read: 'Read' }[what] ?? '',
              cell: (/** @type {any} */ p) => (p[what] ? h('code', null, p[what]) : t('nothing')),
            })),
            {
              id: 'remove',
              title: '',
              cell: (p) => h('button', { type: 'button', class: 'small', onclick: () => revoke(p, c) }, t('Revoke …')),
            },
          ],
          list,
          (p) => `${p.vhost}\n${p.user}`,
          c,
        )
      : h('p', { class: 'empty' }, byUser ? t('Nobody may use it.') : t('The user may not use any virtual host.')),
    panel(
      'Set permissions',
      form(
        [
          byUser
            ? { name: 'user', title: 'User', required: true }
            : { name: 'vhost', title: 'Virtual host', options: c.cluster.vhosts.map((v) => [v, v]) },
          { name: 'configure', title: 'Configure', value: '.*' },
          { name: 'write', title: 'Write', value: '.*' },
          { name: 'read', title: 'Read', value: '.*' },
        ],
        'Set',
        ({ vhost, user, ...patterns }) =>
          call(
            'PUT',
            path('permissions', byUser ? of.vhost : (vhost ?? ''), byUser ? (user ?? '') : of.user),
            patterns,
          ),
        t('The permissions are set.'),
        c,
      ),
    ),
  ];
}

/** @param {any} p @param {Context} c */
async function revoke(p, c) {
  const yes = await ask({
    title: t('Revoke the permissions of {user} in {vhost}?', { user: p.user, vhost: p.vhost }),
    text: h('p', null, t('The user can no longer open this virtual host.')),
    yes: t('Revoke'),
  });
  if (!yes) return;
  await attempt(() => call('DELETE', path('permissions', p.vhost, p.user)), t('The permissions are revoked.'));
  await c.reload();
}
