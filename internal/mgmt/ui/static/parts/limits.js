// Limits on numbers of things, of virtual hosts and of users.

import { call, path } from '../lib/api.js';
import { form } from './form.js';

/**
 * @param {Record<string, number>} now
 * @param {[string, string][]} names of the limits, and what they count
 * @param {string[]} resource where they are in the API
 * @param {import('./page.js').Context} c
 */
export function limits(now, names, resource, c) {
  return form(
    names.map(([name, title]) => ({
      name,
      title,
      type: 'number',
      value: now[name] !== undefined && now[name] >= 0 ? now[name] : '',
      hint: '∞',
    })),
    'Save',
    async (given) => {
      for (const [name] of names) {
        if (given[name]) await call('PUT', path(...resource, name), { value: Number(given[name]) });
        else if (now[name] !== undefined) await call('DELETE', path(...resource, name));
      }
    },
    'The limits hold.',
    c,
  );
}
