import type { Member } from '../../src/member/member.ts';
import type { WatchEvent } from '../../src/shared/model/results.ts';
import type { SimulatedProcess } from './process.ts';
import type { SimulatedRandom } from './random.ts';
import { Stream } from './streams.ts';
import type { SimulatedWorld } from './world.ts';

interface Host {
  readonly process: SimulatedProcess | null;
  readonly member: Member | null;
}

/**
 * A client that keeps its position and its instances while clusters come and go. It trusts what the registry sends: only
 * `compacted` makes it drop what it knows.
 */
export class FoundingWatcher {
  readonly #world: SimulatedWorld;
  readonly #random: SimulatedRandom;
  readonly #hosts: readonly Host[];
  readonly #reconnectMs: number;
  #position: number | null = null;
  #listed = new Set<string>();
  /** Instances of the current state, until it is complete. */
  #current: Set<string> | null = null;
  #ended = false;
  #stream: Stream<WatchEvent> | null = null;

  constructor(world: SimulatedWorld, random: SimulatedRandom, hosts: readonly Host[], reconnectMs: number) {
    this.#world = world;
    this.#random = random;
    this.#hosts = hosts;
    this.#reconnectMs = reconnectMs;
    void this.#follow();
  }

  /** Ids and lease ids of the listed instances, in order. */
  get listed(): string {
    return [...this.#listed].sort().join(' ');
  }

  end(): void {
    this.#ended = true;
    this.#stream?.close();
  }

  async #follow(): Promise<void> {
    while (!this.#ended) {
      const { process, member } = this.#random.pick(this.#hosts);
      const from = this.#position;
      this.#current = from === null ? new Set() : null;
      this.#stream = new Stream(
        this.#world,
        this.#random,
        { process, member, stopping: false },
        { window: 32, takeMs: () => 0 },
        () => {},
        (registry, signal) => registry.watch(from === null ? { initial: true } : { from }, { signal }),
        (event) => this.#take(event),
      );
      await this.#stream.end;
      await new Promise<void>((resolve) => this.#world.after(this.#random.around(this.#reconnectMs), resolve));
    }
  }

  #take(event: WatchEvent): void {
    if (event.type === 'compacted') {
      this.#position = null;
      this.#current = new Set();
    } else if (event.type === 'current') this.#current?.add(describe(event.record));
    else {
      if (event.type === 'synced') this.#listed = this.#current ?? new Set();
      else if (event.type === 'registered') this.#listed.add(describe(event.record));
      this.#position = event.revision;
    }
  }
}

export function describe({ id, lease_id }: { readonly id: string; readonly lease_id: number }): string {
  return `${id}/${lease_id}`;
}
