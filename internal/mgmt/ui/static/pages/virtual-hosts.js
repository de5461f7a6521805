import { link } from '../lib/address.js';
import { call, path } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { number } from '../lib/format.js';
import { t } from '../lib/language.js';
import { form, panel } from '../parts/form.js';
import { listPage } from '../parts/list.js';
import { mark } from '../parts/names.js';
import { administers } from '../parts/page.js';

export const virtualHosts = listPage({
  title: 'Virtual hosts',
  resource: 'vhosts',
  searched: ['name', 'description'],
  key: (v) => v.name,
  empty: 'There are no virtual hosts.',
  above: (c) =>
    administers(c.user) &&
    panel(
      'New virtual host',
      form(
        [
          { name: 'name', title: 'Name', required: true },
          { name: 'description', title: 'What it is for' },
          {
            name: 'type',
            title: 'Queues without a type are',
            options: [
              ['classic', 'classic'],
              ['quorum', 'quorum'],
            ],
          },
        ],
        'Create',
        (given) =>
          call('PUT', path('vhosts', given.name ?? ''), {
            description: given.description,
            default_queue_type: given.type,
          }),
        t('The virtual host is there. Give users permissions for it.'),
        c,
      ),
      true,
    ),
  columns: [
    {
      id: 'name',
      title: 'Name',
      cell: (v) => [
        h('a', { href: link(['vhosts', v.name]) }, v.name),
        v.description && h('small', null, v.description),
      ],
    },
    {
      id: 'tags',
      title: 'Tags',
      minor: true,
      cell: (v) => (Array.isArray(v.tags) ? v.tags : []).map((/** @type {string} */ x) => mark(x)),
    },
    { id: 'messages_ready', title: 'Ready', number: true, cell: (v) => number(v.messages_ready ?? 0) },
    {
      id: 'messages_unacknowledged',
      title: 'Unacked',
      number: true,
      minor: true,
      cell: (v) => number(v.messages_unacknowledged ?? 0),
    },
  ],
});
