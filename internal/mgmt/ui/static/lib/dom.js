// Draws the page. A view is a function that returns what should be there, as a tree made with h();
// draw() changes the document until it looks like that. What is there already stays, so that text
// being typed, focus and scroll positions survive a refresh. Text is always text, never markup.

/**
 * @typedef {{tag: string, props: Record<string, any>, children: Child[]}} Element_
 * @typedef {Element_ | string} Child
 * @typedef {Child | number | boolean | null | undefined | View[]} View
 */

/** The properties with which each element was drawn last. @type {WeakMap<Node, Record<string, any>>} */
const drawn = new WeakMap();

/** These belong to the element and not to its markup: they are set only when the view changes them. */
const live = new Set(['value', 'checked', 'open', 'disabled', 'selected']);

/**
 * h describes an element. Properties that begin with "on" are listeners, "key" tells siblings apart
 * where their order changes, and everything else is an attribute.
 * @param {string} tag
 * @param {Record<string, any> | null} [props]
 * @param {...View} children
 * @returns {Element_}
 */
export function h(tag, props, ...children) {
  return { tag, props: props ?? {}, children: flat(children) };
}

/** @param {View[]} views @returns {Child[]} */
function flat(views) {
  /** @type {Child[]} */
  const list = [];
  for (const v of views) {
    if (Array.isArray(v)) list.push(...flat(v));
    else if (typeof v === 'number') list.push(String(v));
    else if (v && typeof v !== 'boolean') list.push(v);
  }
  return list;
}

/**
 * draw makes the children of an element look like these views.
 * @param {Element} parent
 * @param {...View} views
 */
export function draw(parent, ...views) {
  drawChildren(parent, flat(views));
}

/**
 * restore gives the fields of a form the values that they were drawn with. The browser's own reset knows only attributes.
 * @param {HTMLFormElement} form
 */
export function restore(form) {
  for (const e of /** @type {Iterable<any>} */ (form.elements)) {
    const props = drawn.get(e) ?? {};
    for (const name of ['value', 'checked']) if (name in props) set(e, name, props[name]);
  }
}

/** @param {Element} parent @param {Child[]} children */
function drawChildren(parent, children) {
  /** @type {Map<any, ChildNode>} */
  const keyed = new Map();
  for (const node of parent.childNodes) {
    const key = drawn.get(node)?.key;
    if (key !== undefined) keyed.set(key, node);
  }
  let at = parent.firstChild;
  for (const child of children) {
    const key = typeof child === 'string' ? undefined : child.props.key;
    /** @type {ChildNode | null | undefined} */
    let node = key === undefined ? at : keyed.get(key);
    if (node && (drawn.get(node)?.key !== key || !fits(node, child))) node = null;
    const changed = node ?? create(parent, child);
    if (changed === at) at = at.nextSibling;
    else parent.insertBefore(changed, at);
    update(changed, child);
  }
  while (at) {
    const next = at.nextSibling;
    at.remove();
    at = next;
  }
}

/** @param {ChildNode} node @param {Child} child */
function fits(node, child) {
  return typeof child === 'string'
    ? node.nodeType === Node.TEXT_NODE
    : node instanceof Element && node.localName === child.tag && drawn.has(node);
}

/** @param {Element} parent @param {Child} child @returns {ChildNode} */
function create(parent, child) {
  if (typeof child === 'string') return document.createTextNode(child);
  const svg =
    child.tag === 'svg' ||
    (parent.namespaceURI === 'http://www.w3.org/2000/svg' && parent.localName !== 'foreignObject');
  const e = svg ? document.createElementNS('http://www.w3.org/2000/svg', child.tag) : document.createElement(child.tag);
  drawn.set(e, {});
  return e;
}

/** @param {ChildNode} node @param {Child} child */
function update(node, child) {
  if (typeof child === 'string') {
    if (node.nodeValue !== child) node.nodeValue = child;
    return;
  }
  const e = /** @type {any} */ (node);
  if (!child.props.foreign) drawChildren(e, child.children);
  const before = drawn.get(node) ?? {};
  for (const name of Object.keys(before)) if (!(name in child.props)) set(e, name, null);
  for (const [name, value] of Object.entries(child.props)) if (before[name] !== value) set(e, name, value);
  drawn.set(node, child.props);
}

/** @param {any} e @param {string} name @param {any} value */
function set(e, name, value) {
  if (name === 'key' || name === 'foreign') return;
  if (name === 'ref') value?.(e);
  else if (name.startsWith('on')) e[name] = value;
  else if (live.has(name) && name in e) {
    const wanted = value ?? (name === 'value' ? '' : false);
    if (e[name] !== wanted) e[name] = wanted; // else the caret would move
  } else if (value === null || value === undefined || value === false) e.removeAttribute(name);
  else e.setAttribute(name, value === true ? '' : String(value));
}
