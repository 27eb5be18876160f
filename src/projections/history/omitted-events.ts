/**
 * The history on disk omits the routine changes of a mass restart (`mass-restarts.ts`), and stores only their revisions and
 * times. A reader finds a placeholder for each of these revisions, so the events of a page are always consecutive. No
 * filter matches a placeholder, and it is no local event.
 */

import type { Instance, RegistryEvent } from '../../shared/replicated/machine.ts';
import { registrationFromJson } from '../../shared/replicated/stored/logged-registration.ts';

/** No region can have this name. */
const nowhere = '(omitted)';

const nobody: Instance = {
  registration: registrationFromJson(
    `{"name":"","id":"","version":"","interfaces":{},"source":"${nowhere}","datacenter":"${nowhere}","distance":0,"metadata":{},"ttl":{}}`,
  ),
  status: 'unknown',
  leaseId: 0,
  registeredAtMs: 0,
  lastHeartbeatMs: 0,
  leaseRenewedAtMs: 0,
  lastHeartbeatIndex: 0,
  revision: 0,
};

export class OmittedEvent implements RegistryEvent {
  readonly type = 'status';
  readonly instance = nobody;
  readonly previous = nobody;
  readonly revision: number;
  readonly atMs: number;

  constructor(revision: number, atMs: number) {
    this.revision = revision;
    this.atMs = atMs;
  }
}

export const isOmitted = (event: RegistryEvent): boolean => event instanceof OmittedEvent;

export const isKept = (event: RegistryEvent): boolean => !isOmitted(event);

/** Consecutive omitted events with the same time. */
export type Omission = [firstRevision: number, count: number, atMs: number];

export function omissionsIn(events: readonly RegistryEvent[]): Omission[] {
  const omissions: Omission[] = [];
  for (const event of events) {
    if (isKept(event)) continue;
    const last = omissions.at(-1);
    if (last && last[0] + last[1] === event.revision && last[2] === event.atMs) last[1]++;
    else omissions.push([event.revision, 1, event.atMs]);
  }
  return omissions;
}

/** Returns the kept events and the placeholders together, by ascending revision. */
export function withPlaceholders(kept: readonly RegistryEvent[], omissions: readonly Omission[]): RegistryEvent[] {
  const events: RegistryEvent[] = [];
  let next = 0;
  for (const [firstRevision, count, atMs] of omissions) {
    while ((kept[next]?.revision ?? firstRevision) < firstRevision) events.push(kept[next++] as RegistryEvent);
    for (let at = 0; at < count; at++) events.push(new OmittedEvent(firstRevision + at, atMs));
  }
  return events.concat(kept.slice(next));
}
