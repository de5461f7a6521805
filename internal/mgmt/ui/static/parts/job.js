// Jobs: how one is begun, and how it is watched.

import { call, get, path } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { duration, number } from '../lib/format.js';
import { n, t } from '../lib/language.js';
import { modal } from './dialog.js';
import { mark, queueLink, when } from './names.js';

/**
 * @typedef {'redrive' | 'undo' | 'move' | 'copy' | 'delete'} Action
 * An undo names the job whose redrive it takes back, and a resume the job whose rest it does. The broker answers that
 * one with the action of the old job.
 * @typedef {{vhost: string, queue: string, action: Action | 'resume', filter?: Record<string, any>, edit?: any, job?: string}} Order
 */

const pollMillis = 300;

/** @param {Action | 'resume'} action @param {string} queue */
function titleOf(action, queue) {
  return {
    redrive: t('Redrive dead letters of {queue}', { queue }),
    undo: t('Take redriven messages back from {queue}', { queue }),
    resume: t('Resume the job for {queue}', { queue }),
    move: t('Move messages of {queue}', { queue }),
    copy: t('Copy messages of {queue}', { queue }),
    delete: t('Delete messages of {queue}', { queue }),
  }[action];
}

/** Starts a job and waits until it has ended. @param {Order} order @param {any} more @param {(job: any) => void} [seen] */
async function run(order, more, seen) {
  const { vhost, queue, ...body } = order;
  let job = await call('POST', path('queues', vhost, queue, 'jobs'), { ...body, ...more });
  while (!job.ended) {
    seen?.(job);
    await new Promise((done) => setTimeout(done, pollMillis));
    job = await get(path('jobs', job.id));
  }
  return job;
}

/**
 * startJob counts what an order is for, asks for what is missing, begins with it when that is confirmed,
 * and shows how far it is. The job goes on when the dialog is closed. If it ends after that, the window gets the event
 * "jobended", because the page shows messages as they were.
 * @param {Order} order
 * @param {(job: any) => void} ended called when the dialog is closed, with the job if one was begun
 */
export function startJob(order, ended) {
  /** @type {{count: any, job: any, failure: string, target: string, rate: string}} */
  const s = { count: null, job: null, failure: '', target: '', rate: '' };
  let closed = false;
  const needsTarget = order.action === 'move' || order.action === 'copy';
  const redraw = modal(
    (close, again) => {
      const matched = s.count?.matched ?? 0;
      /** @type {Action} */
      const action = s.count?.action;
      return h(
        'form',
        {
          onsubmit: (/** @type {Event} */ e) => {
            e.preventDefault();
            begin(again);
          },
        },
        h('h2', { id: 'question' }, titleOf(order.action, order.queue)),
        s.failure && h('p', { class: 'banner bad', role: 'alert' }, s.failure),
        s.job
          ? watched(s.job)
          : s.count
            ? [
                h('p', null, h('b', null, n(matched, '{n} message', '{n} messages')), ' ', explain(action)),
                problems(s.count),
                s.count.changes && [
                  h('p', null, matched > 1 ? t('What changes in the first of them:') : t('What changes:')),
                  h('pre', { class: 'payload', tabindex: '0' }, s.count.changes),
                ],
                action !== 'delete' &&
                  action !== 'undo' &&
                  order.action !== 'resume' &&
                  h(
                    'label',
                    { class: 'field' },
                    h(
                      'span',
                      null,
                      needsTarget ? t('To the queue') : t('To another queue than where they died (optional)'),
                    ),
                    h('input', {
                      required: needsTarget,
                      autocomplete: 'off',
                      spellcheck: 'false',
                      value: s.target,
                      oninput: (/** @type {any} */ e) => {
                        s.target = e.target.value;
                      },
                    }),
                  ),
                action !== 'delete' &&
                  h(
                    'label',
                    { class: 'field' },
                    h('span', null, t('Messages a second at most (optional)')),
                    h('input', {
                      type: 'number',
                      min: 1,
                      max: 1_000_000,
                      value: s.rate,
                      oninput: (/** @type {any} */ e) => {
                        s.rate = e.target.value;
                      },
                    }),
                  ),
              ]
            : !s.failure && h('p', { role: 'status' }, t('Counting …')),
        h(
          'div',
          { class: 'buttons end' },
          h('button', { type: 'button', onclick: close }, s.job || s.failure ? t('Close') : t('Cancel')),
          s.job &&
            !s.job.ended &&
            h(
              'button',
              { type: 'button', class: 'danger', onclick: () => call('DELETE', path('jobs', s.job.id)) },
              t('Stop the job'),
            ),
          !s.job &&
            s.count &&
            matched > 0 &&
            h('button', { class: action === 'delete' ? 'danger' : 'main' }, verb(action, matched)),
        ),
      );
    },
    () => {
      closed = true;
      ended(s.job);
    },
  );

  /** @param {() => void} again */
  const begin = async (again) => {
    const more = {
      ...(s.target && { target: { queue: s.target } }),
      rate: Number(s.rate),
    };
    s.failure = '';
    try {
      s.job = await run(order, more, (job) => {
        s.job = job;
        again();
      });
    } catch (e) {
      s.failure = /** @type {Error} */ (e).message;
    }
    again();
    if (closed) dispatchEvent(new Event('jobended'));
  };
  run(order, { dry_run: true })
    .then(
      (job) => {
        s.count = job;
        s.rate = job.rate ? String(job.rate) : ''; // a resumed job has one already
      },
      (e) => {
        s.failure = e.message;
      },
    )
    .then(() => redraw());
}

/** @param {Action} action @param {number} count */
function verb(action, count) {
  return {
    redrive: n(count, 'Redrive {n} message', 'Redrive {n} messages'),
    undo: n(count, 'Take {n} message back', 'Take {n} messages back'),
    move: n(count, 'Move {n} message', 'Move {n} messages'),
    copy: n(count, 'Copy {n} message', 'Copy {n} messages'),
    delete: n(count, 'Delete {n} message', 'Delete {n} messages'),
  }[action];
}

/** @param {Action} action */
function explain(action) {
  return {
    redrive: t(
      'will be published again to the queue where each of them died, and leave this queue once that is confirmed.',
    ),
    undo: t(
      'are still in this queue. They go back to the queue for dead letters that they came from, and keep an edited payload.',
    ),
    move: t('will be published to another queue, and leave this one once that is confirmed.'),
    copy: t('will be published to another queue, and stay in this one.'),
    delete: t('will be lost.'),
  }[action];
}

/** @param {any} job */
function watched(job) {
  return [
    h('progress', { max: Math.max(1, job.matched), value: job.done + job.skipped, 'aria-label': t('Progress') }),
    h(
      'p',
      { role: 'status' },
      stateText(job),
      ' ',
      t('{done} of {all} done.', { done: number(job.done), all: number(job.matched) }),
      ' ',
      job.skipped > 0 && n(job.skipped, '{n} was left where it is.', '{n} were left where they are.'),
    ),
    problems(job),
  ];
}

/** What went wrong, and how copies differ from their originals. @param {any} job */
function problems(job) {
  const all = [...job.problems, ...(job.notes ?? [])];
  return (
    all.length > 0 &&
    h(
      'ul',
      { class: 'banner warn problems' },
      all.map((/** @type {string} */ p) => h('li', null, p)),
    )
  );
}

/** @param {any} job */
function stateText(job) {
  return (
    {
      counting: t('Counting …'),
      running: t('Running …'),
      done: t('Finished.'),
      cancelled: t('Stopped.'),
      interrupted: t('Interrupted.'),
      failed: t('Failed.'),
    }[/** @type {string} */ (job.state)] ?? job.state
  );
}

/**
 * What can be done about a job that has ended: do the rest of it, or undo a redrive, for each queue that it went to.
 * @param {any} j @param {import('./page.js').Context} c
 */
function afterwards(j, c) {
  const ended = async () => {
    if (c.user.remote) await call('DELETE', '/api/held').catch(() => null); // consumers wait for what the search has held
    await c.reload();
  };
  return h(
    'div',
    { class: 'buttons tight' },
    j.resumable &&
      h(
        'button',
        {
          type: 'button',
          class: 'small',
          onclick: () => startJob({ vhost: j.vhost, queue: j.queue, action: 'resume', job: j.id }, ended),
        },
        t('Resume …'),
      ),
    (j.redriven_to ?? []).map((/** @type {any} */ to) =>
      h(
        'button',
        {
          type: 'button',
          class: 'small',
          onclick: () => startJob({ vhost: j.vhost, queue: to.queue, action: 'undo', filter: {}, job: j.id }, ended),
        },
        t('Take back from {queue} …', { queue: to.queue }),
      ),
    ),
  );
}

/** Which messages a job is for. @param {any} j */
function selection(j) {
  if (j.chosen) return n(j.chosen, '{n} chosen message', '{n} chosen messages');
  const filters = Object.entries(j.filter).map(([name, value]) => `${name} = ${value}`);
  return filters.join(', ') || t('all messages');
}

/** The columns of the list of jobs. @type {import('./list.js').Column[]} */
export const jobColumns = [
  {
    id: 'action',
    title: 'Job',
    cell: (j) => [
      { redrive: t('redrive'), undo: t('take back'), move: t('move'), copy: t('copy'), delete: t('delete') }[
        /** @type {Action} */ (j.action)
      ],
      h(
        'small',
        null,
        selection(j),
        j.target && j.action !== 'undo' && ` → ${j.target.exchange || j.target.routing_key}`,
      ),
    ],
  },
  { id: 'queue', title: 'Queue', cell: (j) => queueLink(j.vhost, j.queue) },
  {
    id: 'state',
    title: 'State',
    cell: (j) => [
      mark(
        stateText(j),
        j.problems.join('\n'),
        j.state === 'failed' ? 'bad' : j.problems.length || j.resumable ? 'warn' : '',
      ),
      h('small', null, t('{done} of {all} done.', { done: number(j.done), all: number(j.matched) })),
    ],
  },
  { id: 'user', title: 'User', minor: true, cell: (j) => j.user },
  { id: 'began', title: 'Began', minor: true, cell: (j) => when(j.began) },
  { id: 'ended', title: 'Took', minor: true, cell: (j) => (j.ended ? duration(j.ended - j.began) : '') },
  {
    id: 'cancel',
    title: '',
    cell: (j, c) =>
      j.ended
        ? afterwards(j, c)
        : h(
            'button',
            { type: 'button', class: 'small', onclick: () => call('DELETE', path('jobs', j.id)).then(c.reload) },
            t('Stop'),
          ),
  },
];
