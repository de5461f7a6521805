// Layout of a directed graph in layers from left to right. Knows nothing of what it draws.

/**
 * @typedef {{id: string}} Vertex
 * @typedef {{from: string, to: string}} Edge
 * @typedef {{x: number, y: number}} Point
 */

export const boxWidth = 200;
export const boxHeight = 34;
const gapX = 105;
const gapY = 14;
const sweeps = 6;

/**
 * layers gives each vertex the number of its column: one more than the last of those that lead to it.
 * Edges that would close a circle do not count.
 * @param {Vertex[]} vertices
 * @param {Edge[]} edges
 * @returns {Map<string, number>}
 */
export function layers(vertices, edges) {
  /** @type {Map<string, string[]>} */
  const next = new Map(vertices.map((v) => [v.id, []]));
  for (const e of edges) if (next.has(e.to) && e.from !== e.to) next.get(e.from)?.push(e.to);
  /** Vertices in an order in which every edge but those of circles points to an earlier one. @type {string[]} */
  const order = [];
  /** @type {Map<string, 'open' | 'done'>} */
  const seen = new Map();
  /** @type {Set<string>} */
  const back = new Set();
  for (const root of vertices) {
    /** @type {{id: string, at: number}[]} */
    const stack = seen.has(root.id) ? [] : [{ id: root.id, at: 0 }];
    if (stack.length) seen.set(root.id, 'open');
    for (let top = stack.at(-1); top; top = stack.at(-1)) {
      const to = next.get(top.id)?.[top.at++];
      if (to === undefined) {
        seen.set(top.id, 'done');
        order.push(top.id);
        stack.pop();
      } else if (seen.get(to) === 'open') back.add(`${top.id}\n${to}`);
      else if (!seen.has(to)) {
        seen.set(to, 'open');
        stack.push({ id: to, at: 0 });
      }
    }
  }
  const layer = new Map(vertices.map((v) => [v.id, 0]));
  for (const id of order.reverse()) {
    for (const to of next.get(id) ?? []) {
      if (!back.has(`${id}\n${to}`)) layer.set(to, Math.max(layer.get(to) ?? 0, (layer.get(id) ?? 0) + 1));
    }
  }
  // What nothing leads to stands next to what it leads to, and not at the far left.
  const reached = new Set(edges.filter((e) => e.from !== e.to).map((e) => e.to));
  for (const v of vertices) {
    const to = (next.get(v.id) ?? []).map((id) => layer.get(id) ?? 0);
    if (!reached.has(v.id) && to.length) layer.set(v.id, Math.max(0, Math.min(...to) - 1));
  }
  return layer;
}

/**
 * layout gives each vertex a place, so that few edges cross, and each edge a path.
 * @param {Vertex[]} vertices
 * @param {Edge[]} edges
 * @returns {{width: number, height: number, places: Map<string, Point>, paths: string[]}}
 */
export function layout(vertices, edges) {
  const layer = layers(vertices, edges);
  /** @type {string[][]} */
  const columns = [];
  for (const v of vertices) (columns[layer.get(v.id) ?? 0] ??= []).push(v.id);
  /** @type {Map<string, number>} */
  const row = new Map();
  /** @param {string[]} column */
  const number = (column) => column.forEach((id, i) => row.set(id, i - column.length / 2));
  columns.forEach(number);
  /** @type {Map<string, string[]>} */
  const near = new Map(vertices.map((v) => [v.id, []]));
  for (const e of edges) {
    near.get(e.from)?.push(e.to);
    near.get(e.to)?.push(e.from);
  }
  /** The middle of what a vertex is connected to. @param {string} id */
  const middle = (id) => {
    const rows = (near.get(id) ?? []).filter((x) => x !== id).map((x) => row.get(x) ?? 0);
    return rows.length ? rows.reduce((a, b) => a + b, 0) / rows.length : (row.get(id) ?? 0);
  };
  for (let i = 0; i < sweeps; i++) {
    for (const column of i % 2 ? columns.toReversed() : columns) {
      const wanted = new Map(column.map((id) => [id, middle(id)]));
      column.sort((a, b) => (wanted.get(a) ?? 0) - (wanted.get(b) ?? 0));
      number(column);
    }
  }
  const tallest = Math.max(1, ...columns.map((c) => c.length));
  const height = tallest * (boxHeight + gapY);
  /** @type {Map<string, Point>} */
  const places = new Map();
  columns.forEach((column, i) => {
    const top = (height - column.length * (boxHeight + gapY)) / 2;
    column.forEach((id, j) => places.set(id, { x: i * (boxWidth + gapX), y: top + j * (boxHeight + gapY) }));
  });
  return {
    width: columns.length * (boxWidth + gapX) - gapX,
    height,
    places,
    paths: edges.map((e) => pathOf(places.get(e.from), places.get(e.to))),
  };
}

/** A curve from the right side of a box to the left side of another. @param {Point | undefined} a @param {Point | undefined} b */
function pathOf(a, b) {
  if (!a || !b) return '';
  const [x1, y1, x2, y2] = [a.x + boxWidth, a.y + boxHeight / 2, b.x, b.y + boxHeight / 2];
  const bend = x2 > x1 ? (x2 - x1) / 2 : gapX / 2;
  return `M${x1},${y1} C${x1 + bend},${y1} ${x2 - bend},${y2} ${x2},${y2}`;
}
