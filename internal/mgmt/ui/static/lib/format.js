// Numbers, sizes and times as people read them.

/** It is made once, because toLocaleString makes a new one each time, and a list has a thousand numbers. */
const grouped = new Intl.NumberFormat('en-US', { maximumFractionDigits: 0 });

/** @param {number | null | undefined} n */
export function number(n) {
  return typeof n === 'number' ? grouped.format(n) : '–';
}

/** A number in little room: 12.3k. @param {number} n */
export function short(n) {
  for (const [unit, size] of /** @type {[string, number][]} */ ([
    ['G', 1e9],
    ['M', 1e6],
    ['k', 1e3],
  ])) {
    if (Math.abs(n) >= size) return trim(n / size) + unit;
  }
  return trim(n);
}

/** Three digits at most, unless there are more before the point. @param {number} n */
function trim(n) {
  const digits = Math.abs(n) >= 100 || Number.isInteger(n) ? 0 : Math.abs(n) >= 10 ? 1 : 2;
  return n
    .toFixed(digits)
    .replace(/(\.\d*?)0+$/, '$1')
    .replace(/\.$/, '');
}

/** Per second. @param {number | null | undefined} n */
export function rate(n) {
  return typeof n === 'number' ? `${short(n)}/s` : '–';
}

/** @param {number | null | undefined} n */
export function bytes(n) {
  if (typeof n !== 'number') return '–';
  for (const [unit, size] of /** @type {[string, number][]} */ ([
    ['GiB', 2 ** 30],
    ['MiB', 2 ** 20],
    ['KiB', 2 ** 10],
  ])) {
    if (Math.abs(n) >= size) return `${trim(n / size)} ${unit}`;
  }
  return `${trim(n)} B`;
}

/** How long something lasts, in its two largest units. @param {number} ms */
export function duration(ms) {
  if (ms < 1000) return `${Math.max(0, Math.round(ms))} ms`;
  let rest = Math.floor(ms / 1000);
  const parts = [];
  for (const [unit, size] of /** @type {[string, number][]} */ ([
    ['d', 86400],
    ['h', 3600],
    ['min', 60],
    ['s', 1],
  ])) {
    if (rest >= size) {
      parts.push(`${Math.floor(rest / size)} ${unit}`);
      rest %= size;
    }
  }
  return parts.slice(0, 2).join(' ');
}

/** The time of day, in the reader's time zone: 21:30, or 21:30:05. @param {number} at @param {boolean} [exact] */
export function clock(at, exact = false) {
  return moment(at).slice(11, exact ? 19 : 16);
}

/** A moment, in the reader's time zone: 2026-12-18 21:30:05. @param {number | Date} at */
export function moment(at) {
  const d = new Date(at);
  if (Number.isNaN(d.getTime())) return '–';
  /** @param {number} n */
  const two = (n) => String(n).padStart(2, '0');
  return (
    `${d.getFullYear()}-${two(d.getMonth() + 1)}-${two(d.getDate())} ` +
    `${two(d.getHours())}:${two(d.getMinutes())}:${two(d.getSeconds())}`
  );
}
