// Shows the payload of a message.

import { h } from '../lib/dom.js';
import { bytes } from '../lib/format.js';
import { t } from '../lib/language.js';
import { bytesOf, hexDump, prettyJSON, textOf, unpack } from '../lib/payload.js';

/**
 * views are the forms in which a payload can be read, the best one first.
 * @param {any} message as the API sends it
 * @returns {Promise<[string, string][]>} names and texts
 */
export async function views(message) {
  const raw = bytesOf(message.payload, message.payload_encoding);
  const unpacked = await unpack(raw, message.properties?.content_encoding ?? '');
  const text = textOf(unpacked ?? raw);
  const json = text === null ? null : prettyJSON(text);
  /** @type {[string, string | null][]} */
  const all = [
    ['JSON', json],
    ['Text', text],
    ['Hex', hexDump((unpacked ?? raw).subarray(0, 64 * 1024))],
  ];
  return /** @type {[string, string][]} */ (all.filter(([, x]) => x !== null));
}

/**
 * @param {any} message
 * @param {[string, string][]} forms what views has made of it
 * @param {import('./page.js').Context} c
 */
export function payload(message, forms, c) {
  const chosen = forms.find(([name]) => name === c.state.form) ?? forms[0];
  return [
    h(
      'div',
      { class: 'buttons' },
      forms.map(([name]) =>
        h(
          'button',
          {
            type: 'button',
            class: 'small',
            'aria-pressed': String(name === chosen?.[0]),
            onclick: () => {
              c.state.form = name;
              c.redraw();
            },
          },
          t(name),
        ),
      ),
      h('span', { class: 'found' }, bytes(message.payload_bytes)),
    ),
    message.payload_bytes === 0
      ? h('p', { class: 'empty' }, t('The payload is empty.'))
      : h('pre', { class: 'payload', tabindex: '0' }, chosen?.[1] ?? ''),
  ];
}
