// Pages that are a list: search over everything, order, columns and pages, all of it in the address.

import { get, path } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { number } from '../lib/format.js';
import { t } from '../lib/language.js';
import { remember, setting } from '../lib/settings.js';
import { select } from './select.js';

const pageSize = 100;

/**
 * @typedef {import('./page.js').Context} Context
 * @typedef {import('../lib/dom.js').View} View
 */

/**
 * A column. id is also its name in the address and the dotted path of the value that it is sorted by.
 * @typedef {object} Column
 * @property {string} id
 * @property {string} title
 * @property {(row: any, c: Context) => View} cell
 * @property {boolean} [number] aligned to the right
 * @property {boolean} [hidden] shown only if somebody chooses it
 * @property {boolean} [minor] left out on a phone
 */

/**
 * @typedef {object} List
 * @property {string} title
 * @property {string} resource the first segment of the API's path
 * @property {Column[]} columns the first one names the row
 * @property {(row: any) => string} key tells rows apart
 * @property {boolean} [paged] whether the broker searches, sorts and cuts the list itself
 * @property {string[]} [searched] otherwise: the paths in which a text is looked for
 * @property {boolean} [perVhost] whether it can be limited to a virtual host
 * @property {string} empty what it means if there is nothing
 * @property {(c: Context) => View} [above] what stands above the list
 * @property {(c: Context) => Record<string, any>} [parameters] further ones of the request
 * @property {(rows: any[], c: Context) => Promise<any[]>} [complete] adds what other requests know, if the list is not paged
 */

/** @param {List} list @returns {import('./page.js').Page} */
export function listPage(list) {
  return {
    title: () => t(list.title),
    load: (c) => load(list, c),
    view: (data, c) => [
      h('h1', null, t(list.title), ' ', h('span', { class: 'count' }, number(data.total_count))),
      list.above?.(c),
      filters(list, data, c),
      data.items.length ? table(list.columns, data.items, list.key, c, order(list, c)) : nothing(list, data, c),
      pages(data, c),
    ],
  };
}

/** @param {List} list @param {Context} c */
async function load(list, c) {
  const { name, sort, reverse, page, vhost } = c.query;
  const url = vhost && list.perVhost ? path(list.resource, vhost) : path(list.resource);
  const wanted = { name: name ?? '', sort: sort ?? '', page: Math.max(1, Number(page) || 1) };
  if (!list.paged) {
    const rows = await get(url, list.parameters?.(c));
    return select(
      list.complete ? await list.complete(rows, c) : rows,
      { ...wanted, reverse: reverse === 'true', size: pageSize },
      list.searched ?? [],
    );
  }
  const query = { ...wanted, page_size: pageSize, sort_reverse: reverse ?? '', ...list.parameters?.(c) };
  try {
    return await get(url, query);
  } catch (e) {
    // The last page has gone since the address was made.
    if (wanted.page > 1 && /** @type {any} */ (e).code === 'page_out_of_range') return get(url, { ...query, page: 1 });
    throw e;
  }
}

/** @param {List} list @param {any} data @param {Context} c */
function filters(list, data, c) {
  return h(
    'form',
    { class: 'filters', role: 'search', onsubmit: (/** @type {Event} */ e) => e.preventDefault() },
    h(
      'label',
      { class: 'field grow' },
      h('span', { class: 'unseen' }, t('Search')),
      h('input', {
        type: 'search',
        value: c.query.name ?? '',
        placeholder: t('Search'),
        autocomplete: 'off',
        spellcheck: 'false',
        oninput: (/** @type {any} */ e) => c.search({ name: e.target.value, page: '' }),
      }),
    ),
    list.perVhost &&
      c.cluster.vhosts.length > 1 &&
      h(
        'label',
        { class: 'field' },
        h('span', { class: 'unseen' }, t('Virtual host')),
        h(
          'select',
          {
            value: c.query.vhost ?? '',
            onchange: (/** @type {any} */ e) => c.setQuery({ vhost: e.target.value, page: '' }),
          },
          h('option', { value: '' }, t('All virtual hosts')),
          c.cluster.vhosts.map((v) => h('option', { value: v }, v)),
        ),
      ),
    columnChooser(list, c),
    data.filtered_count !== data.total_count &&
      h(
        'span',
        { class: 'found', role: 'status' },
        t('{n} of {all}', { n: number(data.filtered_count), all: number(data.total_count) }),
      ),
  );
}

/** @param {List} list */
function chosen(list) {
  const ids = setting(`columns.${list.resource}`, '');
  return ids ? ids.split(',') : list.columns.filter((x) => !x.hidden).map((x) => x.id);
}

/** @param {List} list @param {Context} c */
function columnChooser(list, c) {
  const shown = chosen(list);
  return h(
    'details',
    { class: 'menu' },
    h('summary', { class: 'button' }, t('Columns')),
    h(
      'fieldset',
      null,
      h('legend', { class: 'unseen' }, t('Columns')),
      list.columns.slice(1).map((x) =>
        h(
          'label',
          { class: 'check' },
          h('input', {
            type: 'checkbox',
            checked: shown.includes(x.id),
            onchange: (/** @type {any} */ e) => {
              const ids = list.columns
                .map((y) => y.id)
                .filter((id) => (id === x.id ? e.target.checked : shown.includes(id)));
              remember(`columns.${list.resource}`, ids.join(','));
              c.redraw();
            },
          }),
          t(x.title),
        ),
      ),
    ),
  );
}

/** @param {List} list @param {Context} c */
function order(list, c) {
  return {
    shown: chosen(list),
    by: c.query.sort ?? '',
    reverse: c.query.reverse === 'true',
    /** @param {string} id @param {boolean} reverse */
    choose: (id, reverse) => c.setQuery({ sort: id, reverse: reverse ? 'true' : '', page: '' }),
  };
}

/**
 * table is rows under titles. With an order, titles are buttons that sort. A column without a title has buttons: on a
 * phone they are below the first cell, because nobody would look for them beyond the edge of the screen.
 * @param {Column[]} columns
 * @param {any[]} rows
 * @param {(row: any) => string} key
 * @param {Context} c
 * @param {{shown: string[], by: string, reverse: boolean, choose: (id: string, reverse: boolean) => void}} [sorting]
 */
export function table(columns, rows, key, c, sorting) {
  const shown = sorting ? columns.filter((x, i) => i === 0 || sorting.shown.includes(x.id)) : columns;
  const acts = shown.filter((x) => x.title === '');
  /** @param {Column} x */
  const style = (x) => [x.number && 'number', (x.minor || x.title === '') && 'minor'].filter(Boolean).join(' ') || null;
  return h(
    'div',
    { class: 'scroll', tabindex: '0', role: 'group', 'aria-label': t(columns[0]?.title ?? '') },
    h(
      'table',
      null,
      h(
        'thead',
        null,
        h(
          'tr',
          null,
          shown.map((x) => {
            const sorted = sorting?.by === x.id;
            return h(
              'th',
              {
                key: x.id,
                scope: 'col',
                class: style(x),
                'aria-sort': sorted ? (sorting?.reverse ? 'descending' : 'ascending') : null,
              },
              sorting
                ? h(
                    'button',
                    {
                      type: 'button',
                      class: 'sort',
                      onclick: () => sorting.choose(x.id, sorted ? !sorting.reverse : Boolean(x.number)),
                    },
                    t(x.title),
                    h('span', { 'aria-hidden': 'true' }, sorted ? (sorting.reverse ? ' ↓' : ' ↑') : ''),
                  )
                : x.title
                  ? t(x.title)
                  : h('span', { class: 'unseen' }, t('Actions')),
            );
          }),
        ),
      ),
      h(
        'tbody',
        null,
        rows.map((r) =>
          h(
            'tr',
            { key: key(r) },
            shown.map((x, i) =>
              h(
                i === 0 ? 'th' : 'td',
                { key: x.id, class: style(x), scope: i === 0 ? 'row' : null },
                x.cell(r, c),
                i === 0 && acts.map((a) => h('div', { class: 'below' }, a.cell(r, c))),
              ),
            ),
          ),
        ),
      ),
    ),
  );
}

/** @param {List} list @param {any} data @param {Context} c */
function nothing(list, data, c) {
  if (data.total_count === 0 && !c.query.vhost) return h('p', { class: 'empty' }, t(list.empty));
  return h(
    'p',
    { class: 'empty' },
    t('Nothing matches.'),
    ' ',
    h('button', { type: 'button', onclick: () => c.setQuery({ name: '', vhost: '', page: '' }) }, t('Show all')),
  );
}

/** @param {any} data @param {Context} c */
function pages(data, c) {
  if (data.page_count <= 1) return null;
  /** @param {number} page @param {string} text */
  const button = (page, text) =>
    h(
      'button',
      { type: 'button', disabled: page < 1 || page > data.page_count, onclick: () => c.setQuery({ page }) },
      t(text),
    );
  return h(
    'nav',
    { class: 'buttons pages', 'aria-label': t('Pages') },
    button(data.page - 1, 'Previous'),
    h('span', null, t('Page {n} of {all}', { n: data.page, all: data.page_count })),
    button(data.page + 1, 'Next'),
  );
}
