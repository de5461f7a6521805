// The form that publishes one message.

import { call, path } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { t } from '../lib/language.js';
import { parseArguments } from './arguments.js';
import { attempt, notice } from './dialog.js';

/**
 * publishForm publishes to an exchange. With a key the message goes where that leads, else one is asked for.
 * @param {import('./page.js').Context} c
 * @param {string} vhost
 * @param {string} exchange
 * @param {string} [key]
 */
export function publishForm(c, vhost, exchange, key) {
  /** @param {SubmitEvent} e */
  const submit = async (e) => {
    e.preventDefault();
    const given = /** @type {Record<string, string>} */ (
      Object.fromEntries(new FormData(/** @type {HTMLFormElement} */ (e.target)))
    );
    await attempt(async () => {
      const headers = parseArguments(given.headers ?? '');
      const { routed } = await call('POST', path('exchanges', vhost, exchange || 'amq.default', 'publish'), {
        routing_key: key ?? given.key,
        payload: given.payload,
        payload_encoding: 'string',
        properties: {
          delivery_mode: Number(given.mode),
          headers,
          ...(given.type && { content_type: given.type }),
        },
      });
      if (routed) notice(t('The message is published.'));
      else notice(t('No queue took the message: nothing is bound for this routing key.'), true);
    });
    await c.reload();
  };
  return h(
    'form',
    { class: 'fields', onsubmit: submit },
    key === undefined &&
      h(
        'label',
        { class: 'field' },
        h('span', null, t('Routing key')),
        h('input', { name: 'key', maxlength: 255, autocomplete: 'off', spellcheck: 'false' }),
      ),
    h(
      'label',
      { class: 'field' },
      h('span', null, t('Content type')),
      h('input', { name: 'type', placeholder: 'application/json', maxlength: 255, spellcheck: 'false' }),
    ),
    h(
      'label',
      { class: 'field' },
      h('span', null, t('After a restart')),
      h(
        'select',
        { name: 'mode' },
        h('option', { value: '2' }, t('it is still there (persistent)')),
        h('option', { value: '1' }, t('it may be gone (transient)')),
      ),
    ),
    h(
      'label',
      { class: 'field wide' },
      h('span', null, t('Headers, one per line')),
      h('textarea', { name: 'headers', rows: 2, spellcheck: 'false', placeholder: 'name = value' }),
    ),
    h(
      'label',
      { class: 'field wide' },
      h('span', null, t('Payload')),
      h('textarea', { name: 'payload', rows: 4, spellcheck: 'false' }),
    ),
    h('div', { class: 'buttons wide' }, h('button', { class: 'main' }, t('Publish'))),
  );
}
