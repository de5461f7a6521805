import { h } from '../lib/dom.js';
import { t } from '../lib/language.js';
import { jobColumns } from '../parts/job.js';
import { listPage } from '../parts/list.js';

export const jobs = listPage({
  title: 'Jobs',
  resource: 'jobs',
  searched: ['queue', 'user', 'action'],
  key: (j) => j.id,
  empty: 'Nobody has moved, redriven or deleted messages in a job yet.',
  columns: jobColumns,
  complete: async (rows) => rows.filter((j) => !j.dry_run), // each dialog counts first, and that changes nothing
  above: (c) =>
    h(
      'p',
      { class: 'hint' },
      c.user.remote
        ? t(
            'A job removes a message only after its copy is confirmed. If warren ui or RabbitMQ is killed, no message is lost, but up to 100 may exist twice. Resume it here for those that are left.',
          )
        : t(
            'A job removes a message only after its copy is confirmed. If the broker is killed, no message is lost, but up to 100 may exist twice. Resume it here for those that are left.',
          ),
    ),
});
