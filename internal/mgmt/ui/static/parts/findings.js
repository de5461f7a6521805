// What the broker finds wrong with how it is used: the checks of "warren doctor".

import { get } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { number } from '../lib/format.js';
import { n, t } from '../lib/language.js';
import { exchangeLink, mark, queueLink } from './names.js';

/** The broker looks through all its queues for this, so it is asked only so often. */
const askMillis = 60_000;
/** So many findings of each kind are listed. */
const listed = 5;

/** What each login knows, and since when. @type {WeakMap<import('./page.js').User, {report: any, at: number}>} */
const known = new WeakMap();

/**
 * The latest report, or null if there is none yet. With many queues a new one takes a moment, so the page is
 * drawn again when it is there.
 * @param {import('./page.js').Context} c
 */
export function examined(c) {
  const last = known.get(c.user) ?? { report: null, at: -Infinity };
  if (Date.now() - last.at > askMillis) {
    known.set(c.user, { report: last.report, at: Date.now() });
    get('/api/doctor', { limit: listed }).then(
      (report) => {
        known.set(c.user, { report, at: Date.now() });
        c.redraw();
      },
      () => null, // the rest of the page says what is wrong, and is worth seeing without the report
    );
  }
  return last.report;
}

/** @param {any} report */
export function findings(report) {
  if (!report?.summary.length) return null;
  return h(
    'section',
    null,
    h('h2', null, t('What can go wrong here')),
    h(
      'ul',
      { class: 'findings' },
      report.summary.map((/** @type {any} */ g) => kind(g, report.findings)),
    ),
  );
}

/** Findings of one kind. @param {any} group @param {any[]} all */
function kind(group, all) {
  const own = all.filter((f) => f.check === group.check && f.severity === group.severity);
  return h(
    'li',
    { key: `${group.check} ${group.severity}` },
    h(
      'details',
      null,
      h(
        'summary',
        null,
        severity(group.severity),
        ' ',
        titleOf(group.check),
        ' ',
        h('span', { class: 'count' }, number(group.count)),
      ),
      own[0] && h('p', null, t('What can be lost:'), ' ', own[0].lost),
      own.map((f) =>
        h(
          'div',
          { class: 'finding' },
          objectLink(f),
          ': ',
          f.seen,
          h('p', null, t('What to do:'), ' ', h('code', null, f.mend)),
        ),
      ),
      group.count > own.length &&
        h(
          'p',
          null,
          n(group.count - own.length, '{n} more: warren doctor lists it.', '{n} more: warren doctor lists them.'),
        ),
    ),
  );
}

/** @param {string} s */
function severity(s) {
  return {
    loss: mark(t('loses messages'), t('Messages are being lost, or will be at the next failure.'), 'bad'),
    risk: mark(t('risk'), t('Messages are lost or get stuck if something else goes wrong.'), 'warn'),
    suspicion: mark(t('suspicion'), t('A sign of a mistake that the broker itself cannot see.')),
  }[s];
}

/** @param {any} f */
function objectLink(f) {
  const [kind, ...rest] = f.object.split(' ');
  const name = rest.join(' ');
  if (kind === 'queue') return queueLink(f.vhost, name);
  if (kind === 'exchange') return exchangeLink(f.vhost, name);
  return f.object;
}

/** A short title for each check. @param {string} check */
function titleOf(check) {
  return (
    {
      'auto-ack': t('Consumers acknowledge before they have worked'),
      'unlimited-prefetch': t('Consumers are sent the whole queue at once'),
      'unconfirmed-publisher': t('Publishers do not wait for confirms'),
      'unroutable-dropped': t('Messages were published to no queue'),
      'transient-messages': t('Transient messages in a durable queue'),
      'transient-queue': t('A queue does not survive a restart'),
      'transient-exchange': t('An exchange does not survive a restart'),
      'no-dead-letter-exchange': t('Queues without a dead-letter exchange'),
      'dead-letters-nowhere': t('A dead-letter exchange leads nowhere'),
      'at-least-once-without-reject-publish': t('Dead-lettering is not at-least-once, although it should be'),
      'unlimited-redelivery': t('A queue redelivers without end'),
      'delay-network-classic': t('Delayed messages are in classic queues'),
      'lost-messages': t('Messages whose queue was gone'),
      'no-consumer': t('Nobody consumes from these queues'),
      'dead-letters-waiting': t('Nobody has looked at these dead letters'),
    }[check] ?? check
  );
}
