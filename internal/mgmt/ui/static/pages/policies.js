import { link } from '../lib/address.js';
import { call, path } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { t } from '../lib/language.js';
import { parseArguments, writeArguments } from '../parts/arguments.js';
import { ask } from '../parts/dialog.js';
import { form, panel } from '../parts/form.js';
import { listPage } from '../parts/list.js';
import { argumentList } from '../parts/names.js';
import { kindTabs, operatorPolicyKind, policyKind } from '../parts/policykinds.js';
import { policyLoss } from '../parts/policyloss.js';

/**
 * The form for a new policy, or a change of one.
 * @param {import('../parts/policykinds.js').PolicyKind} kind
 * @param {import('../parts/page.js').Context} c
 * @param {any} [policy]
 */
export function policyForm(kind, c, policy) {
  const own = !policy;
  return form(
    [
      ...(own
        ? [
            { name: 'name', title: 'Name', required: true },
            {
              name: 'vhost',
              title: 'Virtual host',
              options: c.cluster.vhosts.map((v) => /** @type {[string, string]} */ ([v, v])),
            },
          ]
        : []),
      { name: 'pattern', title: 'For names that match', required: true, hint: '^orders\\.', value: policy?.pattern },
      { name: 'apply-to', title: 'Of', options: kind.applyTo, value: policy?.['apply-to'] },
      { name: 'priority', title: 'Priority', type: 'number', value: policy?.priority ?? 0 },
      {
        name: 'definition',
        title: 'Definition, one setting per line',
        type: 'lines',
        required: true,
        hint: kind === policyKind ? 'max-length = 100000\ndead-letter-exchange = dead' : 'max-length = 1000000',
        value: policy ? writeArguments(policy.definition) : undefined,
      },
    ],
    'Save',
    async ({ name = '', vhost = '', definition = '', priority = '0', ...rest }) => {
      const address = path(kind.resource, policy?.vhost ?? vhost, policy?.name ?? name);
      const body = { ...rest, priority: Number(priority), definition: parseArguments(definition) };
      const text = await policyLoss(c, 'PUT', address, body);
      if (text && !(await ask({ title: t('This takes effect at once'), text, yes: t('Save') }))) return false;
      return call('PUT', address, body);
    },
    t('The policy holds, for what exists and for what comes.'),
    c,
  );
}

/** @param {import('../parts/policykinds.js').PolicyKind} kind @param {string} empty */
function policyList(kind, empty) {
  return listPage({
    title: kind.title,
    resource: kind.resource,
    perVhost: true,
    searched: ['name', 'pattern'],
    key: (p) => `${p.vhost}\n${p.name}`,
    empty,
    above: (c) => [kindTabs(kind), kind.may(c.user) && panel('New policy', policyForm(kind, c), true)],
    columns: [
      { id: 'name', title: 'Name', cell: (p) => h('a', { href: link([kind.resource, p.vhost, p.name]) }, p.name) },
      { id: 'vhost', title: 'Virtual host', minor: true, cell: (p) => p.vhost },
      { id: 'pattern', title: 'For names that match', cell: (p) => h('code', null, p.pattern) },
      { id: 'apply-to', title: 'Of', minor: true, cell: (p) => p['apply-to'] },
      { id: 'definition', title: 'Definition', minor: true, cell: (p) => argumentList(p.definition) },
      { id: 'priority', title: 'Priority', number: true, cell: (p) => p.priority },
    ],
  });
}

export const policies = policyList(
  policyKind,
  'There are no policies. A policy gives settings to all queues and exchanges whose names match, also to those that exist.',
);

export const operatorPolicies = policyList(
  operatorPolicyKind,
  'There are no operator policies. An operator policy limits queues, whatever their arguments and other policies say: the stricter value holds.',
);
