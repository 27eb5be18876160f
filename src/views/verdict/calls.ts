/** Decides whom the reports of callers point to: the called instances, or a caller that is cut off (docs/calls.md). */

import { type Sliced, slice } from '../../base/slices.ts';
import {
  currentMs,
  hasMostlyFailed,
  isAlarming,
  type Testimony,
  type Witnesses,
} from '../../model/causes/call-reports.ts';
import type { InstanceHeader } from '../../model/instance-header.ts';
import type { Environment } from '../../model/records.ts';
import { standingOf } from '../../model/traffic.ts';
import type { ReadonlyCatalog } from '../../registry/catalog/catalog.ts';

export interface CallEvidence {
  readonly witnesses: Witnesses;
  /** The member's own wall clock. The clock of the state stands still while the log gets no entry. */
  readonly nowMs: number;
}

/** A current testimony, and what it means for one service. */
export interface Finding {
  /**
   * - `fails`: an instance of the service fails the caller.
   * - `disputed`: the same, but the instance answers all calls of as many other callers. Neither side is blamed.
   * - `suffers`: the caller of one of these two belongs to the service.
   * - `answers`: an instance of the service answers all calls of the caller.
   * - `excused`: the caller does not reach the service, but is cut off from others too.
   * - `cut_off`: that caller belongs to the service.
   */
  readonly role: 'fails' | 'disputed' | 'suffers' | 'answers' | 'excused' | 'cut_off';
  readonly environment: Environment | undefined;
  readonly testimony: Testimony;
}

/** The key is the name of a service. */
export type Findings = ReadonlyMap<string, readonly Finding[]>;

type Heard = Omit<Finding, 'role'>;

/** Requests share the findings for a second if the member has many testimonies. */
const sharing = { fromTestimonies: 1_000, forMs: 1_000 } as const;
const shared = new WeakMap<Witnesses, { readonly atMs: number; readonly findings: Findings }>();

export function callerKeyOf({ caller }: Testimony): string {
  return `${caller.name}/${caller.environment ?? ''}/${caller.id}`;
}

/** Returns the called instance if it serves, and has not registered again. */
export function servingSubjectOf(
  catalog: ReadonlyCatalog,
  { name, id, lease_id }: Testimony,
): InstanceHeader | undefined {
  const instance = catalog.service(name)?.headerOf(id);
  return instance?.leaseId === lease_id && standingOf(instance).serves ? instance : undefined;
}

export function* weighingCalls(catalog: ReadonlyCatalog, { witnesses, nowMs }: CallEvidence): Sliced<Findings> {
  const known = shared.get(witnesses);
  if (known && Math.abs(nowMs - known.atMs) < sharing.forMs) return known.findings;
  const byCaller = new Map<string, Heard[]>();
  let read = 0;
  for (const service of [...witnesses.services()]) {
    for (const testimony of [...witnesses.about(service)]) {
      if (slice.isOver()) yield;
      read++;
      const instance =
        nowMs - testimony.atMs < currentMs && testimony.calls > 0 && servingSubjectOf(catalog, testimony);
      if (instance)
        append(byCaller, callerKeyOf(testimony), {
          testimony,
          environment: instance.registration.metadata.environment,
        });
    }
  }
  const findings = yield* assigningRoles(catalog, [...byCaller.values()], nowMs);
  if (read >= sharing.fromTestimonies) shared.set(witnesses, { atMs: nowMs, findings });
  else shared.delete(witnesses);
  return findings;
}

/** @param callers the testimonies of each caller */
function* assigningRoles(catalog: ReadonlyCatalog, callers: readonly Heard[][], nowMs: number): Sliced<Findings> {
  const keyOf = ({ testimony, environment }: Heard) => `${testimony.name}/${environment ?? ''}`;
  /** This maps each service in each environment to the addresses of the callers that do not reach it. */
  const unreachedFrom = new Map<string, Set<string>>();
  /** This maps each instance to the number of callers with an alarm, minus those whose calls all work. */
  const votes = new Map<string, number>();
  for (const heard of callers) {
    if (slice.isOver(heard.length)) yield;
    for (const { testimony } of heard) {
      const vote = Number(isAlarming(testimony, nowMs)) - Number(testimony.failures === 0);
      votes.set(instanceKeyOf(testimony), (votes.get(instanceKeyOf(testimony)) ?? 0) + vote);
    }
    for (const each of aboutUnreached(heard))
      unreachedFrom.set(keyOf(each), (unreachedFrom.get(keyOf(each)) ?? new Set<string>()).add(each.testimony.address));
  }
  const findings = new Map<string, Finding[]>();
  for (const heard of callers) {
    if (slice.isOver(heard.length)) yield;
    if (!heard.some(({ testimony }) => isAlarming(testimony, nowMs))) continue;
    const unreached = aboutUnreached(heard);
    const services = new Set(unreached.map(({ testimony }) => testimony.name));
    const isCutOff =
      services.size > 1 &&
      unreached.some(({ testimony }) => isAlarming(testimony, nowMs)) &&
      // The network of one host cannot explain what callers on other hosts see too.
      unreached.some((each) => unreachedFrom.get(keyOf(each))?.size === 1);
    addFindings(findings, catalog, heard, isCutOff ? services : new Set(), votes, nowMs);
  }
  return findings;
}

/** Returns one caller's testimonies about the services of which no instance has answered it. */
function aboutUnreached(heard: readonly Heard[]): readonly Heard[] {
  const reached = new Set(heard.flatMap(({ testimony }) => (isUnanswered(testimony) ? [] : testimony.name)));
  return heard.filter(({ testimony }) => !reached.has(testimony.name));
}

/** @param cutOffFrom the services that the caller fails to reach because of its own network */
function addFindings(
  findings: Map<string, Finding[]>,
  catalog: ReadonlyCatalog,
  heard: readonly Heard[],
  cutOffFrom: ReadonlySet<string>,
  votes: ReadonlyMap<string, number>,
  nowMs: number,
): void {
  for (const { testimony, environment } of heard) {
    const { name, caller, failures } = testimony;
    const own = catalog.service(caller.name)?.headerOf(caller.id)?.registration.metadata ?? caller;
    if (cutOffFrom.has(name)) {
      append(findings, caller.name, { role: 'cut_off', testimony, environment: own.environment });
      append(findings, name, { role: 'excused', testimony, environment });
    } else if (isAlarming(testimony, nowMs)) {
      append(findings, name, {
        role: (votes.get(instanceKeyOf(testimony)) ?? 0) > 0 ? 'fails' : 'disputed',
        testimony,
        environment,
      });
      if (catalog.has(caller.name))
        append(findings, caller.name, { role: 'suffers', testimony, environment: own.environment });
    } else if (failures === 0) append(findings, name, { role: 'answers', testimony, environment });
  }
}

const instanceKeyOf = ({ name, id }: Testimony): string => `${name}/${id}`;

/** Any other failure has happened on an open connection, so the caller's network works. */
function isUnanswered(testimony: Testimony): boolean {
  return hasMostlyFailed(testimony) && testimony.failure === 'connection';
}

export function append<Item>(groups: Map<string, Item[]>, key: string, item: Item): void {
  const group = groups.get(key);
  if (group) group.push(item);
  else groups.set(key, [item]);
}
