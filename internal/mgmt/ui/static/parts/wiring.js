// What leads where in a virtual host: exchanges, queues, and all the ways between them.

/** Part of the names of the exchanges and queues in which the Go package reliable keeps messages that it tries again. */
const delayNetwork = 'wrn.v1';

/**
 * @typedef {{id: string, kind: 'exchange' | 'queue' | 'delays' | 'consumer', name: string, detail: string, rate: number}} Node
 * @typedef {{from: string, to: string, kind: 'binding' | 'dead' | 'alternate' | 'delivery', label: string}} Way
 */

/** @param {string} name */
const inNetwork = (name) => name.startsWith(delayNetwork) || name.includes(`.${delayNetwork}`);

/**
 * wiring makes a graph of what the API lists. The delay network is one node. Exchanges that lead nowhere,
 * and to which nothing leads, are left out.
 * @param {any[]} exchanges
 * @param {any[]} queues
 * @param {any[]} bindings
 * @returns {{nodes: Node[], ways: Way[]}}
 */
export function wiring(exchanges, queues, bindings) {
  /** @type {Map<string, Node>} */
  const nodes = new Map();
  /** @type {Map<string, Way>} */
  const ways = new Map();
  /** @param {string} kind @param {string} name */
  const idOf = (kind, name) => (inNetwork(name) ? 'delays' : `${kind} ${name}`);
  for (const x of exchanges)
    if (!inNetwork(x.name))
      nodes.set(idOf('exchange', x.name), {
        id: idOf('exchange', x.name),
        kind: 'exchange',
        name: x.name,
        detail: x.type,
        rate: x.message_stats?.publish_in_details?.rate ?? 0, // of what is published to it directly
      });
  for (const q of queues)
    if (!inNetwork(q.name))
      nodes.set(idOf('queue', q.name), {
        id: idOf('queue', q.name),
        kind: 'queue',
        name: q.name,
        detail: String(q.messages ?? 0),
        rate: q.message_stats?.publish_details?.rate ?? 0, // of all messages that reach it
      });
  if ([...exchanges, ...queues].some((x) => inNetwork(x.name)))
    nodes.set('delays', { id: 'delays', kind: 'delays', name: '', detail: '', rate: 0 });

  /** Ways between the same two are drawn once. @param {string} from @param {string} to @param {Way['kind']} kind @param {string} label */
  const add = (from, to, kind, label) => {
    if (from === to || !nodes.has(from) || !nodes.has(to)) return;
    const key = `${from}\n${to}\n${kind}`;
    const known = ways.get(key);
    if (!known) ways.set(key, { from, to, kind, label });
    else if (!known.label.split(', ').includes(label)) known.label += `, ${label}`;
  };
  for (const b of bindings)
    if (b.source !== '')
      add(idOf('exchange', b.source), idOf(b.destination_type, b.destination), 'binding', b.routing_key);
  for (const q of queues) {
    const policy = q.effective_policy_definition ?? {};
    const exchange = q.arguments?.['x-dead-letter-exchange'] ?? policy['dead-letter-exchange'];
    const key = q.arguments?.['x-dead-letter-routing-key'] ?? policy['dead-letter-routing-key'];
    if (exchange === '') add(idOf('queue', q.name), idOf('queue', key ?? q.name), 'dead', '');
    else if (exchange !== undefined) add(idOf('queue', q.name), idOf('exchange', exchange), 'dead', key ?? '');
  }
  for (const x of exchanges) {
    const alternate = x.arguments?.['alternate-exchange'];
    if (alternate !== undefined) add(idOf('exchange', x.name), idOf('exchange', alternate), 'alternate', '');
  }
  const used = new Set([...ways.values()].flatMap((w) => [w.from, w.to]));
  return { nodes: [...nodes.values()].filter((x) => x.kind === 'queue' || used.has(x.id)), ways: [...ways.values()] };
}

/**
 * around is what is connected with the nodes whose names have a text in them, over any number of ways.
 * @param {{nodes: Node[], ways: Way[]}} graph
 * @param {string} text
 * @param {number} most nodes that are kept
 */
export function around(graph, text, most) {
  const found = new Set(graph.nodes.filter((x) => x.name.toLowerCase().includes(text.toLowerCase())).map((x) => x.id));
  if (text) {
    for (let before = -1; before < found.size;) {
      before = found.size;
      for (const w of graph.ways) {
        if (found.has(w.from)) found.add(w.to);
        else if (found.has(w.to)) found.add(w.from);
      }
    }
  }
  const kept = graph.nodes.filter((x) => found.has(x.id)).slice(0, most);
  const ids = new Set(kept.map((x) => x.id));
  return {
    nodes: kept,
    ways: graph.ways.filter((w) => ids.has(w.from) && ids.has(w.to)),
    left: found.size - kept.length,
  };
}
