// A picture of exchanges and queues, and where messages go between them.

import { link } from '../lib/address.js';
import { h } from '../lib/dom.js';
import { rate, short } from '../lib/format.js';
import { t } from '../lib/language.js';
import { boxHeight, boxWidth, layout } from './graph.js';

/** The picture is drawn at this part of its size at least. */
const smallest = 0.75;

/** How long a message is seen to move. */
const moveSeconds = 1.2;

/**
 * Messages that are seen to move from one node to another, and back if nobody acknowledges them. id tells movements apart.
 * @typedef {{id: number, from: string, to: string, count: number, back?: boolean}} Move
 */

/**
 * @param {string} vhost
 * @param {{nodes: import('./wiring.js').Node[], ways: import('./wiring.js').Way[]}} shown
 * @param {Move} [move]
 */
export function picture(vhost, shown, move) {
  const { width, height, places, paths } = layout(shown.nodes, shown.ways);
  return h(
    'div',
    { class: 'scroll topology', tabindex: '0', role: 'region', 'aria-label': t('Topology') },
    h(
      'svg',
      {
        // It shrinks to fit, but not so far that nobody can read it.
        ref: (/** @type {SVGElement} */ e) => {
          e.style.minWidth = `${Math.round(width * smallest)}px`;
        },
        width: width + 20,
        height: height + 20,
        viewBox: `-10 -10 ${width + 20} ${height + 20}`,
      },
      shown.ways.map((w, i) => {
        const to = places.get(w.to) ?? { x: 0, y: 0 };
        return h(
          'g',
          { key: `${w.from}\n${w.to}\n${w.kind}`, class: `way ${w.kind}` },
          h('path', { d: paths[i] }, h('title', null, w.label)),
          w.label && h('text', { x: to.x - 6, y: to.y + boxHeight / 2 - 5, 'text-anchor': 'end' }, clip(w.label, 14)),
        );
      }),
      shown.nodes.map((x) => node(vhost, x, places.get(x.id) ?? { x: 0, y: 0 })),
      move && dots(move, paths[shown.ways.findIndex((w) => w.from === move.from && w.to === move.to)]),
    ),
  );
}

/** @param {Move} move @param {string} [path] */
function dots(move, path) {
  if (!path) return null;
  return [...Array(move.count).keys()].map((i) =>
    h(
      'circle',
      { key: `${move.id}.${i}`, class: 'message', r: 6 },
      h('animateMotion', {
        path,
        dur: `${moveSeconds}s`,
        begin: 'indefinite',
        fill: 'freeze',
        calcMode: 'linear',
        keyPoints: move.back ? '0;1;0' : '0;0;1',
        keyTimes: move.back ? '0;0.5;1' : `0;${i * 0.2};1`, // one after the other
        ref: start,
      }),
    ),
  );
}

/** On a small screen, the way may be out of sight. @param {SVGAnimationElement} e */
function start(e) {
  const svg = e.ownerSVGElement?.getBoundingClientRect();
  const from = Number(/^M(-?[\d.]+)/.exec(e.getAttribute('path') ?? '')?.[1]);
  const scale = (svg?.width ?? 0) / (e.ownerSVGElement?.viewBox.baseVal.width ?? 1);
  e.closest('.scroll')?.scrollTo({ left: from * scale - boxHeight, behavior: 'smooth' });
  e.beginElement();
}

/**
 * play shows a movement once, for those who do not mind.
 * @param {import('./page.js').Context} c
 * @param {Omit<Move, 'id'>} move
 */
export function play(c, move) {
  if (matchMedia('(prefers-reduced-motion: reduce)').matches) return;
  const id = (c.state.move?.id ?? 0) + 1;
  c.state.move = { ...move, id };
  c.redraw();
  setTimeout(() => {
    if (c.state.move.id === id) c.state.move = { id, count: 0 };
    c.redraw();
  }, moveSeconds * 1000);
}

/** @param {string} vhost @param {import('./wiring.js').Node} x @param {import('./graph.js').Point} at */
function node(vhost, x, at) {
  const box = [
    h('rect', { width: boxWidth, height: boxHeight, rx: x.kind === 'exchange' ? boxHeight / 2 : 6 }),
    h(
      'text',
      { x: 14, y: boxHeight / 2 + 5 },
      x.kind === 'delays'
        ? t('waits and is tried again')
        : x.kind === 'consumer'
          ? t('you, the consumer')
          : clip(x.name || t('(default exchange)'), 22),
    ),
    x.kind === 'queue' &&
      x.detail !== '0' &&
      h(
        'text',
        { class: 'messages', x: boxWidth - 12, y: boxHeight / 2 + 5, 'text-anchor': 'end' },
        short(Number(x.detail)),
      ),
    // All ways to a queue end at this point, so this is what comes over them together.
    x.rate > 0 && h('text', { class: 'rate', x: -6, y: boxHeight / 2 + 15, 'text-anchor': 'end' }, rate(x.rate)),
    h('title', null, x.kind === 'queue' ? `${x.name}: ${x.detail}` : x.name),
  ];
  const props = { key: x.id, class: `node ${x.kind}`, transform: `translate(${at.x},${at.y})` };
  if (x.kind === 'delays' || x.kind === 'consumer') return h('g', props, box);
  return h(
    'a',
    { ...props, href: link([x.kind === 'queue' ? 'queues' : 'exchanges', vhost, x.name || 'amq.default']) },
    box,
  );
}

/** @param {string} text @param {number} most */
function clip(text, most) {
  return text.length > most ? `${text.slice(0, most - 1)}…` : text;
}
