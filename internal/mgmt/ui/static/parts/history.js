// What the broker's numbers have been in the last hour, for the charts.

const spanMillis = 60 * 60 * 1000;

/** Asks the API for what it remembers of the last hour, a value a minute. */
const lastHour = { lengths_age: 3600, lengths_incr: 60, msg_rates_age: 3600, msg_rates_incr: 60 };

/** @typedef {{at: number, values: Record<string, number>}} Sample */

/** Samples of an hour, oldest first. */
export class History {
  constructor() {
    /** @type {Sample[]} */
    this.samples = [];
  }

  /** What to ask the API for: once for its memory, and then for the present only. */
  get query() {
    return this.samples.length ? {} : lastHour;
  }

  /**
   * look adds what the API says of a queue or of the whole broker.
   * @param {number} at milliseconds
   * @param {any} lengths its members messages_ready and the like
   * @param {any} [stats] its message_stats
   * @param {Record<string, number>} [others]
   */
  look(at, lengths, stats = {}, others = {}) {
    const first = !this.samples.length;
    if (first) this.samples = remembered(lengths, stats);
    /** @type {Record<string, number>} */
    const values = {
      ready: lengths.messages_ready ?? 0,
      unacked: lengths.messages_unacknowledged ?? 0,
      publish: stats.publish_details?.rate ?? 0,
      deliver: stats.deliver_get_details?.rate ?? 0,
      ack: stats.ack_details?.rate ?? 0,
      ...others,
    };
    // The broker measures these only while somebody looks, so at first they are 0, and the line would fall to it.
    if (first) for (const name of ['publish', 'deliver', 'ack']) if (!values[name]) delete values[name];
    this.add(at, values);
  }

  /** @param {number} at milliseconds @param {Record<string, number>} values */
  add(at, values) {
    this.samples.push({ at, values });
    const old = this.samples.findIndex((s) => s.at >= at - spanMillis);
    if (old > 0) this.samples.splice(0, old);
  }
}

/** The samples in an answer to lastHour: lengths as they were, and rates from what was counted. @param {any} lengths @param {any} stats */
export function remembered(lengths, stats) {
  /** @type {Map<number, Sample>} */
  const samples = new Map();
  /** @param {number} at @param {string} name @param {number} value */
  const put = (at, name, value) => {
    const sample = samples.get(at) ?? { at, values: {} };
    sample.values[name] = value;
    samples.set(at, sample);
  };
  /** @param {any} details @returns {{sample: number, timestamp: number}[]} the newest first */
  const of = (details) => details?.samples ?? [];
  for (const s of of(lengths.messages_ready_details)) put(s.timestamp, 'ready', s.sample);
  for (const s of of(lengths.messages_unacknowledged_details)) put(s.timestamp, 'unacked', s.sample);
  for (const [name, details] of [
    ['publish', stats.publish_details],
    ['deliver', stats.deliver_get_details],
    ['ack', stats.ack_details],
  ]) {
    of(details).forEach((s, i, all) => {
      const before = all[i + 1];
      if (before)
        put(s.timestamp, name, Math.max(0, ((s.sample - before.sample) * 1000) / (s.timestamp - before.timestamp)));
    });
  }
  return [...samples.values()].sort((a, b) => a.at - b.at);
}
