import { get, path } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { n, t } from '../lib/language.js';
import { picture } from '../parts/picture.js';
import { around, wiring } from '../parts/wiring.js';

/** More would be no picture any more. */
const mostNodes = 150;

/** @typedef {import('../parts/page.js').Context} Context */

/** A picture of where messages go. @type {import('../parts/page.js').Page} */
export const topology = {
  title: () => t('Topology'),
  load: async ({ query, cluster }) => {
    const vhost = query.vhost ?? cluster.vhosts[0] ?? '/';
    const [exchanges, queues, bindings] = await Promise.all([
      get(path('exchanges', vhost)),
      get(path('queues', vhost), {
        columns: 'name,messages,arguments,effective_policy_definition,message_stats.publish_details.rate',
      }),
      get(path('bindings', vhost)),
    ]);
    return { vhost, all: wiring(exchanges, queues, bindings) };
  },
  view: ({ vhost, all }, c) => {
    const shown = around(all, c.query.name ?? '', mostNodes);
    return [
      h('h1', null, t('Topology')),
      h(
        'p',
        { class: 'hint' },
        t(
          'Where messages go: from exchanges over bindings to queues, and from there, if they die, to where dead letters go.',
        ),
        ' ',
        t('The rate in front of an exchange is what is published to it, and in front of a queue what reaches it.'),
      ),
      h(
        'form',
        { class: 'filters', role: 'search', onsubmit: (/** @type {Event} */ e) => e.preventDefault() },
        h(
          'label',
          { class: 'field grow' },
          h('span', { class: 'unseen' }, t('Search')),
          h('input', {
            type: 'search',
            placeholder: t('Only what is connected with …'),
            value: c.query.name ?? '',
            autocomplete: 'off',
            spellcheck: 'false',
            oninput: (/** @type {any} */ e) => c.search({ name: e.target.value }),
          }),
        ),
        c.cluster.vhosts.length > 1 &&
          h(
            'label',
            { class: 'field' },
            h('span', { class: 'unseen' }, t('Virtual host')),
            h(
              'select',
              {
                value: vhost,
                onchange: (/** @type {any} */ e) => c.setQuery({ vhost: e.target.value }),
              },
              c.cluster.vhosts.map((v) => h('option', { value: v }, v)),
            ),
          ),
      ),
      shown.left > 0 &&
        h(
          'p',
          { class: 'banner warn' },
          n(
            shown.left,
            '{n} more is not shown: search for what you want to see.',
            '{n} more are not shown: search for what you want to see.',
          ),
        ),
      shown.nodes.length ? picture(vhost, shown) : h('p', { class: 'empty' }, t('There is nothing to show.')),
      h(
        'ul',
        { class: 'legend' },
        h('li', null, h('span', { class: 'key binding' }), t('binding')),
        h('li', null, h('span', { class: 'key dead' }), t('dead letters')),
        h('li', null, h('span', { class: 'key alternate' }), t('what no binding takes')),
      ),
    ];
  },
};
