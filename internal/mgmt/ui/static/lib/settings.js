// What this browser remembers: language, theme, how often pages are refreshed, columns of lists.

/** @param {string} name @param {string} otherwise */
export function setting(name, otherwise) {
  try {
    return localStorage.getItem(`warren.${name}`) ?? otherwise;
  } catch {
    return otherwise; // the browser keeps nothing for this page
  }
}

/** @param {string} name @param {string} value */
export function remember(name, value) {
  try {
    localStorage.setItem(`warren.${name}`, value);
  } catch {
    // It lasts until the page is closed, then.
  }
}
