/** Finds how many instances served before a change of a service began. */

import { type Sliced, slice } from '../../base/slices.ts';
import type { Instance, RegistryEvent } from '../../model/machine.ts';
import { isServing, isTakenAsUp } from '../../model/traffic.ts';
import { exchangeMs, placeOf } from './exchanges.ts';

type Covers = (instance: Instance) => boolean;

/** Returns by how much an event changed the number of serving instances among those that count: 1, 0 or -1. */
export function servingChangeOf({ type, instance, previous }: RegistryEvent, counts: Covers): number {
  const serves = (each: Instance | null) => each !== null && isServing(each) && counts(each);
  return Number(type !== 'expired' && type !== 'deregistered' && serves(instance)) - Number(serves(previous));
}

/**
 * Follows a change backwards through the events of a service. A change begins shortly before its first start. If it
 * removed an instance that did not serve, it reaches back to when that instance stopped serving, or started in vain. So a
 * slow drain, a bad release and its bad repair are one change.
 */
export class Change {
  /** The most instances that served together during the change. */
  peak: number;
  #serving: number;
  #fromMs: number;
  /** The removed instances that did not serve at the time that the search has reached. */
  readonly #idle = new Set<string>();

  /** @param serving how many instances served after the first event that will be taken */
  constructor(serving: number, startMs: number) {
    this.peak = serving;
    this.#serving = serving;
    this.#fromMs = startMs - exchangeMs;
  }

  includes({ atMs }: RegistryEvent): boolean {
    return atMs >= this.#fromMs || this.#idle.size > 0;
  }

  /** @param growth the result of `servingChangeOf` for the event */
  take({ type, instance, previous, atMs }: RegistryEvent, growth: number): void {
    const { id } = instance.registration;
    this.#serving -= growth;
    this.peak = Math.max(this.peak, this.#serving);
    if (growth < 0) this.#idle.delete(id);
    else if (type === 'deregistered' || type === 'expired') this.#idle.add(id);
    else if (previous === null && this.#idle.delete(id)) this.#fromMs = Math.min(this.#fromMs, atMs - exchangeMs);
  }
}

/** What it cost a service that an instance ended before it was ever ready. */
export interface FailedStart {
  readonly end: RegistryEvent;
  /** True if as many instances served at its end as before the change. */
  readonly wasExtra: boolean;
  /** True if its place has stayed empty ever since. */
  readonly isMissed: boolean;
}

/**
 * @param events the events of one service, with the latest first
 * @param ends the removals of instances that were never ready
 */
export function* weighingFailedStarts(
  events: readonly RegistryEvent[],
  ends: ReadonlySet<RegistryEvent>,
): Sliced<readonly FailedStart[]> {
  const places = new Map<string, RegistryEvent[]>();
  for (const event of ends.size > 0 ? events : []) {
    if (slice.isOver()) yield;
    const own = places.get(placeOf(event)) ?? [];
    places.set(placeOf(event), own);
    own.push(event);
  }
  const weighed: FailedStart[] = [];
  for (const own of places.values()) {
    for (const { change, failed, intended, reached } of yield* findingAttempts(own, ends)) {
      const before = Math.min(change.peak, intended);
      for (const [later, { end, serving }] of failed.entries()) {
        if (slice.isOver()) yield;
        weighed.push({ end, wasExtra: serving >= before, isMissed: later < before - reached });
      }
    }
  }
  return weighed;
}

/** A change in which starts failed. Its numbers of instances are relative to the number that serve now. */
interface Attempt {
  readonly change: Change;
  /** The latest failure comes first. */
  readonly failed: { readonly end: RegistryEvent; readonly serving: number }[];
  /** The most instances that would have served if the starts had succeeded. */
  intended: number;
  /** The most instances that have served since the latest failure, or would serve now if the new ones did not drain. */
  readonly reached: number;
}

function* findingAttempts(events: readonly RegistryEvent[], ends: ReadonlySet<RegistryEvent>): Sliced<Attempt[]> {
  const attempts: Attempt[] = [];
  const starting = new Set<string>();
  let attempt: Attempt | undefined;
  const latest = new Map<string, RegistryEvent | null>();
  let [serving, reached, heldBack] = [0, 0, 0];
  for (const event of events) {
    if (slice.isOver()) yield;
    const { id } = event.instance.registration;
    if (!attempt?.change.includes(event)) attempt = undefined;
    if (ends.has(event)) {
      attempt ??= { change: new Change(serving, event.atMs), failed: [], intended: serving, reached };
      if (attempt !== attempts.at(-1)) attempts.push(attempt);
      attempt.failed.push({ end: event, serving });
      attempt.intended = Math.max(attempt.intended, serving + starting.add(id).size);
    } else if (event.previous === null) starting.delete(id);
    const growth = servingChangeOf(event, () => true);
    attempt?.change.take(event, growth);
    serving -= growth;
    if (!latest.has(id)) latest.set(id, event);
    if (event.previous === null) {
      if (isHeldBack(latest.get(id))) heldBack++;
      latest.set(id, null);
    }
    reached = Math.max(reached, serving, heldBack);
  }
  return attempts;
}

/** Returns whether only a drain keeps the instance from serving after this event, as during the proof of a restart. */
function isHeldBack(event: RegistryEvent | null | undefined): boolean {
  if (!event || event.type === 'deregistered' || event.type === 'expired') return false;
  return isTakenAsUp(event.instance) && !isServing(event.instance);
}
