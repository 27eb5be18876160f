import { sleep } from '../../../src/client/calls/facilities.ts';
import type { ChangeEvent } from '../../../src/shared/model/results.ts';
import type { ClusterStatus } from '../../../src/shared/model/service.ts';
import { RegistryError } from '../../../src/shared/replicated/errors.ts';
import type { InstanceRecord } from '../../../src/shared/replicated/records.ts';
import type { RegionCalls } from '../../../src/sync/regions/region-follower.ts';
import { facilities, read } from '../local-registry.ts';

/** A peer region whose state is a map. */
export class Region implements RegionCalls {
  readonly records = new Map<string, InstanceRecord>();
  datacenter = 'us';
  isDown = false;
  refusesToken = false;
  /** The watches up to this number deliver nothing, like connections that are dead. */
  deadWatches = 0;
  watches = 0;
  /** A watch breaks before the event `synced`. */
  breaksState = false;
  revision = 100;
  #founding = 100;
  #events: ChangeEvent[] = [];
  #changed = new AbortController();

  put(id: string, more: object = {}): void {
    const record = { name: 'web', id, version: '1.0.0', interfaces: {}, metadata: {}, status: 'up', ...more };
    this.#publish(this.records.has(id) ? 'updated' : 'registered', record as InstanceRecord);
    this.records.set(id, record as InstanceRecord);
  }

  remove(id: string): void {
    this.#publish('deregistered', this.records.get(id) as InstanceRecord);
    this.records.delete(id);
  }

  loseData(): void {
    this.records.clear();
    this.#events = [];
    this.#founding = this.revision += 1_000;
    this.deadWatches = this.watches;
  }

  #publish(type: ChangeEvent['type'], record: InstanceRecord): void {
    this.#events.push({ type, record, revision: ++this.revision });
    this.#changed.abort();
    this.#changed = new AbortController();
  }

  #check(): void {
    if (this.isDown) throw new RegistryError('service_unavailable', 'down');
    if (this.refusesToken) throw new RegistryError('unauthorized', 'wrong token');
  }

  async status() {
    this.#check();
    return { datacenter: this.datacenter } as ClusterStatus;
  }

  async list() {
    this.#check();
    return read({ instances: [], total: 0, next: null }, this.revision);
  }

  async *watch(
    ...[{ from, progress = 15 }, { signal }]: Parameters<RegionCalls['watch']>
  ): ReturnType<RegionCalls['watch']> {
    const number = ++this.watches;
    this.#check();
    let position = from ?? 0;
    if (position < this.#founding) {
      position = this.revision;
      if (from !== undefined) yield { type: 'compacted', revision: position, new_cluster: true };
      for (const record of this.records.values()) yield { type: 'current', record };
      if (this.breaksState) throw new RegistryError('service_unavailable', 'broken');
      yield { type: 'synced', revision: position };
    }
    while (!signal?.aborted) {
      this.#check();
      if (number > this.deadWatches) {
        const [missed, revision] = [this.#events.filter((event) => event.revision > position), this.revision];
        position = revision;
        yield* missed;
        yield { type: 'progress', revision };
      }
      const stops = AbortSignal.any([this.#changed.signal, signal as AbortSignal]);
      if (number <= this.deadWatches || position === this.revision) await sleep(facilities, progress * 1_000, stops);
    }
  }
}
