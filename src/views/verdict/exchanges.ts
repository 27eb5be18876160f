/** Relates the start of one instance to the end of another, by their times, places and names. */

import type { Instance, RegistryEvent } from '../../model/machine.ts';

/** A registration and a deregistration within this time count as one step of a rolling deployment. */
export const exchangeMs = 300_000;

/**
 * At most this many addresses of an instance are compared to recognise it after a restart. Most instances have one to
 * three.
 */
const mostAddresses = 8;

export interface TimedFailure {
  readonly event: RegistryEvent;
  readonly failedMs: number;
}

/** Writes that have waited together, as during an election, get the same time. Their revisions then give the order. */
export function follows(start: RegistryEvent | undefined, failure: RegistryEvent, failedMs: number): boolean {
  if (!start) return false;
  return start.atMs === failedMs ? start.revision > failure.revision : start.atMs > failedMs;
}

/**
 * Returns a key for the environment and region of an instance. Only instances with the same key can replace each other.
 */
export function placeOf({ instance }: RegistryEvent): string {
  const { environment = '', region = '' } = instance.registration.metadata;
  return `${environment} ${region}`;
}

/**
 * Returns whether the started instance replaced the stopped instance. Instances that started together did not replace
 * each other.
 * @param firstMs the time of the first start, if the started instance was restarted
 */
export function isExchange(start: RegistryEvent, stop: RegistryEvent, firstMs = start.atMs): boolean {
  const apartMs = Math.abs(stop.atMs - start.atMs);
  return apartMs < exchangeMs && apartMs < firstMs - stop.instance.registeredAtMs;
}

/**
 * Returns the id and the network addresses by which a restarted process is recognised. Commands are omitted, because
 * all instances of a service can have the same command.
 */
export function namesOf({ registration: { id, interfaces } }: Instance): readonly string[] {
  const addresses = Object.values(interfaces).slice(0, mostAddresses);
  return [id, ...addresses.filter((each) => each.includes(':'))];
}
