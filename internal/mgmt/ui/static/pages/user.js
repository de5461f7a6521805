import { call, get, optional, path } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { n, t } from '../lib/language.js';
import { ask, attempt } from '../parts/dialog.js';
import { form, panel } from '../parts/form.js';
import { limits } from '../parts/limits.js';
import { mark } from '../parts/names.js';
import { permissions } from '../parts/permissions.js';
import { topicPermissions } from '../parts/topicpermissions.js';
import { tagOptions } from './users.js';

/** One user. @type {import('../parts/page.js').Page} */
export const user = {
  title: (c) => c.params.name ?? '',
  load: async ({ params: { name = '' } }) => {
    const [it, granted, topics, connections, limited] = await Promise.all([
      get(path('users', name)),
      get(path('users', name, 'permissions')),
      get(path('users', name, 'topic-permissions')),
      get(path('connections', 'username', name)),
      optional(get(path('user-limits', name))),
    ]);
    return { it, granted, topics, connections: connections.length, limits: limited?.[0]?.value ?? {} };
  },
  view: ({ it, granted, topics, connections, limits: limited }, c) => [
    h('p', { class: 'crumbs' }, h('a', { href: '#/users' }, t('Users'))),
    h('h1', null, it.name),
    h(
      'p',
      null,
      it.tags.length ? it.tags.map((/** @type {string} */ x) => [mark(x), ' ']) : t('It may not use this page.'),
      ' ',
      n(connections, '{n} connection.', '{n} connections.'),
    ),
    h('section', null, h('h2', null, t('Permissions')), permissions(granted, { user: it.name }, c)),
    h('section', null, h('h2', null, t('Routing keys')), topicPermissions(topics, { user: it.name }, c)),
    h(
      'section',
      null,
      h('h2', null, t('Password and tags')),
      panel(
        'Change',
        form(
          [
            { name: 'password', title: 'New password (empty: as it is)', type: 'password' },
            { name: 'tags', title: 'On this page it may', options: tagOptions, value: it.tags[0] ?? '' },
          ],
          'Save',
          ({ password, tags }) =>
            call(
              'PUT',
              path('users', it.name),
              password
                ? { password, tags }
                : { password_hash: it.password_hash, hashing_algorithm: it.hashing_algorithm, tags },
            ),
          t('The user is changed.'),
          c,
        ),
      ),
    ),
    h(
      'section',
      null,
      h('h2', null, t('Limits')),
      limits(
        limited,
        [
          ['max-connections', 'Connections'],
          ['max-channels', 'Channels'],
        ],
        ['user-limits', it.name],
        c,
      ),
    ),
    h(
      'section',
      { class: 'danger-zone' },
      h('h2', null, t('Delete the user')),
      h('p', null, t('It can no longer log in, and its permissions are gone.')),
      h('button', { type: 'button', class: 'danger', onclick: () => remove(it, connections, c) }, t('Delete …')),
    ),
  ],
};

/** @param {any} it @param {number} connections @param {import('../parts/page.js').Context} c */
async function remove(it, connections, c) {
  const yes = await ask({
    title: t('Delete the user {name}?', { name: it.name }),
    text: h('p', null, n(connections, '{n} connection is open in its name.', '{n} connections are open in its name.')),
    yes: t('Delete the user'),
    name: it.name,
  });
  if (
    yes &&
    (await attempt(() => call('DELETE', path('users', it.name)), t('The user {name} is deleted.', { name: it.name })))
  )
    c.go('#/users');
}
