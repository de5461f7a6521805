import { link } from '../lib/address.js';
import { get, path, root } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { number } from '../lib/format.js';
import { t } from '../lib/language.js';
import { reasonText } from '../parts/death.js';
import { startJob } from '../parts/job.js';
import { table } from '../parts/list.js';
import { queueLink, when } from '../parts/names.js';

/** @typedef {import('../parts/page.js').Context} Context */

/** The dead letters of a queue by why they died. @type {import('../parts/page.js').Page} */
export const deadLetterGroups = {
  title: (c) => t('Dead letters in {name}', { name: c.params.name ?? '' }),
  still: true, // to count many dead letters takes the broker a second or two
  load: ({ params: { vhost = '', name = '' } }) => get(path('queues', vhost, name, 'dead-letters')),
  view: (data, c) => {
    const { vhost = '', name = '' } = c.params;
    return [
      h('p', { class: 'crumbs' }, h('a', { href: '#/dead-letters' }, t('Dead letters')), ' / ', queueLink(vhost, name)),
      h(
        'h1',
        null,
        t('Dead letters in {name}', { name }),
        ' ',
        h(
          'span',
          { class: 'count' },
          number(data.groups.reduce((/** @type {number} */ sum, /** @type {any} */ g) => sum + g.messages, 0)),
        ),
      ),
      !data.complete &&
        h(
          'p',
          { class: 'banner warn' },
          t('These are the oldest {n} messages only; there are more.', { n: number(data.scanned) }),
        ),
      data.groups.length
        ? table(
            [
              {
                id: 'why',
                title: 'Why',
                cell: (g) => [
                  h('a', { href: link(['queues', vhost, name, 'messages'], filterOf(g)) }, reasonText(g.reason)),
                  g.sample && h('small', { class: 'clip', title: g.sample }, g.sample),
                ],
              },
              {
                id: 'origin',
                title: 'Died in',
                cell: (g) => [g.origin && queueLink(vhost, g.origin), g.type && h('small', null, g.type)],
              },
              { id: 'messages', title: 'Messages', number: true, cell: (g) => number(g.messages) },
              { id: 'last_hour', title: 'Last hour', number: true, minor: true, cell: (g) => number(g.last_hour) },
              { id: 'newest', title: 'Latest', minor: true, cell: (g) => when(g.newest) },
              { id: 'act', title: '', cell: (g) => g.error !== undefined && actions(g, data, c) },
            ],
            data.groups,
            (g) => JSON.stringify(filterOf(g)),
            c,
          )
        : h('p', { class: 'empty' }, t('There are no dead letters in this queue (any more).')),
      h(
        'div',
        { class: 'buttons pages' },
        h('button', { type: 'button', onclick: () => c.reload() }, t('Look again')),
        data.groups.some((/** @type {any} */ g) => g.error !== undefined) &&
          exportLink(c, data, {}, t('Export all'), ''),
      ),
    ];
  },
};

/** What chooses the messages of a group. @param {any} g */
function filterOf(g) {
  return Object.fromEntries(
    Object.entries({ reason: g.reason, origin: g.origin, error: g.error, type: g.type }).filter(([, v]) => v),
  );
}

/**
 * A link that saves dead letters as a file. Of a long queue of a RabbitMQ only the first messages can be seen,
 * so there is none, because the file would lack the others.
 * @param {Context} c @param {any} data what the page has loaded @param {Record<string, any>} filter @param {string} title @param {string} [size]
 */
function exportLink(c, data, filter, title, size = 'small') {
  const { vhost = '', name = '' } = c.params;
  return (
    (data.complete || !c.user.remote) &&
    h(
      'a',
      {
        class: `button ${size}`,
        href: `${root}${path('queues', vhost, name, 'dead-letters', 'export')}?${new URLSearchParams(filter)}`,
        download: `${name}.ndjson`,
      },
      title,
    )
  );
}

/** @param {any} g @param {any} data @param {Context} c */
function actions(g, data, c) {
  const { vhost = '', name = '' } = c.params;
  const exactly = { ...filterOf(g), exact: true }; // a group without an error does not stand for those with one
  /** @param {any} action */
  const start = (action) => () =>
    startJob({ vhost, queue: name, action, filter: { dead: true, ...exactly } }, () => c.reload());
  return h(
    'div',
    { class: 'buttons tight' },
    h('button', { type: 'button', class: 'small', onclick: start('redrive') }, t('Redrive …')),
    exportLink(c, data, exactly, t('Export')),
    h('button', { type: 'button', class: 'small danger', onclick: start('delete') }, t('Delete …')),
  );
}
