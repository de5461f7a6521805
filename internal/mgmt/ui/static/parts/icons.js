// Small pictures for the navigation: lines on a grid of 24 by 24.

import { h } from '../lib/dom.js';

/** The lines of each picture by the first segment of its page's address. @type {Record<string, string>} */
const lines = {
  '': 'M4 13h6V4H4zM14 20h6v-9h-6zM4 20h6v-3H4zM14 7h6V4h-6z',
  queues: 'M4 6h16M4 12h16M4 18h10',
  exchanges: 'M4 8h14l-4-4M20 16H6l4 4',
  bindings: 'M9 15l6-6M10 6l2-2a4 4 0 0 1 6 6l-2 2M14 18l-2 2a4 4 0 0 1-6-6l2-2',
  topology: 'M4 9h5v6H4zM15 3h5v5h-5zM15 16h5v5h-5zM9 12h3V5.500h3M12 12v6.500h3',
  'dead-letters': 'M3 6h18v12H3zM3 7l9 6 9-6',
  jobs: 'M12 3a9 9 0 1 0 9 9M12 7v5l3 2',
  shovels: 'M3 7h6v10H3zM15 7h6v10h-6zM9 12h6M13 10l2 2-2 2',
  tutorial: 'M12 5l10 4-10 4L2 9zM6 11v5c3 3 9 3 12 0v-5',
  connections: 'M9 3v5M15 3v5M6 8h12v4a6 6 0 0 1-12 0zM12 18v3',
  channels: 'M4 7c6 0 10 10 16 10M4 17c6 0 10-10 16-10',
  consumers: 'M12 4v10M8 10l4 4 4-4M4 15v5h16v-5',
  vhosts: 'M12 3l9 5-9 5-9-5zM3 12.500l9 5 9-5M3 17l9 5 9-5',
  users: 'M12 12a4 4 0 1 0 0-8 4 4 0 0 0 0 8zM4 21c0-5 3-7 8-7s8 2 8 7',
  policies: 'M12 3l8 3v6c0 5-4 8-8 9-4-1-8-4-8-9V6zM9 12l2 2 4-4',
  definitions: 'M6 3h9l4 4v14H6zM14 3v5h5M9 13h7M9 17h7',
  log: 'M5 4h14v16H5zM8 8h8M8 12h8M8 16h5',
  nodes: 'M4 4h16v6H4zM4 14h16v6H4zM8 7h.01M8 17h.01',
};

/** @param {string} name */
export function icon(name) {
  return h('svg', { class: 'icon', viewBox: '0 0 24 24', 'aria-hidden': 'true' }, h('path', { d: lines[name] ?? '' }));
}
