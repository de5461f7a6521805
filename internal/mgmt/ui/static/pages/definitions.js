import { call, path, root, Verbatim } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { number } from '../lib/format.js';
import { t } from '../lib/language.js';
import { ask, attempt } from '../parts/dialog.js';
import { facts } from '../parts/names.js';

/** Definitions down to a file, and up from one. @type {import('../parts/page.js').Page} */
export const definitions = {
  title: () => t('Definitions'),
  still: true,
  load: async () => ({}),
  view: (_, c) => [
    h('h1', null, t('Definitions')),
    h(
      'p',
      null,
      t(
        'Virtual hosts, users, permissions, policies, exchanges, queues and bindings, without messages, as a file. Files of RabbitMQ work here, and ours there.',
      ),
    ),
    h(
      'section',
      null,
      h('h2', null, t('Download')),
      h(
        'ul',
        { class: 'plain downloads' },
        h(
          'li',
          null,
          h(
            'a',
            { class: 'button main', href: `${root}/api/definitions`, download: 'definitions.json' },
            t('Everything'),
          ),
        ),
        c.cluster.vhosts.map((v) =>
          h(
            'li',
            null,
            h(
              'a',
              {
                class: 'button',
                href: root + path('definitions', v),
                download: `definitions-${v === '/' ? 'default' : v}.json`,
              },
              t('Only {vhost}', { vhost: v }),
            ),
          ),
        ),
      ),
    ),
    h(
      'section',
      null,
      h('h2', null, t('Upload')),
      h(
        'p',
        null,
        c.user.remote
          ? noPreview()
          : t('What is in the file is added; nothing is deleted. You see what would change before it does.'),
      ),
      h(
        'form',
        { class: 'fields', onsubmit: (/** @type {SubmitEvent} */ e) => upload(e, Boolean(c.user.remote)) },
        h(
          'label',
          { class: 'field wide' },
          h('span', null, t('File')),
          h('input', { type: 'file', name: 'file', accept: '.json,application/json', required: true }),
        ),
        h(
          'div',
          { class: 'buttons wide' },
          h('button', { class: 'main' }, c.user.remote ? t('Import …') : t('Check …')),
        ),
      ),
    ),
  ],
};

/** What can become of the objects of a file, as the API calls it. @type {[string, string][]} */
const outcomes = [
  ['made', 'New'],
  ['changed', 'Changed'],
  ['same', 'There already'],
  ['different', 'Different, stays as it is'],
  ['kept', 'Not possible here, kept for downloads'],
  ['ignored', 'Ignored'],
];

/** At most so many objects are listed one by one. */
const listed = 200;

/**
 * upload has the broker say first what the file would change. A RabbitMQ is not asked, because it would import the file.
 * @param {SubmitEvent} e
 * @param {boolean} remote
 */
async function upload(e, remote) {
  e.preventDefault();
  const form = /** @type {HTMLFormElement} */ (e.target);
  const file = /** @type {File} */ (new FormData(form).get('file'));
  /** @type {any} */
  let parsed, report;
  const checked = await attempt(async () => {
    try {
      parsed = new Verbatim(await file.text());
    } catch {
      throw new Error(t('{file} is not JSON.', { file: file.name }));
    }
    if (!remote) report = await call('POST', '/api/definitions?dry-run=true&report=true', parsed);
  });
  if (!checked) return;
  const agreed = await ask({
    title: t('Import {file}?', { file: file.name }),
    text: remote ? h('p', null, noPreview()) : effects(report),
    yes: t('Import'),
  });
  if (!agreed) return;
  const done = await attempt(
    () => call('POST', '/api/definitions', parsed),
    t('{file} has been imported.', { file: file.name }),
  );
  if (done) form.reset();
}

function noPreview() {
  return t(
    'RabbitMQ cannot say beforehand what a file would change. Its policies apply at once, and may drop messages.',
  );
}

/** What an import would do. @param {any} report */
function effects(report) {
  const { totals, remarks } = report;
  const counted = outcomes.filter(([outcome]) => totals[outcome]);
  if (!counted.length) return h('p', null, t('There is nothing in the file.'));
  return [
    facts(counted.map(([outcome, title]) => [title, number(totals[outcome])])),
    remarks.length > 0 &&
      h(
        'ul',
        { class: 'remarks', tabindex: '0', 'aria-label': t('Not as in the file') },
        remarks
          .slice(0, listed)
          .map((/** @type {any} */ r) =>
            h('li', null, `${r.kind} `, h('b', null, r.name), r.vhost ? ` (${r.vhost})` : '', `: ${r.reason}`),
          ),
        remarks.length > listed && h('li', null, t('and {n} more', { n: number(remarks.length - listed) })),
      ),
  ];
}
