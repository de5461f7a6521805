import { get } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { t } from '../lib/language.js';
import { mark, when } from '../parts/names.js';

/** So many lines are shown. */
const shown = 300;

/** The latest lines of the broker's log, the newest first. @type {import('../parts/page.js').Page} */
export const log = {
  title: () => t('Log'),
  load: async ({ state }) => {
    const { lines, next } = await get('/api/log', { from: state.next ?? 0 });
    const restarted = next < (state.next ?? 0);
    state.lines = [...(restarted ? [] : (state.lines ?? [])), ...lines].slice(-1000);
    state.next = next;
    return state.lines;
  },
  view: (lines, c) => {
    const wanted = (c.query.name ?? '').toLowerCase();
    const found = lines
      .filter((/** @type {any} */ x) => JSON.stringify(x).toLowerCase().includes(wanted))
      .reverse()
      .slice(0, shown);
    return [
      h('h1', null, t('Log')),
      h(
        'form',
        { class: 'filters', role: 'search', onsubmit: (/** @type {Event} */ e) => e.preventDefault() },
        h(
          'label',
          { class: 'field grow' },
          h('span', { class: 'unseen' }, t('Search')),
          h('input', {
            type: 'search',
            placeholder: t('Search'),
            value: c.query.name ?? '',
            autocomplete: 'off',
            spellcheck: 'false',
            oninput: (/** @type {any} */ e) => c.search({ name: e.target.value }),
          }),
        ),
      ),
      found.length
        ? h('ol', { class: 'log' }, found.map(line))
        : h('p', { class: 'empty' }, wanted ? t('Nothing matches.') : t('Nothing has been logged yet.')),
    ];
  },
};

/** @param {any} x */
function line({ time, level, msg, ...rest }) {
  return h(
    'li',
    null,
    when(Date.parse(time)),
    ' ',
    mark(level, undefined, level === 'ERROR' ? 'bad' : level === 'WARN' ? 'warn' : ''),
    ' ',
    msg,
    Object.entries(rest).map(([key, value]) => [
      ' ',
      h('code', null, `${key}=${typeof value === 'string' ? value : JSON.stringify(value)}`),
    ]),
  );
}
