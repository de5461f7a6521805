// The page's languages. English text is its own key; another language has a file with what each text
// is there (zh.js).

import { number } from './format.js';
import { chinese } from './zh.js';

/** @type {Record<string, Record<string, string>>} */
const languages = { en: {}, zh: chinese };

let texts = languages.en ?? {};

/** use chooses the language of everything that is drawn from now on. @param {string} code */
export function use(code) {
  texts = languages[code] ?? {};
  document.documentElement.lang = code;
}

/**
 * t is a text in the chosen language. {name} stands for a value.
 * @param {string} text
 * @param {Record<string, string | number>} [values]
 */
export function t(text, values = {}) {
  return (texts[text] ?? text).replace(/\{(\w+)\}/g, (all, name) => String(values[name] ?? all));
}

/**
 * n is a text about a number of things, which is {n} in it.
 * @param {number} count
 * @param {string} one the text for one thing
 * @param {string} many the text for any other number
 */
export function n(count, one, many) {
  return t(count === 1 ? one : many, { n: number(count) });
}
