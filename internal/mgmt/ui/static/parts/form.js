// Forms: fields with names, and what happens with what was typed.

import { h, restore } from '../lib/dom.js';
import { t } from '../lib/language.js';
import { attempt } from './dialog.js';

/**
 * @typedef {object} Field
 * @property {string} name
 * @property {string} title
 * @property {string} [type] of the input; "lines" for several lines
 * @property {[string, string][]} [options] values and names to choose from
 * @property {string | number} [value]
 * @property {string} [hint] an example
 * @property {boolean} [required]
 */

/**
 * form shows fields and a button. submit gets their values; if it fails, what was typed stays.
 * @param {Field[]} fields
 * @param {string} button
 * @param {(given: Record<string, string>) => Promise<any>} submit
 * @param {string} done said when it worked
 * @param {import('./page.js').Context} c
 */
export function form(fields, button, submit, done, c) {
  return h(
    'form',
    {
      class: 'fields',
      onsubmit: async (/** @type {SubmitEvent} */ e) => {
        e.preventDefault();
        const target = /** @type {HTMLFormElement} */ (e.target);
        const given = /** @type {Record<string, string>} */ (Object.fromEntries(new FormData(target)));
        if (!(await attempt(() => submit(given), done))) return;
        restore(target);
        await c.reload();
      },
    },
    fields.map(field),
    h('div', { class: 'buttons wide' }, h('button', { class: 'main' }, t(button))),
  );
}

/** @param {Field} f */
function field(f) {
  const props = {
    name: f.name,
    required: f.required,
    value: f.value ?? '',
    placeholder: f.hint,
    autocomplete: f.type === 'password' ? 'new-password' : 'off',
    spellcheck: 'false',
  };
  return h(
    'label',
    { class: f.type === 'lines' ? 'field wide' : 'field' },
    h('span', null, t(f.title)),
    f.options
      ? h(
          'select',
          { name: f.name, value: f.value ?? f.options[0]?.[0] },
          f.options.map(([value, name]) => h('option', { value }, t(name))),
        )
      : f.type === 'lines'
        ? h('textarea', { ...props, rows: 3 })
        : h('input', { ...props, type: f.type ?? 'text' }),
  );
}

/** What is behind a button until somebody wants it. @param {string} button @param {import('../lib/dom.js').View} content @param {boolean} [main] */
export function panel(button, content, main = false) {
  return h('details', { class: 'panel' }, h('summary', { class: main ? 'button main' : 'button' }, t(button)), content);
}
