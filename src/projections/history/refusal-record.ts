import type { Refusals, RefusedHeartbeats } from '../../shared/model/causes/refused-heartbeats.ts';
import type { Instance } from '../../shared/replicated/machine.ts';
import { ownerOf } from '../../shared/replicated/owners.ts';

/** An address names at most this many instances, so that it cannot displace the refusals of other addresses. */
const maxOfAddress = 50;
const maxAddresses = 200;

/** A refusal after a pause of this length begins a new period. */
const pauseMs = 600_000;

/** A report to the other members has at most this many refusals. Each stays in the reports for a few seconds. */
const maxReported = 50;
const reportedMs = 5_000;

/** The keys of refusals that name no instance. Those of a token are kept apart, so that no other error hides them. */
const unnamed = { token: 'token', other: 'other' } as const;

/** Remembers the heartbeats that this member has refused, and those that the other members have reported. */
export class RefusalRecord implements Refusals {
  /** The refusals of each address by instance. The address with the latest refusal is last. */
  readonly #addresses = new Map<string, Map<string, RefusedHeartbeats>>();
  /** This member's own refusals that the others may not know yet, with the latest last. */
  readonly #news = new Set<RefusedHeartbeats>();

  /** Notes a refusal by this member. */
  add(refusal: Omit<RefusedHeartbeats, 'firstMs' | 'lastMs'>, nowMs: number): void {
    const { before, after } = this.#merge({ ...refusal, firstMs: nowMs, lastMs: nowMs });
    if (before) this.#news.delete(before);
    this.#news.add(after);
    const [oldest] = this.#news;
    if (oldest && this.#news.size > maxReported) this.#news.delete(oldest);
  }

  /** Returns this member's latest refusals, for its report to the other members. */
  news(nowMs: number): readonly RefusedHeartbeats[] {
    return [...this.#news].filter(({ lastMs }) => nowMs - lastMs <= reportedMs);
  }

  /** Notes the refusals in the report of another member. */
  heard(refusals: readonly RefusedHeartbeats[]): void {
    for (const refusal of refusals.slice(0, maxReported)) this.#merge(refusal);
  }

  /**
   * A refused batch names no instance. It is attributed to one only if it came from an IPv4 address in the instance's
   * registration, or if the refusals began within two heartbeat intervals after the last accepted heartbeat.
   * Only a refused token is attributed by that time, because errors such as a missing leader reach all senders at once.
   */
  of(instance: Instance, noticedMs = Number.POSITIVE_INFINITY): RefusedHeartbeats | undefined {
    const { lastHeartbeatMs, registration } = instance;
    // A member renews its own instance without a request, so no refusal can be about it.
    if (ownerOf(registration) === 'member') return undefined;
    const key = keyOf(registration);
    // An error that passed early, as during an election, left the instance enough time for another heartbeat.
    const lateMs = lastHeartbeatMs + 500 * registration.ttl.unhealthy_after;
    const fits = ({ firstMs, lastMs, error }: RefusedHeartbeats) =>
      lastMs > (error ? lateMs : lastHeartbeatMs) && firstMs <= noticedMs;
    let fromItsHost: RefusedHeartbeats | undefined;
    let whenDue: RefusedHeartbeats | undefined;
    for (const refusals of this.#addresses.values()) {
      const [named, batch, other] = [refusals.get(key), refusals.get(unnamed.token), refusals.get(unnamed.other)];
      if (named && !named.isRival && fits(named)) return named;
      if (other && fits(other) && runsAt(instance, other.address)) fromItsHost ??= other;
      if (!batch || batch.isRival || !fits(batch)) continue;
      const delayMs = batch.firstMs - lastHeartbeatMs;
      if (runsAt(instance, batch.address)) fromItsHost = batch;
      else if (delayMs >= 0 && delayMs <= 2_000 * registration.ttl.heartbeat_interval) whenDue = batch;
    }
    return fromItsHost ?? whenDue;
  }

  rivalsSince(sinceMs: number): readonly RefusedHeartbeats[] {
    return [...this.#addresses.values()].flatMap((refusals) =>
      [...refusals.values()].filter(({ isRival, lastMs }) => isRival && lastMs > sinceMs),
    );
  }

  #merge(given: RefusedHeartbeats): { before: RefusedHeartbeats | undefined; after: RefusedHeartbeats } {
    const { address } = given;
    const refusals = this.#addresses.get(address) ?? new Map<string, RefusedHeartbeats>();
    if (refusals.size >= maxOfAddress) {
      for (const [key, { lastMs }] of refusals) if (given.lastMs - lastMs > pauseMs) refusals.delete(key);
    }
    const hasRoom = refusals.size < maxOfAddress || refusals.has(keyOf(given));
    const refusal = hasRoom ? given : { ...given, name: '', id: '' };
    const before = refusals.get(keyOf(refusal));
    const after = before && refusal.firstMs - before.lastMs <= pauseMs ? joined(before, refusal) : refusal;
    refusals.set(keyOf(refusal), after);
    this.#addresses.delete(address);
    this.#addresses.set(address, refusals);
    const [oldest = ''] = this.#addresses.keys();
    if (this.#addresses.size > maxAddresses) this.#addresses.delete(oldest);
    return { before, after };
  }
}

function keyOf({ name, id, error }: Pick<RefusedHeartbeats, 'name' | 'id' | 'error'>): string {
  if (name === '') return error ? unnamed.other : unnamed.token;
  return `${name}/${id}`;
}

function joined(one: RefusedHeartbeats, other: RefusedHeartbeats): RefusedHeartbeats {
  return { ...other, firstMs: Math.min(one.firstMs, other.firstMs), lastMs: Math.max(one.lastMs, other.lastMs) };
}

/** Returns whether an interface of the instance has this IPv4 address as its host. */
function runsAt({ registration }: Instance, address: string): boolean {
  return Object.values(registration.interfaces).some((text) => text?.split(/[/:@]/).includes(address));
}
