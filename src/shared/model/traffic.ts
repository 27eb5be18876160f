/**
 * The one table that says which instances get traffic through which interface. The interfaces, the manual and
 * `test/server/api/traffic.gate.test.ts` all follow it. A new interface adds a column to `TrafficRow`, and the compiler
 * then asks for the rest. `replicated/conditions.ts` finds the states of an instance, which are the rows.
 */

import type { CheckStatus } from '../replicated/checks/checks.ts';
import { type Condition, conditionOfRecord, type TrafficState } from '../replicated/conditions.ts';
import type { InstanceRecord } from '../replicated/records.ts';

/** An interface returns the instances with the lowest number that a service has. So 2 is a fallback for 1, and 3 for both. */
export type Choice = number;

export const firstChoice: Choice = 1;

/** The interface does not return the instance, even if the service has no other one. */
export const never: Choice = Number.POSITIVE_INFINITY;

export interface TrafficRow {
  /** The TypeScript client and the Python client, when a program asks for one instance. */
  readonly clients: Choice;
  readonly dns: Choice;
  /** xDS also sends the fallbacks, with a lower priority, so that a client can use them if it cannot reach the others. */
  readonly xds: Choice;
  /** Consul's API lists every instance with a status, and `?passing` returns only those that are `passing`. */
  readonly consul: Exclude<CheckStatus, 'unknown'>;
  /** Prometheus scrapes every instance, because the metrics of a failing instance matter most. */
  readonly prometheus: Choice;
  /** The tool `find_capability`, and the MCP registry's list of servers. `wait_for` chooses alike among those that are `up`. */
  readonly mcp: Choice;
}

export type TrafficInterface = keyof TrafficRow;

export const traffic: Readonly<Record<TrafficState, TrafficRow>> = {
  up: { clients: 1, dns: 1, xds: 1, consul: 'passing', prometheus: 1, mcp: 1 },
  warning: { clients: 1, dns: 1, xds: 1, consul: 'warning', prometheus: 1, mcp: 1 },
  presumed: { clients: 1, dns: 1, xds: 1, consul: 'passing', prometheus: 1, mcp: 1 },
  unknown: { clients: 3, dns: 2, xds: 2, consul: 'warning', prometheus: 1, mcp: never },
  unchecked: { clients: 3, dns: never, xds: never, consul: 'critical', prometheus: 1, mcp: never },
  unhealthy: { clients: 4, dns: never, xds: never, consul: 'critical', prometheus: 1, mcp: never },
  draining: { clients: 2, dns: 3, xds: 3, consul: 'critical', prometheus: 1, mcp: 2 },
  maintenance: { clients: 2, dns: never, xds: never, consul: 'critical', prometheus: 1, mcp: 2 },
};

/** The names of the interfaces in the manual and in messages. */
export const interfaceNames: Readonly<Record<TrafficInterface, string>> = {
  clients: "Manifest's clients",
  dns: 'DNS',
  xds: 'xDS',
  consul: "Consul's API",
  prometheus: 'Prometheus',
  mcp: 'MCP',
};

export const trafficInterfaces = Object.keys(interfaceNames) as readonly TrafficInterface[];

/** Returns the number of an instance at an interface. An instance that drains and is not up comes after each of these alone. */
export function choiceOf({ health, drain }: Condition, through: TrafficInterface): Choice {
  const byHealth = cellOf(health, through);
  if (drain === null) return byHealth;
  const byDrain = cellOf(drain, through);
  return Math.max(byHealth, byDrain) + (Math.min(byHealth, byDrain) > firstChoice ? 0.5 : 0);
}

function cellOf(state: TrafficState, through: TrafficInterface): Choice {
  if (through !== 'consul') return traffic[state][through];
  return traffic[state].consul === 'passing' ? firstChoice : never;
}

/** Returns the records of one service that get traffic through an interface, in their given order. */
export function chosenRecords(records: readonly InstanceRecord[], through: TrafficInterface): InstanceRecord[] {
  const choices = records.map((record) => choiceOf(conditionOfRecord(record), through));
  const best = choices.reduce((lowest, choice) => Math.min(lowest, choice), never);
  return best === never ? [] : records.filter((_, position) => choices[position] === best);
}
