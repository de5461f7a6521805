// What pages share that show policies.

import { link } from '../lib/address.js';
import { h } from '../lib/dom.js';
import { t } from '../lib/language.js';
import { table } from './list.js';
import { argumentList, mark } from './names.js';
import { why } from './policyfit.js';

/** @param {any} policy @param {any} thing @param {boolean} isQueue */
function reason(policy, thing, isQueue) {
  switch (why(policy, thing, isQueue)) {
    case 'applies':
      return mark(t('applies'), '', 'good');
    case 'kind':
      return t('no: it is for {what}', { what: policy['apply-to'] });
    case 'name':
      return t('no: the pattern does not match the name');
    case 'priority':
      return t('no: {name} applies, and only the policy with the highest priority does', { name: thing.policy });
    case 'type':
      return t('no: something in it does not exist for this type');
    default:
      return t('no');
  }
}

/**
 * The policies of one kind of a virtual host, and which of them applies to a queue.
 * @param {import('./policykinds.js').PolicyKind} kind
 * @param {any[]} policies
 * @param {any} queue
 * @param {import('./page.js').Context} c
 */
export function policiesOf(kind, policies, queue, c) {
  if (!policies.length) return h('p', { class: 'empty' }, t('This virtual host has no policies.'));
  const thing = { ...queue, policy: queue[kind.member] };
  return table(
    [
      { id: 'name', title: 'Policy', cell: (p) => h('a', { href: link([kind.resource, p.vhost, p.name]) }, p.name) },
      { id: 'applies', title: 'Does it apply?', cell: (p) => reason(p, thing, true) },
      { id: 'definition', title: 'Definition', minor: true, cell: (p) => argumentList(p.definition) },
      { id: 'priority', title: 'Priority', number: true, minor: true, cell: (p) => p.priority },
    ],
    [...policies].sort((a, b) => b.priority - a.priority),
    (p) => p.name,
    c,
  );
}
