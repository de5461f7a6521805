// The forms that declare a queue or an exchange.

import { link } from '../lib/address.js';
import { call, path } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { t } from '../lib/language.js';
import { attempt } from './dialog.js';
import { parseArguments } from './arguments.js';
import { allowed } from './page.js';

/** @typedef {import('./page.js').Context} Context */

/**
 * declareForm is a form behind a button, for something that is declared with a PUT.
 * @param {Context} c
 * @param {string} button
 * @param {string} resource queues or exchanges
 * @param {string[]} types
 * @param {string} hint which arguments there are
 */
function declareForm(c, button, resource, types, hint) {
  /** @param {SubmitEvent} e */
  const submit = async (e) => {
    e.preventDefault();
    const form = /** @type {HTMLFormElement} */ (e.target);
    const given = /** @type {Record<string, string>} */ (Object.fromEntries(new FormData(form)));
    const vhost = given.vhost ?? '/';
    const name = given.name ?? '';
    const done = await attempt(
      async () => {
        const args = parseArguments(given.arguments ?? '');
        const body =
          resource === 'queues'
            ? { durable: given.durable !== 'false', arguments: { 'x-queue-type': given.type, ...args } }
            : { type: given.type, durable: given.durable !== 'false', arguments: args };
        await call('PUT', path(resource, vhost, name), body);
      },
      t('{name} is there.', { name }),
    );
    if (done) c.go(link([resource, vhost, name]));
  };
  if (!allowed(c, 'configure')) return null;
  return h(
    'details',
    { class: 'panel' },
    h('summary', { class: 'button main' }, t(button)),
    h(
      'form',
      { class: 'fields', onsubmit: submit },
      h(
        'label',
        { class: 'field' },
        h('span', null, t('Name')),
        h('input', { name: 'name', required: true, maxlength: 255, autocomplete: 'off', spellcheck: 'false' }),
      ),
      h(
        'label',
        { class: 'field' },
        h('span', null, t('Virtual host')),
        h(
          'select',
          { name: 'vhost' },
          c.cluster.vhosts.filter((v) => allowed(c, 'configure', v)).map((v) => h('option', null, v)),
        ),
      ),
      h(
        'label',
        { class: 'field' },
        h('span', null, t('Type')),
        h(
          'select',
          { name: 'type' },
          types.map((x) => h('option', null, x)),
        ),
      ),
      h(
        'label',
        { class: 'field' },
        h('span', null, t('After a restart')),
        h(
          'select',
          { name: 'durable' },
          h('option', { value: 'true' }, t('it is still there (durable)')),
          h('option', { value: 'false' }, t('it is gone (transient)')),
        ),
      ),
      h(
        'label',
        { class: 'field wide' },
        h('span', null, t('Arguments, one per line')),
        h('textarea', { name: 'arguments', rows: 3, spellcheck: 'false', placeholder: hint }),
      ),
      h('div', { class: 'buttons wide' }, h('button', { class: 'main' }, t('Declare'))),
    ),
  );
}

/** @param {Context} c */
export function newQueue(c) {
  return declareForm(
    c,
    'New queue',
    'queues',
    ['classic', 'quorum'],
    'x-max-length = 1000\nx-dead-letter-exchange = dead',
  );
}

/** @param {Context} c */
export function newExchange(c) {
  const types = (c.cluster.overview?.exchange_types ?? []).map((/** @type {any} */ x) => x.name);
  return declareForm(c, 'New exchange', 'exchanges', types, 'alternate-exchange = unroutable');
}
