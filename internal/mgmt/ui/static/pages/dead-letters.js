import { link } from '../lib/address.js';
import { get } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { number } from '../lib/format.js';
import { t } from '../lib/language.js';
import { table } from '../parts/list.js';
import { queueLink, when } from '../parts/names.js';

/** The queues that hold dead letters. @type {import('../parts/page.js').Page} */
export const deadLetters = {
  title: () => t('Dead letters'),
  load: () => get('/api/dead-letters'),
  view: (queues, c) => [
    h('h1', null, t('Dead letters')),
    h(
      'p',
      { class: 'hint' },
      t(
        'A dead letter is a message that nobody could handle: its consumer rejected it, it waited for too long, or its queue was full. Here you find out why, repair them, and send them back.',
      ),
    ),
    queues.length
      ? table(
          [
            {
              id: 'name',
              title: 'Queue',
              cell: (q) => h('a', { href: link(['dead-letters', q.vhost, q.name]) }, q.name),
            },
            { id: 'vhost', title: 'Virtual host', minor: true, cell: (q) => q.vhost },
            { id: 'messages', title: 'Messages', number: true, cell: (q) => number(q.messages) },
            {
              id: 'origin',
              title: 'Died in',
              cell: (q) => (q.origins ?? [q.origin]).map((/** @type {string} */ o) => [queueLink(q.vhost, o), ' ']),
            },
            { id: 'oldest', title: 'Died', minor: true, cell: (q) => when(q.oldest) },
          ],
          queues,
          (q) => `${q.vhost}\n${q.name}`,
          c,
        )
      : h('p', { class: 'empty' }, t('No queue holds dead letters.')),
  ],
};
