// What a queue's page says of its messages.

import { link } from '../lib/address.js';
import { call, path } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { n, t } from '../lib/language.js';
import { ask, attempt } from './dialog.js';
import { mark } from './names.js';
import { allowed } from './page.js';

/** Where a message stands. @param {any} it */
export function stateMark(it) {
  return {
    ready: mark(t('ready')),
    unacked: mark(t('with a consumer'), t('A consumer has it and has not acknowledged it yet.'), 'warn'),
    delayed: mark(t('delayed'), t('It came back from a consumer and waits before it is delivered again.'), 'warn'),
    dead: mark(t('dying'), t('It waits until all queues for dead letters take it.'), 'bad'),
  }[/** @type {string} */ (it.state)];
}

/** @param {any} it the queue @param {import('./page.js').Context} c */
export function messages(it, c) {
  if (it.messages === 0) return h('p', { class: 'empty' }, t('The queue is empty.'));
  return h(
    'div',
    { class: 'buttons' },
    h('a', { class: 'button main', href: link(['queues', it.vhost, it.name, 'messages']) }, t('Look at the messages')),
    it.messages_ready > 0 &&
      allowed(c, 'read', it.vhost, it.name) &&
      h('button', { type: 'button', class: 'danger', onclick: () => purge(it, c) }, t('Purge …')),
  );
}

/** @param {any} it @param {import('./page.js').Context} c */
async function purge(it, c) {
  const yes = await ask({
    title: t('Purge the queue {name}?', { name: it.name }),
    text: h(
      'p',
      null,
      n(it.messages_ready, '{n} ready message is lost.', '{n} ready messages are lost.'),
      ' ',
      t('The queue stays.'),
    ),
    yes: n(it.messages_ready, 'Purge {n} message', 'Purge {n} messages'),
    name: it.name,
  });
  if (yes)
    await attempt(
      () => call('DELETE', path('queues', it.vhost, it.name, 'contents')),
      t('The queue {name} is purged.', { name: it.name }),
    );
  await c.reload();
}
