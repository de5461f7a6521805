// Learns from the broker's stream of events that something has changed, between two looks at it.

import { root } from './api.js';

const kinds = 'queue,exchange,binding,connection,consumer,vhost,user,permission,topic,policy,parameter,alarm,job';

/**
 * Calls changed for each event while the page can be seen. A browser has six connections for all pages of
 * a broker, so a page in the background keeps none. Without the stream, the page still looks every few seconds.
 */
export class Live {
  /** @param {() => void} changed */
  constructor(changed) {
    this.changed = changed;
    this.wanted = false;
    /** @type {EventSource | null} */
    this.source = null;
    document.addEventListener('visibilitychange', () => this.want(this.wanted));
  }

  /** @param {boolean} wanted */
  want(wanted) {
    this.wanted = wanted;
    const now = wanted && document.visibilityState === 'visible';
    if (now && !this.source) {
      this.source = new EventSource(`${root}/api/events/stream?events=${kinds}`);
      this.source.onmessage = this.changed;
    } else if (!now) {
      this.source?.close();
      this.source = null;
    }
  }
}
