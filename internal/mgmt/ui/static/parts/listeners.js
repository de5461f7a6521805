// Where a node listens, and how long its certificates are valid.

import { h } from '../lib/dom.js';
import { moment } from '../lib/format.js';
import { t } from '../lib/language.js';
import { mark } from './names.js';

/** A certificate is to be renewed when it has less than this left, in ms. */
const renewBefore = 14 * 24 * 3600 * 1000;

/** @param {any[]} list as the overview of the API has them */
export function listeners(list) {
  return h(
    'ul',
    { class: 'plain' },
    list.map((l) =>
      h(
        'li',
        null,
        `${l.protocol} `,
        h('code', null, `${l.ip_address}:${l.port}`),
        ' ',
        expiry(l.certificate_expires_at),
      ),
    ),
  );
}

/** When a certificate ends, if there is one. @param {number | null | undefined} end */
export function expiry(end) {
  if (!end) return null;
  const left = end - Date.now();
  return mark(
    left > 0 ? t('certificate valid until {time}', { time: moment(end) }) : t('certificate expired'),
    moment(end),
    left > renewBefore ? '' : left > 0 ? 'warn' : 'bad',
  );
}

/** What runs there, and what it behaves as. @param {any} overview */
export function versionOf(overview) {
  const product = `${overview.product_name ?? 'RabbitMQ'} ${overview.product_version ?? overview.rabbitmq_version}`;
  return overview.warren_version
    ? t('WarrenMQ {version}, behaves as {product}', { version: overview.warren_version, product })
    : product;
}
