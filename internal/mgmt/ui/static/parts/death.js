// Why a message died.

import { h } from '../lib/dom.js';
import { moment } from '../lib/format.js';
import { t } from '../lib/language.js';
import { queueLink, when } from './names.js';

/** Reasons of the broker and of the Go package reliable, in words. @param {string} reason */
export function reasonText(reason) {
  return (
    {
      rejected: t('rejected by a consumer'),
      expired: t('waited for too long'),
      maxlen: t('the queue was full'),
      delivery_limit: t('came back too often'),
      permanent: t('failed for good'),
      attempts: t('failed in all attempts'),
      unreadable: t('cannot be read by its consumer'),
      '': t('in a queue for dead letters'),
      'no-queue': t('its queue was missing'),
    }[reason] ?? reason
  );
}

/** What has happened to a dead letter, oldest first. @param {string} vhost @param {any} death */
export function story(vhost, death) {
  return [
    h(
      'p',
      null,
      t('It died in the queue'),
      ' ',
      queueLink(vhost, death.queue),
      ': ',
      h('b', null, reasonText(death.reason)),
      death.at && `, ${moment(death.at)}`,
      '.',
    ),
    death.error && h('pre', { class: 'payload error', tabindex: '0' }, death.error),
    death.history.length > 0 &&
      h(
        'ol',
        { class: 'story' },
        death.history.map((/** @type {any} */ a) =>
          h(
            'li',
            null,
            when(a.at),
            ' ',
            h('code', null, a.queue),
            ' ',
            reasonText(a.text),
            a.number > 1 && ` (${t('attempt or time {n}', { n: a.number })})`,
          ),
        ),
      ),
  ];
}
