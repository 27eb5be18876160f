/** A record keeps its status while its host agent or its sync is silent. So a proof needs signs of life from that observer. */

import { needsHeartbeats } from '../../shared/replicated/checks/checks.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import { sendsOwnHeartbeats } from './evidence.ts';
import { hasCode, type TargetContext } from './target.ts';

/** The latest sign of life from whoever would report the failure of an instance. */
export interface LifeSign {
  /** How messages name the observer, such as `its host agent`. */
  readonly observer: string;
  /** This text changes with each sign. */
  readonly stamp: string;
  /** A working observer gives its next sign within this time. */
  readonly intervalMs: number;
}

/** Each read is a sign that the members work. A slow read may have waited for an election, in which they record no failure. */
const readIntervalMs = 1_000;

/** Finds the signs of life for the proof of one instance. */
export class Observers {
  readonly #context: TargetContext;
  #ofSource: LifeSign | undefined;
  #mayReadSources = true;

  constructor(context: TargetContext) {
    this.#context = context;
  }

  /** Returns the latest sign that is not newer than the record, because the record can lack a failure that a newer one brings. */
  async signFor(record: InstanceRecord): Promise<LifeSign> {
    const { source, last_heartbeat, ttl } = record;
    if (needsHeartbeats(record) && !sendsOwnHeartbeats(record))
      return { observer: 'its host agent', stamp: last_heartbeat, intervalMs: ttl.heartbeat_interval * 1_000 };
    const earlier = this.#ofSource;
    this.#ofSource = source && this.#mayReadSources ? await this.#readSource(source) : undefined;
    if (this.#ofSource) return earlier ?? this.#ofSource;
    const stamp = String(this.#context.facilities.monotonicMs());
    return { observer: 'the registry', stamp, intervalMs: readIntervalMs };
  }

  async #readSource(name: string): Promise<LifeSign | undefined> {
    const { client, report, stopped: signal } = this.#context;
    try {
      const { value: sources } = await client.calls.sources.list({ signal });
      const { synced_at, takeover_after = 0 } = sources.find((each) => each.name === name) ?? {};
      return { observer: `the sync of ${name}`, stamp: synced_at ?? '', intervalMs: takeover_after * 1_000 };
    } catch (error) {
      if (!hasCode(error, 'forbidden')) throw error;
      this.#mayReadSources = false;
      report(
        `warning: this token may not read the sources, so the restart cannot notice if the sync of ${name} stops. For that, use a token without --read-services`,
      );
      return undefined;
    }
  }
}
