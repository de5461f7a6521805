// Questions that have to be answered before something is destroyed, and short notices.

import { draw, h } from '../lib/dom.js';
import { t } from '../lib/language.js';

/**
 * ask shows a question and resolves to whether it was answered with yes.
 * @param {object} question
 * @param {string} question.title what happens, and to what
 * @param {import('../lib/dom.js').View} question.text what is lost
 * @param {string} question.yes the button that does it, as a verb
 * @param {string} [question.name] has to be typed first
 * @returns {Promise<boolean>}
 */
export function ask(question) {
  const dialog = document.createElement('dialog');
  dialog.setAttribute('aria-labelledby', 'question');
  document.body.append(dialog);
  const { promise, resolve } = Promise.withResolvers();
  let typed = '';
  const view = () => {
    const ready = question.name === undefined || typed === question.name;
    draw(
      dialog,
      h(
        'form',
        {
          method: 'dialog',
          onsubmit: (/** @type {SubmitEvent} */ e) => {
            if (!ready) e.preventDefault();
            else dialog.returnValue = 'yes';
          },
        },
        h('h2', { id: 'question' }, question.title),
        h('div', null, question.text),
        question.name !== undefined &&
          h(
            'label',
            { class: 'field' },
            h('span', null, t('Type {name} to confirm', { name: question.name })),
            h('input', {
              autocomplete: 'off',
              spellcheck: 'false',
              autofocus: true,
              oninput: (/** @type {any} */ e) => {
                typed = e.target.value;
                view();
              },
            }),
          ),
        h(
          'div',
          { class: 'buttons end' },
          h('button', { type: 'button', onclick: () => dialog.close('') }, t('Cancel')),
          h('button', { class: 'danger', disabled: !ready }, question.yes),
        ),
      ),
    );
  };
  view();
  dialog.onclose = () => {
    resolve(dialog.returnValue === 'yes');
    dialog.remove();
  };
  dialog.showModal();
  return promise;
}

/**
 * modal shows something in front of the page until it is closed.
 * @param {(close: () => void, redraw: () => void) => import('../lib/dom.js').View} view it needs an element with the id "question" as its title
 * @param {() => void} [closed]
 */
export function modal(view, closed) {
  const dialog = document.createElement('dialog');
  dialog.setAttribute('aria-labelledby', 'question');
  document.body.append(dialog);
  const close = () => dialog.close();
  const redraw = () => draw(dialog, view(close, redraw));
  dialog.onclose = () => {
    dialog.remove();
    closed?.();
  };
  redraw();
  dialog.showModal();
  return redraw;
}

/** So many notices are shown at most, because they cover the page on a phone. */
const mostNotices = 3;

/**
 * notice says for some seconds what has happened.
 * @param {string} text
 * @param {boolean} [failed]
 */
export function notice(text, failed = false) {
  const list = /** @type {HTMLElement} */ (document.getElementById('notices'));
  const e = document.createElement('p');
  e.className = failed ? 'notice failed' : 'notice';
  e.textContent = text;
  list.append(e);
  if (list.children.length > mostNotices) list.firstElementChild?.remove();
  setTimeout(() => e.remove(), failed ? 12_000 : 5000);
}

/**
 * attempt does something that may fail, and says how it went. If the action results in false, somebody has changed
 * their mind, and nothing is said.
 * @param {() => Promise<any>} action
 * @param {string} [done] said if it worked
 * @returns {Promise<boolean>} whether it worked
 */
export async function attempt(action, done) {
  try {
    if ((await action()) === false) return false;
  } catch (e) {
    notice(e instanceof Error ? e.message : String(e), true);
    return false;
  }
  if (done) notice(done);
  return true;
}
