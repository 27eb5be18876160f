import { GroupedSets } from '../../shared/replicated/collections/grouped-sets.ts';
import { hashOfText } from '../../shared/replicated/collections/hashes.ts';
import { nodeInstanceKey } from '../../shared/replicated/consul/node-instance-key.ts';
import { shortFailureMs } from '../../shared/replicated/drains/runs.ts';
import { capabilitiesAt, firstLevel } from '../../shared/replicated/feature-levels.ts';
import type { CommandResult, Tombstone } from '../../shared/replicated/machine.ts';
import type { Departure } from './drains/departures.ts';
import { type RememberedRequest, type RequestLine, RequestPacker } from './request-lines.ts';
import { RestartTombstones } from './restart-tombstones.ts';

export type { RememberedRequest };

/**
 * How long the state machine remembers tombstones and the results of requests, and how many of them. The limits must be
 * equal on all members, or their states would differ.
 */
export interface RegistryLimits {
  /** How long a tombstone is kept, measured on the lease clock. */
  readonly tombstoneMs: number;
  readonly tombstoneMax: number;
  readonly requestMemoryMs: number;
  readonly requestMemoryMax: number;
}

export const defaultRegistryLimits: RegistryLimits = {
  tombstoneMs: 10 * 60_000,
  tombstoneMax: 50_000,
  requestMemoryMs: 60_000,
  requestMemoryMax: 50_000,
};

/**
 * Tombstones with a drain do not age, and a member refuses new instances while its tombstones take too much memory. So
 * this many of the largest such tombstones must fit into that memory, or the member would refuse new instances for ever.
 */
export const maxDrainedTombstones = 10_000;

/** Such tombstones can keep a whole drain, so their estimated memory has a limit too. */
export const maxDrainedBytes = 16_000_000;

/** The name of a node can be long. So the other tombstones and the departures have limits too. */
export const maxTombstoneBytes = 32_000_000;
export const maxDepartureBytes = 8_000_000;

/** The removals from nodes are kept for long enough to recognise a crash loop. */
const departureMs = 5 * shortFailureMs;
export const maxDepartures = 5_000;

interface Aging {
  readonly atLeaseMs: number;
}

type Key = string | number;

interface Queued<T> {
  readonly key: Key;
  readonly entry: T;
}

/** A queue that is shorter than this is not cleared of its deleted entries, because that would save too little. */
const sweepFrom = 1_024;

/**
 * A map that forgets its oldest entries when they exceed an age on the lease clock, or when it has too many. It is
 * deterministic, because it is part of the replicated state. A separate queue finds the oldest entry. The iterator of a
 * `Map` would have to skip all deleted entries at its front, and would thus get slower as more entries are forgotten.
 */
class AgingMap<T extends Aging> {
  readonly #entries = new Map<Key, T>();
  /** The entries in the order of their age, starting at `#oldest`. Some may have been deleted or replaced since. */
  #queue: (Queued<T> | null)[] = [];
  #oldest = 0;
  readonly #maxAgeMs: number;
  readonly #maxCount: number;
  readonly #bytesOf: (entry: T) => number;
  #bytes = 0;

  constructor(maxAgeMs: number, maxCount: number, bytesOf: (entry: T) => number) {
    this.#bytesOf = bytesOf;
    this.#maxAgeMs = maxAgeMs;
    this.#maxCount = maxCount;
  }

  get(key: Key): T | undefined {
    return this.#entries.get(key);
  }

  /** The estimated heap memory of all entries. */
  get bytes(): number {
    return this.#bytes;
  }

  delete(key: Key): void {
    const entry = this.#entries.get(key);
    if (!entry) return;
    this.#entries.delete(key);
    this.#bytes -= this.#bytesOf(entry);
  }

  /** Adds or replaces an entry, which then counts as the newest. */
  add(key: Key, entry: T): void {
    this.delete(key);
    this.#entries.set(key, entry);
    this.#bytes += this.#bytesOf(entry);
    this.#queue.push({ key, entry });
    if (this.#queue.length >= sweepFrom && this.#queue.length > 2 * this.#entries.size) this.#sweep();
  }

  /** Returns the entries with the oldest first. */
  values(): T[] {
    return [...this.#entries.values()];
  }

  forget(leaseMs: number, maxBytes = Number.POSITIVE_INFINITY, onForgotten?: (entry: T) => void): void {
    for (;;) {
      const oldest = this.#queue[this.#oldest];
      if (!oldest) return;
      const fits = this.#entries.size <= this.#maxCount && this.#bytes <= maxBytes;
      if (fits && leaseMs - oldest.entry.atLeaseMs <= this.#maxAgeMs) return;
      if (this.#isListed(oldest)) {
        this.delete(oldest.key);
        onForgotten?.(oldest.entry);
      }
      // Clearing the slot frees the memory of the entry now, and not only at the next sweep.
      this.#queue[this.#oldest++] = null;
    }
  }

  #isListed(queued: Queued<T> | null): boolean {
    return queued !== null && this.#entries.get(queued.key) === queued.entry;
  }

  #sweep(): void {
    this.#queue = this.#queue.slice(this.#oldest).filter((queued) => this.#isListed(queued));
    this.#oldest = 0;
  }
}

/** The estimated memory of a tombstone, not counting its service name and instance id. */
const bytesPerTombstone = 250;

/** The name and the id count twice, because the key of the map also contains them. */
const memoryOfTombstone = ({ name, id, drain, kept, node = '' }: Tombstone) =>
  bytesPerTombstone +
  node.length +
  2 * (name.length + id.length) +
  (drain ? 2 * JSON.stringify(drain).length : 0) +
  (kept ? 2 * JSON.stringify(kept).length : 0);

const memoryOfDeparture = (departure: Departure): number => bytesPerTombstone + 2 * JSON.stringify(departure).length;

const keyOf = (name: string, id: string) => `${name}/${id}`;

/** Remembers recently removed instances, so that a heartbeat for one of them is told so (late heartbeat). */
export class Tombstones {
  readonly #tombstones: AgingMap<Tombstone>;
  /** A tombstone with a drain does not age, because only the end of the drain may put the instance back into use. */
  readonly #drained: AgingMap<Tombstone>;
  readonly #restarts = new RestartTombstones();
  readonly #departures = new AgingMap(departureMs, maxDepartures, memoryOfDeparture);
  readonly #departuresByNode = new GroupedSets<Departure>();

  constructor(limits: RegistryLimits) {
    this.#tombstones = new AgingMap(limits.tombstoneMs, limits.tombstoneMax, memoryOfTombstone);
    const maxDrained = Math.min(limits.tombstoneMax, maxDrainedTombstones);
    this.#drained = new AgingMap(Number.POSITIVE_INFINITY, maxDrained, memoryOfTombstone);
  }

  get bytes(): number {
    return this.#tombstones.bytes + this.#drained.bytes + this.#departures.bytes;
  }

  find(name: string, id: string): Tombstone | undefined {
    if (this.#tombstones.bytes === 0 && this.#drained.bytes === 0) return undefined;
    const key = keyOf(name, id);
    return this.#tombstones.get(key) ?? this.#drained.get(key);
  }

  add(tombstone: Tombstone): void {
    const { name, id, drain, kept } = tombstone;
    this.clear(name, id);
    (drain || kept ? this.#drained : this.#tombstones).add(keyOf(name, id), tombstone);
    this.#restarts.change('add', tombstone);
  }

  clear(name: string, id: string): void {
    if (this.#tombstones.bytes > 0) this.#tombstones.delete(keyOf(name, id));
    const drained = this.#drained.bytes > 0 ? this.#drained.get(keyOf(name, id)) : undefined;
    if (!drained) return;
    this.#drained.delete(keyOf(name, id));
    this.#restarts.change('delete', drained);
  }

  all(): Tombstone[] {
    return [...this.#tombstones.values(), ...this.#drained.values()];
  }

  addDeparture(departure: Departure): void {
    this.#departures.add(String(departure.leaseId), departure);
    this.#departuresByNode.add(departure.node, departure);
  }

  /** Returns the recent removals from one node, with the oldest first. */
  departuresFrom(node: string): Departure[] {
    return [...this.#departuresByNode.of(node)];
  }

  /** Returns the recent removals from all nodes, with the oldest first. */
  departures(): Departure[] {
    return this.#departures.values();
  }

  get restarts(): Omit<RestartTombstones, 'change'> {
    return this.#restarts;
  }

  ofNode(node: string): Tombstone | undefined {
    if (this.#drained.bytes === 0) return undefined;
    const { name, id } = nodeInstanceKey(node);
    return this.find(name, id);
  }

  /** @param onDropped is called for each drain that is lost, because too many tombstones have one */
  forget(leaseMs: number, has = capabilitiesAt(firstLevel), onDropped?: (tombstone: Tombstone) => void): void {
    this.#tombstones.forget(leaseMs, has.tombstoneByteLimits ? maxTombstoneBytes : undefined);
    this.#departures.forget(leaseMs, has.tombstoneByteLimits ? maxDepartureBytes : undefined, (departure) =>
      this.#departuresByNode.delete(departure.node, departure),
    );
    this.#drained.forget(leaseMs, has.keptDrains ? maxDrainedBytes : undefined, (tombstone) => {
      this.#restarts.change('delete', tombstone);
      if (has.keptDrains && (tombstone.drain || tombstone.kept?.settings)) onDropped?.(tombstone);
    });
  }
}

/**
 * Remembers the results of recent commands by request id, so that a command that reaches the log twice is applied only
 * once (duplicate retry).
 */
export class RequestMemory {
  readonly #requests: AgingMap<RequestLine>;
  /** The latest request for each hash whose requests have their ids as keys. */
  readonly #sharedHashes: AgingMap<RequestLine>;
  readonly #packer = new RequestPacker();

  constructor(limits: RegistryLimits) {
    this.#requests = new AgingMap(limits.requestMemoryMs, limits.requestMemoryMax, ({ bytes }) => bytes);
    this.#sharedHashes = new AgingMap(limits.requestMemoryMs, limits.requestMemoryMax, () => 0);
  }

  get bytes(): number {
    return this.#requests.bytes;
  }

  find(requestId: string): CommandResult | undefined {
    const request = (this.#requests.get(requestId) ?? this.#requests.get(hashOfText(requestId)))?.toJSON();
    return request?.requestId === requestId ? request.result : undefined;
  }

  remember(request: RememberedRequest): void {
    const line = this.#packer.lineOf(request);
    this.#requests.add(this.#keyOf(line), line);
  }

  /** The key is a hash, which takes no memory of its own. It is the id itself if another request has that hash. */
  #keyOf(line: RequestLine): Key {
    const holder = this.#requests.get(line.idHash);
    if (!holder && !this.#sharedHashes.get(line.idHash)) return line.idHash;
    const { requestId } = line;
    if (holder?.requestId === requestId) return line.idHash;
    this.#sharedHashes.add(line.idHash, line);
    return requestId;
  }

  all(): RememberedRequest[] {
    return this.#requests.values();
  }

  forget(leaseMs: number): void {
    this.#requests.forget(leaseMs);
    this.#sharedHashes.forget(leaseMs);
  }
}
