import { call, Failure, get, path } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { number } from '../lib/format.js';
import { n, t } from '../lib/language.js';
import { ask, attempt } from '../parts/dialog.js';
import { panel } from '../parts/form.js';
import { argumentList, exchangeLink, facts, queueLink } from '../parts/names.js';
import { operatorPolicyKind, policyKind } from '../parts/policykinds.js';
import { policyLoss } from '../parts/policyloss.js';
import { policyForm } from './policies.js';

/** So many names are shown. */
const shownNames = 200;

/** One policy, and what it applies to. @param {import('../parts/policykinds.js').PolicyKind} kind @returns {import('../parts/page.js').Page} */
const policyPage = (kind) => ({
  title: (c) => c.params.name ?? '',
  load: async ({ params: { vhost = '', name = '' } }) => {
    const columns = `name,vhost,${kind.member}`;
    const [policies, queues, exchanges] = await Promise.all([
      get(path(kind.resource, vhost)), // one by itself is for those who may change it
      get(path('queues', vhost), { columns }),
      get(path('exchanges', vhost), { columns }),
    ]);
    const it = policies.find((/** @type {any} */ p) => p.name === name);
    if (!it) throw new Failure(404, 'not_found', '');
    const has = (/** @type {any} */ x) => x[kind.member] === name;
    return { it, queues: queues.filter(has), exchanges: exchanges.filter(has) };
  },
  view: ({ it, queues, exchanges }, c) => [
    h('p', { class: 'crumbs' }, h('a', { href: `#/${kind.resource}` }, t(kind.title))),
    h('h1', null, it.name),
    facts([
      ['Virtual host', it.vhost],
      ['For names that match', h('code', null, it.pattern)],
      ['Of', it['apply-to']],
      ['Priority', number(it.priority)],
      ['Definition', argumentList(it.definition)],
    ]),
    h(
      'section',
      null,
      h('h2', null, t('It applies to'), ' ', h('span', { class: 'count' }, number(queues.length + exchanges.length))),
      queues.length + exchanges.length === 0
        ? h(
            'p',
            { class: 'empty' },
            t('Nothing: no name matches, or another policy has a higher priority. The page of a queue says which.'),
          )
        : h(
            'ul',
            { class: 'box names' },
            [
              ...queues.map((/** @type {any} */ q) => h('li', null, queueLink(q.vhost, q.name))),
              ...exchanges.map((/** @type {any} */ x) => h('li', null, exchangeLink(x.vhost, x.name))),
            ].slice(0, shownNames),
          ),
    ),
    kind.may(c.user) && h('section', null, h('h2', null, t('Change it')), panel('Change', policyForm(kind, c, it))),
    kind.may(c.user) &&
      h(
        'section',
        { class: 'danger-zone' },
        h('h2', null, t('Delete the policy')),
        h('p', null, t('What it gave is taken back at once: limits, times to live, dead-letter exchanges.')),
        h(
          'button',
          { type: 'button', class: 'danger', onclick: () => remove(kind, it, queues.length + exchanges.length, c) },
          t('Delete …'),
        ),
      ),
  ],
});

export const policy = policyPage(policyKind);
export const operatorPolicy = policyPage(operatorPolicyKind);

/** @param {import('../parts/policykinds.js').PolicyKind} kind @param {any} it @param {number} count @param {import('../parts/page.js').Context} c */
async function remove(kind, it, count, c) {
  const address = path(kind.resource, it.vhost, it.name);
  const loss = await policyLoss(c, 'DELETE', address).catch(() => null); // what is wrong will be said below
  const yes = await ask({
    title: t('Delete the policy {name}?', { name: it.name }),
    text: [
      h(
        'p',
        null,
        n(count, '{n} queue or exchange loses its settings.', '{n} queues and exchanges lose their settings.'),
      ),
      loss,
    ],
    yes: t('Delete the policy'),
    name: it.name,
  });
  if (yes && (await attempt(() => call('DELETE', address), t('The policy {name} is deleted.', { name: it.name }))))
    c.go(`#/${kind.resource}`);
}
