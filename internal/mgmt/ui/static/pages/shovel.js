import { call, Failure, get, path } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { number } from '../lib/format.js';
import { t } from '../lib/language.js';
import { ask, attempt } from '../parts/dialog.js';
import { panel } from '../parts/form.js';
import { argumentList, crumbs, facts, tiles } from '../parts/names.js';
import { setsPolicies } from '../parts/page.js';
import { placeOf, redact, shovelSettings, shovelsOf, shovelState, since } from '../parts/shovel.js';
import { shovelForm } from './shovels.js';

/** One shovel. @type {import('../parts/page.js').Page} */
export const shovel = {
  title: (c) => c.params.name ?? '',
  load: async (c) => {
    const { vhost = '', name = '' } = c.params;
    const [running, parameters] = await Promise.all([get(path('shovels', vhost)), shovelSettings(c, vhost)]);
    const it = shovelsOf(running, parameters).find((s) => s.name === name);
    if (!it) throw new Failure(404, 'not_found', '');
    return it;
  },
  view: (it, c) => [
    crumbs('shovels', 'Shovels', it.vhost, c),
    h('h1', null, it.name),
    it.reason && h('p', { class: 'banner bad' }, it.reason),
    it.state === 'running' &&
      tiles([
        ['Moved', number(it.forwarded)],
        ['On their way', number(it.pending)],
      ]),
    facts([
      ['State', shovelState(it)],
      ['Since', since(it, c)],
      ['From', placeOf(it.from)],
      ['To', placeOf(it.to)],
      ['Dropped, because no queue took them', it.dropped_unroutable > 0 && number(it.dropped_unroutable)],
      ['Dropped as duplicates', it.dropped_duplicates > 0 && number(it.dropped_duplicates)],
      ['Still to move', typeof it.remaining === 'number' && number(it.remaining)],
    ]),
    Object.keys(it.settings).length > 0 &&
      h('section', null, h('h2', null, t('Settings')), argumentList(withoutPasswords(it.settings))),
    setsPolicies(c.user) && [
      h(
        'section',
        null,
        h('h2', null, t('Change it')),
        panel('Change', shovelForm(c, it)),
        h('button', { type: 'button', onclick: () => restart(it, c) }, t('Connect again')),
      ),
      h(
        'section',
        { class: 'danger-zone' },
        h('h2', null, t('Delete the shovel')),
        h('p', null, t('It stops. Messages that it has not moved yet stay where they are.')),
        h('button', { type: 'button', class: 'danger', onclick: () => remove(it, c) }, t('Delete …')),
      ),
    ],
  ],
};

/** @param {Record<string, any>} settings */
function withoutPasswords(settings) {
  return Object.fromEntries(
    Object.entries(settings).map(([name, value]) => {
      if (!name.endsWith('-uri')) return [name, value];
      return [name, Array.isArray(value) ? value.map((x) => redact(String(x))) : redact(String(value))];
    }),
  );
}

/** @param {any} it @param {import('../parts/page.js').Context} c */
async function restart(it, c) {
  const address = path('shovels', 'vhost', it.vhost, it.name, 'restart');
  if (await attempt(() => call('DELETE', address), t('The shovel connects again.'))) await c.reload();
}

/** @param {any} it @param {import('../parts/page.js').Context} c */
async function remove(it, c) {
  const yes = await ask({
    title: t('Delete the shovel {name}?', { name: it.name }),
    text: h('p', null, t('It stops. Messages that it has not moved yet stay where they are.')),
    yes: t('Delete the shovel'),
    name: it.name,
  });
  if (
    yes &&
    (await attempt(
      () => call('DELETE', path('parameters', 'shovel', it.vhost, it.name)),
      t('The shovel {name} is deleted.', { name: it.name }),
    ))
  )
    c.go('#/shovels');
}
