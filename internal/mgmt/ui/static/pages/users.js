import { link } from '../lib/address.js';
import { call, path } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { t } from '../lib/language.js';
import { form, panel } from '../parts/form.js';
import { listPage } from '../parts/list.js';
import { mark } from '../parts/names.js';

/** What a user may do on this page. Tags with the rights of others in them come later. @type {[string, string][]} */
export const tagOptions = [
  ['', 'nothing: it is for a program'],
  ['management', 'see what it may use (management)'],
  ['policymaker', 'the same, and set policies (policymaker)'],
  ['monitoring', 'see everything but messages (monitoring)'],
  ['administrator', 'everything (administrator)'],
];

export const users = listPage({
  title: 'Users',
  resource: 'users',
  searched: ['name'],
  key: (u) => u.name,
  empty: 'There are no users.',
  above: (c) =>
    panel(
      'New user',
      form(
        [
          { name: 'name', title: 'Name', required: true },
          { name: 'password', title: 'Password', type: 'password', required: true },
          { name: 'tags', title: 'On this page it may', options: tagOptions },
        ],
        'Create',
        ({ name = '', ...user }) => call('PUT', path('users', name), user),
        t('The user is there. Give it permissions now.'),
        c,
      ),
      true,
    ),
  columns: [
    { id: 'name', title: 'Name', cell: (u) => h('a', { href: link(['users', u.name]) }, u.name) },
    { id: 'tags', title: 'Tags', cell: (u) => u.tags.map((/** @type {string} */ x) => mark(x)) },
    {
      id: 'password_hash',
      title: 'Password',
      minor: true,
      cell: (u) => (u.password_hash ? t('yes') : t('none: it cannot log in with one')),
    },
  ],
});
