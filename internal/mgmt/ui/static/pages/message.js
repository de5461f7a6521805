import { link } from '../lib/address.js';
import { call, get, optional, path, Verbatim } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { moment, number } from '../lib/format.js';
import { t } from '../lib/language.js';
import { bytesOf, prettyJSON, textOf } from '../lib/payload.js';
import { story } from '../parts/death.js';
import { startJob } from '../parts/job.js';
import { stateMark } from '../parts/messages.js';
import { argumentList, facts, queueLink } from '../parts/names.js';
import { allowed } from '../parts/page.js';
import { payload, views } from '../parts/payload.js';
import { because } from '../parts/waiting.js';

/** Parses a message. Where the browser can, integers in headers that a number would round keep their digits. @param {string} text */
function withLargeIntegers(text) {
  const { parse, rawJSON } = /** @type {any} */ (JSON);
  const it = parse(text);
  if (rawJSON && it.properties?.headers)
    it.properties.headers = parse(
      text,
      (/** @type {string} */ _, /** @type {any} */ value, /** @type {any} */ { source }) =>
        Number.isInteger(value) && !Number.isSafeInteger(value) ? rawJSON(source) : value,
    ).properties.headers;
  return it;
}

/** One message where it is, with all that is known of it. @type {import('../parts/page.js').Page} */
export const message = {
  title: (c) => t('Message {id}', { id: c.params.id ?? '' }),
  still: true,
  load: async ({ params: { vhost = '', name = '', id = '' }, user }) => {
    const [it, delivery] = await Promise.all([
      call('GET', path('queues', vhost, name, 'messages', id), undefined, withLargeIntegers),
      user.remote ? null : optional(get(path('queues', vhost, name, 'delivery'), { message: id })),
    ]);
    return { it, delivery, forms: it.payload === undefined ? [] : await views(it) };
  },
  view: ({ it, delivery, forms }, c) => {
    const { vhost = '', name = '' } = c.params;
    const { headers, ...properties } = it.properties ?? {};
    return [
      h(
        'p',
        { class: 'crumbs' },
        queueLink(vhost, name),
        ' / ',
        h('a', { href: link(['queues', vhost, name, 'messages']) }, t('Messages')),
      ),
      h('h1', null, t('Message {id}', { id: it.id }), ' ', stateMark(it)),
      it.unreadable && h('p', { class: 'banner bad' }, t('It cannot be read:'), ' ', it.unreadable),
      it.hidden && h('p', { class: 'banner warn' }, t('You may see that there is a message, but not what is in it.')),
      delivery?.reasons.length > 0 &&
        h(
          'p',
          { class: 'hint' },
          t('Why it is not delivered:'),
          delivery.reasons.map((/** @type {any} */ r) => [' ', because(r.reason)]),
        ),
      !it.hidden && it.state === 'ready' && allowed(c, 'read', vhost, name) && actions(it, c),
      it.death && !it.hidden && h('section', null, h('h2', null, t('Why it is a dead letter')), story(vhost, it.death)),
      it.payload !== undefined &&
        h('section', null, h('h2', null, t('Payload')), payload(it, forms, c), c.state.edited && editor(it, c)),
      h(
        'section',
        null,
        h('h2', null, t('Properties')),
        facts([
          ['Published to the exchange', it.exchange || t('(default exchange)')],
          ['Routing key', h('code', null, it.routing_key)],
          ['Redelivered', it.redelivered ? t('yes') : t('no')],
          ['Came back from consumers', it.returned ? number(it.returned) : null],
          ['Expires', it.expires ? moment(it.expires) : null],
          ...Object.entries(properties).map(
            ([key, value]) =>
              /** @type {[string, any]} */ ([key, key === 'timestamp' ? moment(value * 1000) : String(value)]),
          ),
        ]),
      ),
      headers && h('section', null, h('h2', null, t('Headers')), h('div', { class: 'box' }, argumentList(headers))),
    ];
  },
};

/** @param {any} it @param {import('../parts/page.js').Context} c @param {any} [edit] */
function act(it, c, action = 'move', edit = undefined) {
  const { vhost = '', name = '' } = c.params;
  startJob(
    { vhost, queue: name, action: /** @type {any} */ (action), filter: { ids: [it.id] }, ...(edit && { edit }) },
    (job) => {
      if (job && action !== 'copy') c.go(link(['queues', vhost, name, 'messages'])); // it is not here any more
    },
  );
}

/** @param {any} it @param {import('../parts/page.js').Context} c */
function actions(it, c) {
  return h(
    'div',
    { class: 'buttons actions' },
    it.death && h('button', { type: 'button', class: 'main', onclick: () => act(it, c, 'redrive') }, t('Redrive …')),
    it.death &&
      h(
        'button',
        {
          type: 'button',
          onclick: () => {
            c.state.edited = original(it);
            c.redraw();
          },
        },
        t('Edit and redrive …'),
      ),
    h('button', { type: 'button', onclick: () => act(it, c, 'move') }, t('Move …')),
    h('button', { type: 'button', onclick: () => act(it, c, 'copy') }, t('Copy …')),
    h('button', { type: 'button', class: 'danger', onclick: () => act(it, c, 'delete') }, t('Delete …')),
  );
}

/** What can be edited of a message: its payload, unless that is binary, and its properties as JSON. @param {any} it */
function original(it) {
  return {
    payload: textOf(bytesOf(it.payload, it.payload_encoding)),
    properties: prettyJSON(it.editable),
  };
}

/** The part of an edit that differs from the message. @param {any} it @param {any} edited */
function editOf(it, edited) {
  const was = original(it);
  return {
    ...(edited.payload !== was.payload && { payload: edited.payload }),
    ...(edited.properties !== was.properties && { properties: new Verbatim(edited.properties) }),
  };
}

/** @param {import('../parts/page.js').Context} c @param {string} what @param {string} title @param {number} rows */
function area(c, what, title, rows) {
  return h(
    'label',
    { class: 'field wide' },
    h('span', null, title),
    h('textarea', {
      name: what,
      rows,
      spellcheck: 'false',
      value: c.state.edited[what],
      oninput: (/** @type {any} */ e) => {
        c.state.edited[what] = e.target.value;
        e.target.setCustomValidity('');
      },
    }),
  );
}

/** @param {any} it @param {import('../parts/page.js').Context} c */
function editor(it, c) {
  return h(
    'form',
    {
      class: 'fields',
      onsubmit: (/** @type {Event} */ e) => {
        e.preventDefault();
        try {
          act(it, c, 'redrive', editOf(it, c.state.edited));
        } catch {
          const field = /** @type {any} */ (e.target).elements.properties;
          field.setCustomValidity(t('This is not valid JSON.'));
          field.reportValidity();
        }
      },
    },
    c.state.edited.payload !== null && area(c, 'payload', t('Payload that is published instead'), 10),
    area(c, 'properties', t('Properties and headers that are published instead'), 8),
    h(
      'div',
      { class: 'buttons wide' },
      h('button', { class: 'main' }, t('Redrive with these changes …')),
      h(
        'button',
        {
          type: 'button',
          onclick: () => {
            delete c.state.edited;
            c.redraw();
          },
        },
        t('Cancel'),
      ),
    ),
  );
}
