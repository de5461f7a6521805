// The login form. The broker answers with a cookie, so the page keeps no password.

import { call, root } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { t } from '../lib/language.js';

/**
 * @param {(user: import('./page.js').User) => void} signedIn
 * @param {string} provider where one logs in with an account elsewhere, '' if that is not possible
 * @param {string} refusal why that has just failed, as the broker says it
 */
export function loginForm(signedIn, provider, refusal) {
  /** @param {SubmitEvent} e */
  const submit = async (e) => {
    e.preventDefault();
    const form = /** @type {HTMLFormElement} */ (e.target);
    const failure = /** @type {HTMLElement} */ (form.querySelector('.failure'));
    const button = /** @type {HTMLButtonElement} */ (form.querySelector('button'));
    const given = Object.fromEntries(new FormData(form));
    failure.textContent = '';
    button.disabled = true;
    try {
      signedIn(await call('POST', '/api/session', given));
    } catch (error) {
      failure.textContent = explain(error);
      /** @type {HTMLInputElement} */ (form.elements.namedItem('password')).select();
    } finally {
      button.disabled = false;
    }
  };
  return h(
    'main',
    { class: 'login' },
    h(
      'form',
      { onsubmit: submit },
      h('h1', null, h('img', { src: `${root}/ui/icon.svg`, alt: '', width: 36, height: 36 }), 'WarrenMQ'),
      refusal && h('p', { class: 'banner bad', role: 'alert' }, refused(refusal)),
      h(
        'label',
        { class: 'field' },
        h('span', null, t('User')),
        h('input', {
          name: 'username',
          autocomplete: 'username',
          autocapitalize: 'none',
          spellcheck: 'false',
          required: true,
          autofocus: true,
        }),
      ),
      h(
        'label',
        { class: 'field' },
        h('span', null, t('Password')),
        h('input', { name: 'password', type: 'password', autocomplete: 'current-password', required: true }),
      ),
      h('p', { class: 'failure', role: 'alert', foreign: true }),
      h('button', { class: 'main' }, t('Log in')),
      provider &&
        h(
          'a',
          {
            href: `${root}${provider}?secure=${location.protocol === 'https:'}`,
            onclick: () => sessionStorage.setItem(returnTo, location.hash),
          },
          t('Log in with single sign-on'),
        ),
      h(
        'p',
        { class: 'hint' },
        t('A new broker has the user guest with the password guest, who can log in from the same machine only.'),
      ),
    ),
  );
}

/** Where the address is kept while the browser is at the provider. */
const returnTo = 'warren.return';

/** Restores the address that somebody had opened before logging in elsewhere. Returns why that failed, or ''. */
export function backFromProvider() {
  const refusal = new URLSearchParams(location.search).get('login') ?? '';
  const before = sessionStorage.getItem(returnTo) ?? '';
  sessionStorage.removeItem(returnTo);
  if (refusal || before) history.replaceState(null, '', location.pathname + (location.hash || before));
  return refusal;
}

/** @param {string} why */
function refused(why) {
  return (
    {
      'not-begun': t('The login took too long, or began in another browser. Please log in again.'),
      refused: t('The login provider has refused the login.'),
      'no-answer': t("The login provider does not answer as it should. The broker's log says more."),
      'bad-token': t("The broker does not accept the login provider's token. The broker's log says why."),
      'no-tag': t('This account may not use the management page: its token has no scope for a tag such as management.'),
    }[why] ?? t('The login has failed.')
  );
}

/** @param {any} error */
function explain(error) {
  if (error.status === 401 && error.code !== 'not_authorised') return t('The name or the password is wrong.');
  if (error.status === 401) return t('This user may not use the management page: it has none of the tags for that.');
  return error.message;
}
