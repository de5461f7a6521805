import { get, optional, path } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { bytes, duration, moment, number } from '../lib/format.js';
import { t } from '../lib/language.js';
import { expiry, versionOf } from '../parts/listeners.js';
import { table } from '../parts/list.js';
import { bar, facts } from '../parts/names.js';
import { administers } from '../parts/page.js';

/** One node of the broker: what it needs, where it listens, how it is configured. @type {import('../parts/page.js').Page} */
export const node = {
  title: (c) => c.params.name ?? t('Node'),
  load: async ({ params: { name }, user }) => {
    const it = name ? await get(path('nodes', name)) : (await get('/api/nodes'))[0];
    const [memory, configuration] = await Promise.all([
      get(path('nodes', it.name, 'memory')),
      administers(user) && !user.remote ? optional(get('/api/config/effective')) : null,
    ]);
    return { it, memory: memory.memory, configuration };
  },
  view: ({ it, memory, configuration }, c) => {
    const all = c.cluster.overview;
    const listeners = (all.listeners ?? []).filter((/** @type {any} */ l) => !l.node || l.node === it.name);
    return [
      h('h1', null, it.name),
      facts([
        ['Version', versionOf(all)],
        ['Running for', h('span', { title: moment(Date.now() - it.uptime) }, duration(it.uptime))],
        ['Processors', number(it.processors)],
        ['Data directory', it.db_dir ? h('code', null, it.db_dir) : t('none: nothing survives a restart')],
      ]),
      h(
        'section',
        null,
        h('h2', null, t('What it uses')),
        h(
          'ul',
          { class: 'longest gauges' },
          gauge('Memory, until publishers are blocked', it.mem_used, it.mem_limit, bytes),
          gauge('Open files', it.fd_used, it.fd_total, number),
          it.db_dir &&
            gauge('Disk space that may still be used', it.disk_free - it.disk_free_limit, it.disk_free, bytes),
        ),
      ),
      h('section', null, h('h2', null, t('Memory')), parts(memory)),
      h(
        'section',
        null,
        h('h2', null, t('Listeners and certificates')),
        table(
          [
            { id: 'protocol', title: 'Protocol', cell: (l) => l.protocol },
            { id: 'address', title: 'Address', cell: (l) => h('code', null, `${l.ip_address}:${l.port}`) },
            { id: 'tls', title: 'Certificate', cell: (l) => expiry(l.certificate_expires_at) ?? t('none') },
          ],
          listeners,
          (l) => `${l.protocol} ${l.ip_address}:${l.port}`,
          c,
        ),
      ),
      typeof configuration === 'string' &&
        h(
          'section',
          null,
          h('h2', null, t('Configuration')),
          h('pre', { class: 'payload', tabindex: '0' }, configuration),
        ),
    ];
  },
};

/** How much of something is used. @param {string} title @param {number} used @param {number} all @param {(n: number) => string} format */
function gauge(title, used, all, format) {
  return h(
    'li',
    null,
    h('span', null, t(title)),
    bar(all ? used / all : 0),
    h('b', null, format(used)),
    h('span', { class: 'hint' }, all ? t('of {all}', { all: format(all) }) : t('no limit')),
  );
}

/** What takes the memory, largest first. @param {any} memory */
function parts(memory) {
  const known = Object.entries(memory)
    .filter(([, n]) => typeof n === 'number' && n > 0)
    .sort(([, a], [, b]) => b - a)
    .slice(0, 8);
  const most = known[0]?.[1] ?? 1;
  return h(
    'ul',
    { class: 'longest gauges' },
    known.map(([name, n]) =>
      h('li', { key: name }, h('code', null, name), bar(n / most), h('b', null, bytes(n)), h('span')),
    ),
  );
}
