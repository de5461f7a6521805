// The bindings of a queue or an exchange, and the form for another one.

import { call, path } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { t } from '../lib/language.js';
import { parseArguments } from './arguments.js';
import { ask, attempt } from './dialog.js';
import { table } from './list.js';
import { argumentList, exchangeLink, queueLink } from './names.js';
import { allowed } from './page.js';

/** @typedef {import('./page.js').Context} Context */

/**
 * bindingTable lists bindings, each with a button that removes it. The queue's binding to the default
 * exchange cannot be removed.
 * @param {any[]} list
 * @param {Context} c
 * @param {string} empty
 */
export function bindingTable(list, c, empty) {
  if (!list.length) return h('p', { class: 'empty' }, t(empty));
  return table(
    [
      { id: 'source', title: 'From', cell: (b) => exchangeLink(b.vhost, b.source) },
      {
        id: 'destination',
        title: 'To',
        cell: (b) => (b.destination_type === 'queue' ? queueLink : exchangeLink)(b.vhost, b.destination),
      },
      { id: 'key', title: 'Routing key', cell: (b) => h('code', null, b.routing_key) },
      { id: 'arguments', title: 'Arguments', minor: true, cell: (b) => argumentList(b.arguments) },
      {
        id: 'remove',
        title: '',
        cell: (b) =>
          b.source !== '' &&
          allowed(c, 'write', b.vhost, b.destination) &&
          allowed(c, 'read', b.vhost, b.source) &&
          h(
            'button',
            {
              type: 'button',
              class: 'small',
              'aria-label': t('Unbind {name}', { name: b.routing_key }),
              onclick: () => unbind(b, c),
            },
            t('Unbind …'),
          ),
      },
    ],
    list,
    (b) => [b.source, b.destination_type, b.destination, b.properties_key].join('\n'),
    c,
  );
}

/** @param {any} b @param {Context} c */
async function unbind(b, c) {
  const yes = await ask({
    title: t('Unbind {destination} from {source}?', { destination: b.destination, source: b.source }),
    text: h(
      'p',
      null,
      t('Messages with the routing key {key} no longer get there from {source}.', {
        key: `"${b.routing_key}"`,
        source: b.source,
      }),
    ),
    yes: t('Unbind'),
  });
  if (!yes) return;
  const kind = b.destination_type === 'queue' ? 'q' : 'e';
  await attempt(
    () => call('DELETE', path('bindings', b.vhost, 'e', b.source, kind, b.destination, b.properties_key)),
    t('The binding is gone.'),
  );
  await c.reload();
}

/**
 * bindForm binds a queue to an exchange that is named, or the other way round.
 * @param {Context} c
 * @param {string} vhost
 * @param {{source: string} | {queue: string}} end what is fixed
 */
export function bindForm(c, vhost, end) {
  /** @param {SubmitEvent} e */
  const submit = async (e) => {
    e.preventDefault();
    const given = /** @type {Record<string, string>} */ (
      Object.fromEntries(new FormData(/** @type {HTMLFormElement} */ (e.target)))
    );
    const source = 'source' in end ? end.source : (given.other ?? '');
    const destination = 'queue' in end ? end.queue : (given.other ?? '');
    await attempt(
      () =>
        call('POST', path('bindings', vhost, 'e', source, given.kind ?? 'q', destination), {
          routing_key: given.key,
          arguments: parseArguments(given.arguments ?? ''),
        }),
      t('The binding is there.'),
    );
    await c.reload();
  };
  return h(
    'details',
    { class: 'panel' },
    h('summary', { class: 'button' }, t('New binding')),
    h(
      'form',
      { class: 'fields', onsubmit: submit },
      'source' in end &&
        h(
          'label',
          { class: 'field' },
          h('span', null, t('To')),
          h(
            'select',
            { name: 'kind' },
            h('option', { value: 'q' }, t('a queue')),
            h('option', { value: 'e' }, t('an exchange')),
          ),
        ),
      h(
        'label',
        { class: 'field' },
        h('span', null, 'source' in end ? t('Its name') : t('From the exchange')),
        h('input', { name: 'other', required: true, autocomplete: 'off', spellcheck: 'false' }),
      ),
      h(
        'label',
        { class: 'field' },
        h('span', null, t('Routing key')),
        h('input', { name: 'key', maxlength: 255, autocomplete: 'off', spellcheck: 'false' }),
      ),
      h(
        'label',
        { class: 'field wide' },
        h('span', null, t('Arguments, one per line')),
        h('textarea', { name: 'arguments', rows: 2, spellcheck: 'false', placeholder: 'x-match = all' }),
      ),
      h('div', { class: 'buttons wide' }, h('button', { class: 'main' }, t('Bind'))),
    ),
  );
}
