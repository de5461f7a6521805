// Line charts of what has changed over time. Lines and areas are SVG that is stretched to the width of the
// page; numbers and times are text around it, so that they keep their size.

import { h } from '../lib/dom.js';
import { clock, short } from '../lib/format.js';
import { t } from '../lib/language.js';

/**
 * @typedef {{name: string, title: string}} Line
 * @typedef {import('./history.js').Sample} Sample
 */

const width = 1000;
const height = 100;
/** A chart shows at least so much time. */
const leastMillis = 60_000;
/** Below it, times have seconds. */
const exactBelowMillis = 5 * 60_000;

/** The smallest round number that is not below n. @param {number} n */
export function roundUp(n) {
  if (n <= 1) return 1;
  const power = 10 ** Math.floor(Math.log10(n));
  return ([1, 2, 4, 5, 6, 8, 10].find((m) => m * power >= n) ?? 10) * power;
}

/**
 * points are the places of a line in a chart of these samples.
 * @param {Sample[]} samples
 * @param {string} name
 * @param {number} from the time at the left edge
 * @param {number} to the time at the right edge
 * @param {number} most the value at the upper edge
 */
export function points(samples, name, from, to, most) {
  const perMilli = width / Math.max(1, to - from);
  return samples
    .filter((s) => s.values[name] !== undefined)
    .map((s) => {
      const y = height * (1 - (s.values[name] ?? 0) / most);
      return `${((s.at - from) * perMilli).toFixed(1)},${y.toFixed(1)}`;
    });
}

/**
 * chart draws lines over time, ending now, with their values of now, or of the moment under the pointer.
 * @param {string} title
 * @param {Sample[]} samples
 * @param {Line[]} lines
 * @param {(n: number) => string} [format]
 */
export function chart(title, samples, lines, format = short) {
  const to = samples.at(-1)?.at ?? 0;
  const from = Math.min(samples[0]?.at ?? 0, to - leastMillis);
  const most = roundUp(Math.max(0, ...samples.flatMap((s) => lines.map((l) => s.values[l.name] ?? 0))));
  const last = samples.at(-1)?.values ?? {};
  const words = lines.map((l) => `${t(l.title)}: ${format(last[l.name] ?? 0)}`).join(', ');
  return h(
    'figure',
    { class: 'chart' },
    h('figcaption', null, h('h2', null, title), legend(lines, last, format)),
    h(
      'div',
      {
        class: 'plot',
        onpointermove: (/** @type {PointerEvent} */ e) => pointAt(e, samples, lines, from, to, format),
        onpointerleave: (/** @type {PointerEvent} */ e) => {
          /** @type {HTMLElement} */ (e.currentTarget).classList.remove('pointed');
        },
      },
      h(
        'div',
        { class: 'scale', 'aria-hidden': 'true' },
        [1, 0.5, 0].map((part) => h('span', null, short(most * part))),
      ),
      h(
        'svg',
        {
          viewBox: `0 0 ${width} ${height}`,
          preserveAspectRatio: 'none',
          role: 'img',
          'aria-label': `${title}. ${words}`,
        },
        [0, 0.5, 1].map((part) => h('line', { class: 'grid', x1: 0, x2: width, y1: height * part, y2: height * part })),
        lines.map((l, i) => {
          const places = points(samples, l.name, from, to, most);
          if (!places.length) return null;
          const start = places[0]?.split(',')[0];
          return h(
            'g',
            { class: `line-${i + 1}` },
            i === 0 &&
              h('polygon', { class: 'area', points: `${start},${height} ${places.join(' ')} ${width},${height}` }),
            h('polyline', { class: 'line', points: places.join(' ') }),
          );
        }),
        h('line', { class: 'pointer', y1: 0, y2: height }),
      ),
      h('output', { class: 'readout', foreign: true, 'aria-hidden': 'true' }),
    ),
    h(
      'div',
      { class: 'times', 'aria-hidden': 'true' },
      [0, 1, 2, 3].map((i) =>
        h('span', null, to ? clock(from + ((to - from) * i) / 3, to - from < exactBelowMillis) : ''),
      ),
    ),
  );
}

/** @param {Line[]} lines @param {Record<string, number>} values @param {(n: number) => string} format */
function legend(lines, values, format) {
  return h(
    'ul',
    { class: 'legend' },
    lines.map((l, i) =>
      h(
        'li',
        null,
        h('span', { class: `swatch line-${i + 1}`, 'aria-hidden': 'true' }),
        t(l.title),
        ' ',
        h('b', null, format(values[l.name] ?? 0)),
      ),
    ),
  );
}

/**
 * Shows the values of the moment under the pointer, without drawing the page anew.
 * @param {PointerEvent} e
 * @param {Sample[]} samples
 * @param {Line[]} lines
 * @param {number} from
 * @param {number} to
 * @param {(n: number) => string} format
 */
function pointAt(e, samples, lines, from, to, format) {
  const plot = /** @type {HTMLElement} */ (e.currentTarget);
  const area = /** @type {SVGElement} */ (plot.querySelector('svg')).getBoundingClientRect();
  const at = from + ((e.clientX - area.left) / area.width) * (to - from);
  const nearest = samples.reduce(
    (best, s) => (Math.abs(s.at - at) < Math.abs(best.at - at) ? s : best),
    samples[0] ?? { at: 0, values: {} },
  );
  const x = String(((nearest.at - from) / (to - from)) * width);
  for (const name of ['x1', 'x2']) plot.querySelector('.pointer')?.setAttribute(name, x);
  const readout = /** @type {HTMLElement} */ (plot.querySelector('.readout'));
  readout.textContent = [
    clock(nearest.at, true),
    ...lines.map((l) => `${t(l.title)} ${format(nearest.values[l.name] ?? 0)}`),
  ].join('  ·  ');
  plot.classList.add('pointed');
}

/** A line as small as a word, of the last minutes. @param {Sample[]} samples @param {string} name */
export function sparkline(samples, name) {
  const known = samples.filter((s) => s.values[name] !== undefined);
  const to = known.at(-1)?.at ?? 0;
  const from = Math.min(known[0]?.at ?? 0, to - leastMillis);
  const most = Math.max(1, ...known.map((s) => s.values[name] ?? 0)) * 1.1;
  const places = points(known, name, from, to, most);
  if (places.length < 2) return null;
  return h(
    'svg',
    { class: 'spark line-1', viewBox: `0 0 ${width} ${height}`, preserveAspectRatio: 'none', 'aria-hidden': 'true' },
    h('polygon', {
      class: 'area',
      points: `${places[0]?.split(',')[0]},${height} ${places.join(' ')} ${width},${height}`,
    }),
    h('polyline', { class: 'line', points: places.join(' ') }),
  );
}
