// The two kinds of policies: those that policymakers set, and an operator's, which only limit.

import { h } from '../lib/dom.js';
import { t } from '../lib/language.js';
import { administers, setsPolicies } from './page.js';

/**
 * @typedef {object} PolicyKind
 * @property {'policies' | 'operator-policies'} resource the first segment of its addresses, on the page and in the API
 * @property {'policy' | 'operator_policy'} member of queues and exchanges: the name of the one that applies
 * @property {string} title
 * @property {(user: import('./page.js').User) => boolean} may who may change them
 * @property {[string, string][]} applyTo what they can apply to, with its name
 */

/** @type {[string, string][]} */
const queues = [
  ['queues', 'queues'],
  ['classic_queues', 'classic queues'],
  ['quorum_queues', 'quorum queues'],
  ['streams', 'streams'],
];

/** @type {PolicyKind} */
export const policyKind = {
  resource: 'policies',
  member: 'policy',
  title: 'Policies',
  may: setsPolicies,
  applyTo: [...queues, ['exchanges', 'exchanges'], ['all', 'queues and exchanges']],
};

/** @type {PolicyKind} */
export const operatorPolicyKind = {
  resource: 'operator-policies',
  member: 'operator_policy',
  title: 'Operator policies',
  may: administers,
  applyTo: queues,
};

/** Leads from one kind to the other. @param {PolicyKind} shown */
export function kindTabs(shown) {
  return h(
    'nav',
    { class: 'tabs', 'aria-label': t('Kinds of policies') },
    [policyKind, operatorPolicyKind].map((kind) =>
      h('a', { href: `#/${kind.resource}`, 'aria-current': kind === shown ? 'page' : null }, t(kind.title)),
    ),
  );
}
