import { call, get, path } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { n, t } from '../lib/language.js';
import { bindForm, bindingTable } from '../parts/bindings.js';
import { ask, attempt } from '../parts/dialog.js';
import { argumentList, crumbs, features } from '../parts/names.js';
import { allowed } from '../parts/page.js';
import { publishForm } from '../parts/publish.js';

/** One exchange. @type {import('../parts/page.js').Page} */
export const exchange = {
  title: ({ params: { name } }) => (name === 'amq.default' ? t('(default exchange)') : (name ?? '')),
  load: async ({ params: { vhost = '', name = '' } }) => {
    const [it, outgoing, incoming] = await Promise.all([
      get(path('exchanges', vhost, name)),
      get(path('exchanges', vhost, name, 'bindings', 'source')),
      get(path('exchanges', vhost, name, 'bindings', 'destination')),
    ]);
    return { it, outgoing, incoming };
  },
  view: ({ it, outgoing, incoming }, c) => {
    const predeclared = it.name === '' || it.name.startsWith('amq.');
    return [
      crumbs('exchanges', 'Exchanges', it.vhost, c),
      h('h1', null, it.name || t('(default exchange)')),
      h('p', null, features(it)),
      argumentList(it.arguments),
      it.name === ''
        ? h('p', null, t('Every queue is bound to this exchange with its own name as the routing key.'))
        : h(
            'section',
            null,
            h('h2', null, t('Where its messages go')),
            bindingTable(outgoing, c, 'Nothing is bound to it, so its messages are dropped.'),
            allowed(c, 'read', it.vhost, it.name) && bindForm(c, it.vhost, { source: it.name }),
          ),
      incoming.length > 0 &&
        h(
          'section',
          null,
          h('h2', null, t('Where messages come from, besides publishers')),
          bindingTable(incoming, c, ''),
        ),
      !it.internal &&
        allowed(c, 'write', it.vhost, it.name || 'amq.default') &&
        h('section', null, h('h2', null, t('Publish a message')), publishForm(c, it.vhost, it.name)),
      !predeclared &&
        allowed(c, 'configure', it.vhost, it.name) &&
        h(
          'section',
          { class: 'danger-zone' },
          h('h2', null, t('Delete the exchange')),
          h('p', null, t('Publishers that use it get an error.')),
          h(
            'button',
            { type: 'button', class: 'danger', onclick: () => remove(it, outgoing.length + incoming.length, c) },
            t('Delete …'),
          ),
        ),
    ];
  },
};

/** @param {any} it @param {number} count @param {import('../parts/page.js').Context} c */
async function remove(it, count, c) {
  const yes = await ask({
    title: t('Delete the exchange {name}?', { name: it.name }),
    text: h('p', null, n(count, '{n} binding goes with it.', '{n} bindings go with it.')),
    yes: t('Delete the exchange'),
    name: it.name,
  });
  if (
    yes &&
    (await attempt(
      () => call('DELETE', path('exchanges', it.vhost, it.name)),
      t('The exchange {name} is deleted.', { name: it.name }),
    ))
  )
    c.go('#/exchanges');
}
