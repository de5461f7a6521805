import { link } from '../lib/address.js';
import { call, Failure, path } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { number } from '../lib/format.js';
import { t } from '../lib/language.js';
import { parseArguments, writeArguments } from '../parts/arguments.js';
import { form, panel } from '../parts/form.js';
import { listPage } from '../parts/list.js';
import { count } from '../parts/names.js';
import { setsPolicies } from '../parts/page.js';
import { placeOf, shovelSettings, shovelsOf, shovelState, since } from '../parts/shovel.js';

/** Settings with a field of their own, if they are plain text. */
const fields = ['src-uri', 'src-queue', 'dest-uri', 'dest-queue'];

/**
 * The form for a new shovel, or a change of one.
 * @param {import('../parts/page.js').Context} c
 * @param {any} [shovel]
 */
export function shovelForm(c, shovel) {
  /** @type {Record<string, any>} */
  const settings = shovel?.settings ?? { 'src-uri': 'amqp://', 'dest-uri': 'amqp://' };
  /** @param {string} name */
  const own = (name) => fields.includes(name) && typeof settings[name] === 'string';
  const others = Object.fromEntries(Object.entries(settings).filter(([name]) => !own(name)));
  /** @param {string} name @param {string} title */
  const field = (name, title) => ({ name, title, value: own(name) ? settings[name] : '' });
  return [
    h(
      'p',
      { class: 'hint' },
      t(
        'amqp:// means this broker. Write the whole address of another one, such as amqps://user:password@rabbit.example/shop.',
      ),
    ),
    form(
      [
        ...(shovel
          ? []
          : [
              { name: 'name', title: 'Name', required: true },
              {
                name: 'vhost',
                title: 'Virtual host',
                options: c.cluster.vhosts.map((v) => /** @type {[string, string]} */ ([v, v])),
              },
            ]),
        field('src-uri', 'From the broker'),
        field('src-queue', 'From the queue'),
        field('dest-uri', 'To the broker'),
        field('dest-queue', 'To the queue'),
        {
          name: 'more',
          title: 'Other settings, one per line',
          type: 'lines',
          hint: 'src-prefetch-count = 100\nsrc-delete-after = queue-length',
          value: writeArguments(others),
        },
      ],
      'Save',
      ({ name = '', vhost = '', more = '', ...given }) => {
        const value = { ...Object.fromEntries(Object.entries(given).filter(([, v]) => v)), ...parseArguments(more) };
        for (const name of ['src-uri', 'dest-uri']) {
          // Whoever chooses a virtual host for a new shovel means its queues, but amqp:// leads to /.
          if (vhost && vhost !== '/' && value[name] === 'amqp://') value[name] = `amqp:///${encodeURIComponent(vhost)}`;
        }
        return call('PUT', path('parameters', 'shovel', shovel?.vhost ?? vhost, shovel?.name ?? name), { value });
      },
      t('The shovel is saved, and begins at once.'),
      c,
    ),
  ];
}

const list = listPage({
  title: 'Shovels',
  resource: 'shovels',
  perVhost: true,
  searched: ['name', 'from.name', 'from.uri', 'to.name', 'to.uri', 'state'],
  key: (s) => `${s.vhost}\n${s.name}`,
  empty: 'There are no shovels. A shovel moves messages to another queue or another broker, for as long as it exists.',
  complete: async (rows, c) => shovelsOf(rows, await shovelSettings(c, c.query.vhost)),
  above: (c) => setsPolicies(c.user) && panel('New shovel', shovelForm(c), true),
  columns: [
    {
      id: 'name',
      title: 'Name',
      // RabbitMQ's configuration file can define shovels, too. They have no virtual host, and no page.
      cell: (s) => (s.vhost ? h('a', { class: 'name', href: link(['shovels', s.vhost, s.name]) }, s.name) : s.name),
    },
    { id: 'vhost', title: 'Virtual host', minor: true, hidden: true, cell: (s) => s.vhost },
    { id: 'state', title: 'State', cell: (s) => [shovelState(s), s.reason && h('small', null, s.reason)] },
    { id: 'from.name', title: 'From', minor: true, cell: (s) => placeOf(s.from) },
    { id: 'to.name', title: 'To', minor: true, cell: (s) => placeOf(s.to) },
    { id: 'forwarded', title: 'Moved', number: true, cell: (s) => count(s.forwarded) },
    { id: 'pending', title: 'On their way', number: true, minor: true, cell: (s) => count(s.pending) },
    { id: 'timestamp', title: 'Since', minor: true, hidden: true, cell: since },
    {
      id: 'remaining',
      title: 'Still to move',
      number: true,
      minor: true,
      hidden: true,
      cell: (s) => number(s.remaining),
    },
  ],
});

/** Shovels: what moves messages on its own. @type {import('../parts/page.js').Page} */
export const shovels = {
  ...list,
  load: async (c) => {
    try {
      return await list.load(c);
    } catch (e) {
      if (e instanceof Failure && e.status === 404 && !c.query.vhost) return 'none';
      throw e;
    }
  },
  view: (data, c) =>
    data !== 'none'
      ? list.view(data, c)
      : [
          h('h1', null, t('Shovels')),
          h(
            'p',
            { class: 'empty' },
            c.user.remote
              ? t('This RabbitMQ runs no shovels. Its plugin rabbitmq_shovel_management is not enabled.')
              : t('This broker runs no shovels, because it is part of another program.'),
          ),
        ],
};
