import { link } from '../lib/address.js';
import { call, get, optional, path } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { number } from '../lib/format.js';
import { n, t } from '../lib/language.js';
import { ask, attempt } from '../parts/dialog.js';
import { limits } from '../parts/limits.js';
import { tiles } from '../parts/names.js';
import { administers } from '../parts/page.js';
import { permissions } from '../parts/permissions.js';
import { topicPermissions } from '../parts/topicpermissions.js';

/** One virtual host. @type {import('../parts/page.js').Page} */
export const virtualHost = {
  title: (c) => c.params.name ?? '',
  load: async ({ params: { name = '' }, user }) => {
    const [queues, granted, topics, limited] = await Promise.all([
      get(path('queues', name), { page: 1, page_size: 1, columns: 'name' }),
      administers(user) ? get(path('vhosts', name, 'permissions')) : null,
      administers(user) ? get(path('vhosts', name, 'topic-permissions')) : null,
      optional(get(path('vhost-limits', name))),
    ]);
    const all = (await get('/api/vhosts')).find((/** @type {any} */ v) => v.name === name) ?? {};
    return { name, all, queues: queues.total_count, granted, topics, limits: limited?.[0]?.value ?? {} };
  },
  view: (data, c) => [
    h('p', { class: 'crumbs' }, h('a', { href: '#/vhosts' }, t('Virtual hosts'))),
    h('h1', null, data.name),
    data.all.description && h('p', null, data.all.description),
    tiles([
      ['Queues', number(data.queues), link(['queues'], { vhost: data.name })],
      ['Ready messages', number(data.all.messages_ready ?? 0)],
      ['Unacknowledged messages', number(data.all.messages_unacknowledged ?? 0)],
    ]),
    data.granted &&
      h('section', null, h('h2', null, t('Who may do what here')), permissions(data.granted, { vhost: data.name }, c)),
    data.topics &&
      h('section', null, h('h2', null, t('Routing keys')), topicPermissions(data.topics, { vhost: data.name }, c)),
    administers(c.user) &&
      h(
        'section',
        null,
        h('h2', null, t('Limits')),
        limits(
          data.limits,
          [
            ['max-connections', 'Connections'],
            ['max-queues', 'Queues'],
          ],
          ['vhost-limits', data.name],
          c,
        ),
      ),
    administers(c.user) &&
      h(
        'section',
        { class: 'danger-zone' },
        h('h2', null, t('Delete the virtual host')),
        h(
          'p',
          null,
          t(
            'Everything in it goes with it: queues, messages, exchanges, permissions and policies. Its clients are disconnected.',
          ),
        ),
        h('button', { type: 'button', class: 'danger', onclick: () => remove(data, c) }, t('Delete …')),
      ),
  ],
};

/** @param {any} data @param {import('../parts/page.js').Context} c */
async function remove(data, c) {
  const messages = data.all.messages ?? 0;
  const yes = await ask({
    title: t('Delete the virtual host {name}?', { name: data.name }),
    text: h(
      'p',
      null,
      n(data.queues, '{n} queue is lost', '{n} queues are lost'),
      ', ',
      n(messages, 'with {n} message.', 'with {n} messages.'),
    ),
    yes: t('Delete the virtual host'),
    name: data.name,
  });
  if (
    yes &&
    (await attempt(
      () => call('DELETE', path('vhosts', data.name)),
      t('The virtual host {name} is deleted.', { name: data.name }),
    ))
  )
    c.go('#/vhosts');
}
