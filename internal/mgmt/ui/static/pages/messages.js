import { link } from '../lib/address.js';
import { get, path } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { bytes, moment, number } from '../lib/format.js';
import { t } from '../lib/language.js';
import { reasonText } from '../parts/death.js';
import { startJob } from '../parts/job.js';
import { table } from '../parts/list.js';
import { stateMark } from '../parts/messages.js';
import { mark, queueLink } from '../parts/names.js';
import { allowed } from '../parts/page.js';

/** @typedef {import('../parts/page.js').Context} Context */

/** The filters of the API, with what they are called, and the type of their fields. @type {[string, string, string?][]} */
const filters = [
  ['text', 'Text in the payload'],
  ['type', 'Type'],
  ['message_id', 'Message id'],
  ['header', 'Header (name=value)'],
  ['reason', 'Reason of death'],
  ['origin', 'Died in the queue'],
  ['error', 'Error'],
  ['since', 'Died or dated since', 'datetime-local'],
  ['until', 'Died or dated before', 'datetime-local'],
];

/** The time of a query as a field has it: without a time zone. @param {string} [time] */
function localTime(time) {
  const at = new Date(time ?? '');
  if (Number.isNaN(at.getTime())) return '';
  return new Date(at.getTime() - at.getTimezoneOffset() * 60_000).toISOString().slice(0, 16);
}

/** What somebody has entered, as a query. @param {HTMLFormElement} form */
function entered(form) {
  const given = Object.fromEntries(new FormData(form));
  for (const [id, , type] of filters) if (type && given[id]) given[id] = new Date(String(given[id])).toISOString();
  return given;
}

/** The messages of a queue, where they are. @type {import('../parts/page.js').Page} */
export const messages = {
  title: (c) => t('Messages of {name}', { name: c.params.name ?? '' }),
  still: true,
  load: ({ params: { vhost = '', name = '' }, query }) =>
    get(path('queues', vhost, name, 'messages'), { ...query, truncate: 200 }),
  view: (data, c) => {
    c.state.chosen ??= new Set();
    const { vhost = '', name = '' } = c.params;
    const filtered = filters.some(([id]) => c.query[id]);
    return [
      h('p', { class: 'crumbs' }, queueLink(vhost, name)),
      h('h1', null, t('Messages of {name}', { name })),
      h(
        'p',
        { class: 'hint' },
        c.user.remote
          ? t(
              'RabbitMQ shows messages only by handing them out. They go back to their place a minute after you have looked last, marked as redelivered.',
            )
          : t(
              'Looking at messages changes nothing: they stay where they are, and consumers get them as if nobody had looked.',
            ),
      ),
      filterForm(c),
      actions(data, c, filtered),
      data.messages.length
        ? table(columns(vhost, name), data.messages, (m) => m.id, c)
        : h(
            'p',
            { class: 'empty' },
            filtered
              ? t('None of the {n} messages looked at matches.', { n: number(data.scanned) })
              : t('There are no messages.'),
          ),
      h(
        'div',
        { class: 'buttons pages' },
        c.query.from && h('button', { type: 'button', onclick: () => c.setQuery({ from: '' }) }, t('To the beginning')),
        data.next &&
          h(
            'button',
            { type: 'button', onclick: () => c.setQuery({ from: data.next }) },
            data.messages.length ? t('Further messages') : t('Search on'),
          ),
        h('button', { type: 'button', onclick: () => c.reload() }, t('Look again')),
      ),
    ];
  },
};

/** @param {string} vhost @param {string} name @returns {import('../parts/list.js').Column[]} */
function columns(vhost, name) {
  return [
    {
      id: 'id',
      title: 'Message',
      cell: (m, c) =>
        h(
          'span',
          { class: 'choice' },
          m.state === 'ready' &&
            !m.hidden &&
            allowed(c, 'read', vhost, name) &&
            h('input', {
              type: 'checkbox',
              'aria-label': t('Choose message {id}', { id: m.id }),
              checked: c.state.chosen.has(m.id),
              onchange: (/** @type {any} */ e) => {
                if (e.target.checked) c.state.chosen.add(m.id);
                else c.state.chosen.delete(m.id);
                c.redraw();
              },
            }),
          h('a', { href: link(['queues', vhost, name, 'messages', m.id]) }, m.properties?.message_id || m.id),
        ),
    },
    {
      id: 'state',
      title: 'State',
      minor: true,
      cell: (m) => [stateMark(m), m.redelivered && [' ', mark(t('redelivered'))]],
    },
    {
      id: 'payload',
      title: 'Payload',
      cell: (m) =>
        m.hidden
          ? t('hidden')
          : [
              h('code', { class: 'preview' }, m.payload_encoding === 'base64' ? t('(binary)') : m.payload),
              m.death &&
                h(
                  'small',
                  null,
                  reasonText(m.death.reason),
                  m.death.error && `: ${m.death.error}`,
                  m.death.at && ` · ${moment(m.death.at)}`,
                ),
            ],
    },
    { id: 'type', title: 'Type', minor: true, cell: (m) => m.properties?.type ?? m.properties?.content_type ?? '' },
    { id: 'bytes', title: 'Size', number: true, minor: true, cell: (m) => bytes(m.payload_bytes) },
  ];
}

/** On a phone the form would cover the messages that it has found. @param {Context} c */
function filterForm(c) {
  const used = filters.filter(([id]) => c.query[id]).length;
  return h(
    'details',
    { class: 'panel', open: used > 0 && matchMedia('(min-width: 60rem)').matches },
    h('summary', { class: 'button' }, t('Filter'), used > 0 && ` (${used})`),
    h(
      'form',
      {
        class: 'fields',
        onsubmit: (/** @type {SubmitEvent} */ e) => {
          e.preventDefault();
          c.state.chosen.clear();
          c.setQuery({ ...entered(/** @type {HTMLFormElement} */ (e.target)), from: '' });
        },
      },
      filters.map(([id, title, type = 'text']) =>
        h(
          'label',
          { class: 'field' },
          h('span', null, t(title)),
          h('input', {
            name: id,
            type,
            value: type === 'text' ? (c.query[id] ?? '') : localTime(c.query[id]),
            autocomplete: 'off',
            spellcheck: 'false',
          }),
        ),
      ),
      h(
        'div',
        { class: 'buttons wide' },
        h('button', { class: 'main' }, t('Apply')),
        h(
          'button',
          {
            type: 'button',
            onclick: () => c.setQuery({ from: '', ...Object.fromEntries(filters.map(([id]) => [id, ''])) }),
          },
          t('Show all'),
        ),
      ),
    ),
  );
}

/** What can be done to the chosen messages, or to all that match. @param {any} data @param {Context} c @param {boolean} filtered */
function actions(data, c, filtered) {
  const { vhost = '', name = '' } = c.params;
  const ids = [...c.state.chosen];
  const filter = ids.length
    ? { ids }
    : Object.fromEntries(filters.filter(([id]) => c.query[id]).map(([id]) => [id, c.query[id]]));
  /** @param {any} action */
  const start = (action) => () =>
    startJob({ vhost, queue: name, action, filter }, () => {
      c.state.chosen.clear();
      c.reload();
    });
  if (!data.messages.length || !allowed(c, 'read', vhost, name)) return null;
  return h(
    'div',
    { class: 'buttons actions' },
    h(
      'span',
      null,
      ids.length ? t('{n} chosen:', { n: ids.length }) : filtered ? t('All that match:') : t('All messages:'),
    ),
    data.messages.some((/** @type {any} */ m) => m.death) &&
      h('button', { type: 'button', onclick: start('redrive') }, t('Redrive …')),
    h('button', { type: 'button', onclick: start('move') }, t('Move …')),
    h('button', { type: 'button', onclick: start('copy') }, t('Copy …')),
    h('button', { type: 'button', class: 'danger', onclick: start('delete') }, t('Delete …')),
  );
}
