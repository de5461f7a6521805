// What the broker says about shovels, in one form for the list and for the page of one.

import { get, path } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { t } from '../lib/language.js';
import { exchangeLink, mark, queueLink, when } from './names.js';
import { setsPolicies } from './page.js';

/**
 * One end of a shovel. name is that of the queue or the exchange, and vhost is set if it is on this broker.
 * @typedef {{uri: string, kind: 'queue' | 'exchange', name: string, key: string, vhost: string | null}} End
 */

/** A URI without the user, the password and the options, for those who look at the screen. @param {string} uri */
export function redact(uri) {
  return uri.replace(/^([\w+]+:\/\/)[^/?]*@/, '$1').replace(/\?.*$/s, '');
}

/** The virtual host if a URI has no host, which means the broker that runs the shovel. @param {string} uri */
function localVhost(uri) {
  const [, vhost] = /^amqps?:\/\/(?:\/(.*))?$/.exec(uri) ?? [null, null];
  if (vhost === null) return null;
  try {
    return decodeURIComponent(vhost ?? '') || '/';
  } catch {
    return '/';
  }
}

/** @param {any} row @param {Record<string, any>} settings @param {'src' | 'dest'} which @returns {End} */
function end(row, settings, which) {
  /** @param {string} name */
  const at = (name) => String(row[`${which}_${name}`] ?? settings[`${which}-${name.replace('_', '-')}`] ?? '');
  const uris = row[`${which}_uri`] ?? settings[`${which}-uri`] ?? '';
  const uri = redact(String(Array.isArray(uris) ? (uris[0] ?? '') : uris));
  return {
    uri,
    kind: at('queue') ? 'queue' : 'exchange',
    name: at('queue') || at('exchange'),
    key: at('exchange_key'),
    vhost: localVhost(uri),
  };
}

/** The settings of shovels, for those who may see them. @param {import('./page.js').Context} c @param {string} [vhost] */
export function shovelSettings({ user }, vhost) {
  return setsPolicies(user) ? get(path('parameters', 'shovel', ...(vhost ? [vhost] : []))) : null;
}

/**
 * shovelsOf puts together how shovels are doing and how they are set up. While a shovel does not run, only its settings
 * say where it goes, and a new one may not have begun yet.
 * @param {any[]} running of /api/shovels
 * @param {any[] | null} parameters of /api/parameters/shovel, null for those who may not see them
 */
export function shovelsOf(running, parameters) {
  /** @param {any} x */
  const key = (x) => `${x.vhost}\n${x.name}`;
  const settings = new Map((parameters ?? []).map((p) => [key(p), p.value]));
  const begun = new Set(running.map(key));
  const rows = [
    ...running,
    ...(parameters ?? [])
      .filter((p) => !begun.has(key(p)))
      .map((p) => ({ name: p.name, vhost: p.vhost, state: 'starting', type: 'dynamic' })),
  ];
  return rows.map((row) => {
    const given = settings.get(key(row)) ?? {};
    return { ...row, settings: given, from: end(row, given, 'src'), to: end(row, given, 'dest') };
  });
}

/** @param {any} shovel */
export function shovelState(shovel) {
  switch (shovel.state) {
    case 'running':
      return shovel.blocked_status === 'blocked'
        ? mark(t('blocked'), t('The target accepts no messages at the moment.'), 'warn')
        : mark(t('running'), '', 'good');
    case 'terminated':
      return mark(t('failed'), shovel.reason, 'bad');
    default:
      return mark(t('starting'), '', 'warn');
  }
}

/** When its state began. RabbitMQ tells it in a time zone that only itself knows. @param {any} shovel @param {import('./page.js').Context} c */
export function since({ timestamp }, c) {
  return timestamp && !c.user.remote ? when(Date.parse(`${timestamp.replace(' ', 'T')}Z`)) : timestamp;
}

/** @param {End} place */
export function placeOf({ uri, kind, name, key, vhost }) {
  if (!uri) return '–'; // it does not run, and only policymakers see its settings
  return [
    !name
      ? t('as the message says')
      : vhost === null
        ? h('span', { class: 'name' }, name)
        : kind === 'queue'
          ? queueLink(vhost, name)
          : exchangeLink(vhost, name),
    (vhost === null || key) && h('small', null, [vhost === null && uri, key].filter(Boolean).join(' · ')),
  ];
}
