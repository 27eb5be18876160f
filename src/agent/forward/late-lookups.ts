import type { Agent, ClientRequest } from 'node:http';
import { onAbort } from '../../client/calls/ending.ts';
import type { Facilities } from '../../client/calls/facilities.ts';

export const lateLookupLimits = {
  /** While this many lookups are late at a member, further lookups open no connection to it. */
  count: 8,
  /** A late lookup keeps its connection for this time. After a network cut, remembered answers can last that much longer. */
  keepMs: 5_000,
};

/**
 * Keeps the lookups of a host from overloading a member that was slow for a moment. A lookup is late if the agent has stopped
 * waiting for its response. If each late lookup closed its connection, the next lookup would open another one. The member
 * would then stay busy with the handshakes of lookups that are already given up, and heartbeats could not connect either.
 * Only lookups with a remembered answer take part, so the wait for a connection fails no lookup.
 */
export class LateLookups {
  readonly #connections: Agent;
  readonly #facilities: Facilities;
  readonly #waiting = new Set<() => void>();
  #count = 0;

  constructor(connections: Agent, facilities: Facilities) {
    this.#connections = connections;
    this.#facilities = facilities;
  }

  /** Returns whether a lookup must wait for the connection of another one. */
  get mustWait(): boolean {
    if (this.#count < lateLookupLimits.count) return false;
    return !Object.values(this.#connections.freeSockets).some((sockets) => sockets?.length);
  }

  /** Resolves when another lookup has ended, or when the signal is aborted. */
  waitForPlace(signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      let stopListening = () => {};
      const begin = () => {
        this.#waiting.delete(begin);
        stopListening();
        resolve();
      };
      this.#waiting.add(begin);
      stopListening = onAbort(signal, begin);
    });
  }

  /** Gives the place of a lookup that has ended to the one that has waited longest. */
  passPlace(): void {
    const [next] = this.#waiting;
    next?.();
  }

  /** Lets a late lookup run on, so that its connection can serve further lookups. */
  keep(request: ClientRequest): void {
    this.#count++;
    const cancelTimer = this.#facilities.after(lateLookupLimits.keepMs, () => request.destroy());
    request.once('close', () => {
      cancelTimer();
      this.#count--;
    });
  }
}
