import { nodeLimitOf } from '../../shared/replicated/access/node-limits.ts';
import { type Check, isProbed } from '../../shared/replicated/checks/checks.ts';
import { environmentSpelled, isFurther } from '../../shared/replicated/environment-names.ts';
import { furtherEnvironmentsLevel } from '../../shared/replicated/environment-refusals.ts';
import type { Command } from '../../shared/replicated/machine.ts';
import type { Registration } from '../../shared/replicated/records.ts';
import { levelOfCheck, levelOfCheckField, longTimeoutLevel } from '../../shared/replicated/stored/fields.ts';
import { rowOf } from './command-table.ts';
import { boundaryOf } from './environment-boundary.ts';

/**
 * What each feature level, from `firstLevel` on, adds to the log and the snapshots. The level is part of the replicated
 * state, and the leader raises it when all members support the next one. This lets members of different releases run
 * together (docs/internals/architecture.md#feature-levels). Any change of a command, a limit or a snapshot
 * needs a new level, and must have no effect below that level.
 */
export const featureLevels: readonly string[] = [
  'registrations, heartbeats, deregistrations and expiry',
  'maintenance mode: draining instances and weights',
  'standby members, read replicas, and members that rejoin with a new data directory',
  'tokens with rights',
  "health checks, permanent instances, and registrations of Consul's API",
  "thresholds of checks, timeouts longer than the interval, failed checks that get no traffic after a restart, reasons of deregistrations and drains, the events of the registry itself, limits to environments, the right to download backups, the audit, the keys and sessions of Consul's API, locks, elected leaders, and sources",
  'instances that keep their traffic after a restart of the cluster, snapshots and pages of the history that store instances in blocks, transactions of keys with 128 operations and with get-or-empty, the option max-keys, revocations that name their caller and a fencing token, revoked locks and deleted folders in the audit, dependencies in peer regions, one election for the candidates in production and those without an environment, the reserve for locks on keys, the instances of host agents with their reported checks, guarded drains with their holders and the time of their beginning, drains of nodes, drains of restarts that outlast a removal, and instances that become unknown in the order of their services',
  'followers that keep serving while their disk is slow, one winner among simultaneous claims of a node name, refusals of drains that also hold for a delayed copy of the request, runs of restarts with their successors, a guard for restarts after a short failure, a proof after a reboot, drains and weights that outlast an expiry, mass silences, external nodes, indexes of 32 bits in new clusters, tokens of nodes, updates of tokens, invitations for hosts',
  'snapshots that store instances in columns, rosters in snapshots, expected numbers of instances, and the end of the tokens of departed hosts',
  "the alignment of the members' rosters, limits in bytes for removed instances, and separate minimums for services with one native name",
  "workers that drain together, minimums that omit dead ids, rosters that tell a drained instance from its dead predecessor, empty rosters that stay empty in a snapshot, one record in the history for the routine changes of a mass restart, a limit in bytes for lost locks, hashed names for services of Consul's API whose native names clash, the move to production of the stored instances with prod in their Meta, further environments, and tokens that read only some services",
  'ids of one process that count once and drain together, one place in a roster for the ids that a new id replaces, previews that yield their ids whatever the tokens are and hold up no drain of a node, and reserves of sessions and keys for elections',
];

/** The oldest supported feature level. Snapshots of lower levels can no longer be read. */
export const firstLevel = 4;

export const latestLevel = firstLevel + featureLevels.length - 1;

/** This level adds roles and generations to memberships. Older releases would ignore those fields. */
export const memberRolesLevel = 6;

export const checksLevel = 8;

/** This level extends health checks, and lets Consul's maintenance mode take over a drain that has no reason. */
export const extendedChecksLevel = 9;

/** This level makes the history on disk store a change of status with its registration once, and not twice. */
export const compactHistoryLevel = 9;

/** This level adds the reasons of deregistrations and drains to the log, and the events of the registry itself. */
export const causesLevel = 9;

/** This level lets a command be limited to the environments of its caller. */
const boundaryLevel = 9;

export const auditLevel = 9;

export const keysLevel = 9;

/** This level makes the quota of keys follow the option `max-keys`, and adds a reserve for locks. */
export const keyQuotaLevel = 10;

/** This level adds sessions, claims and elected leaders to the state. */
export const locksLevel = 9;

export const sourcesLevel = 9;

/** This level lets a copy from a peer region satisfy the option `validate-dependencies`. */
export const copiedDependenciesLevel = 10;

/** This level makes a cold start presume that the instances which were `up` still run. */
export const presumptionLevel = 10;

/** This level makes the candidates without an environment take part in the election of production. */
export const mergedElectionsLevel = 10;

/**
 * From this level on, the instances of a cold start or of a source become `unknown` by name and id, and not by lease.
 * The events of one service then lie together in the history, so a watch that resumes reads few pages.
 */
export const serviceOrderLevel = 10;

/** This level makes snapshots and the history on disk store instances in blocks. */
export const blocksLevel = 10;

/** This level makes the registry refuse a drain that would leave a service fewer instances than its `min_up`. */
export const guardLevel = 10;

/** This level makes the state machine refuse a node whose name another live agent holds. */
export const nodeNamesLevel = 11;

/** This level lets a command be limited to the node of its caller. */
export const nodeLimitsLevel = 11;

/** This level gives a restart a run and a proof, and lets a drain and a weight outlast an expiry. */
export const runsLevel = 11;

/** This level makes the state remember a refused drain, and distinguish a new attempt from a copy of the old one. */
export const attemptsLevel = 11;

/**
 * From this level on, an instance with a critical check is presumed to be unhealthy after a cold start, and counts as never
 * checked if it registers again with a new check.
 */
export const failedChecksLevel = 11;

/** This level lets a follower run ahead of its slow disk. Earlier releases would take `unsynced` messages as stored. */
export const unsyncedLevel = 11;

/** A cluster that is founded at this level or later shows Consul's clients indexes that fit into 32 bits. */
export const smallIndexesLevel = 11;

/** This level lets the registry record a mass silence, and presume the silent instances to be up. */
export const massSilenceLevel = 11;

/** This level adds the rosters to snapshots, and lets a person state the usual number of a service. */
export const rostersLevel = 12;

/** This level makes snapshots store instances in columns. */
export const columnsLevel = 12;

/** This level ends an enrolled token when its node leaves on purpose, or a removed node's name is enrolled again. */
export const departuresLevel = 12;

/** This level lets a member write its rosters into the log. */
export const alignmentLevel = 13;

/** This level gives all tombstones and departures a limit in bytes. */
export const byteLimitsLevel = 13;

/** This level refines the rules of the rosters for `expect`, for restarted processes and for reboots. */
export const refinedRostersLevel = 13;

/** This level makes the guard of drains distinguish the services that share a native name. */
export const spellingsLevel = 13;

/** This level drains the workers of a server together, and counts no dead id beside its successor. */
export const serversLevel = 14;

/** This level makes a service without a stored roster keep an empty one, instead of beginning again from the catalog. */
export const emptyRostersLevel = 14;

/** This level lets the history on disk keep one record for the routine changes of a mass restart. */
export const massRecordLevel = 14;

/** This level gives the remembered losses of locks a limit in bytes. */
export const lostLockBytesLevel = 14;

export { furtherEnvironmentsLevel };

/** This level moves the stored instances with `prod` in Consul's `Meta` to production. */
export const storedProductionLevel = 14;

/** Returns the lowest feature level at which every member can apply the command. */
export function levelOf(command: Command): number {
  const { level, levelOfContent } = rowOf(command.type);
  return Math.max(
    level,
    levelOfContent?.(command) ?? level,
    boundaryOf(command) ? boundaryLevel : level,
    nodeLimitOf(command) ? nodeLimitsLevel : level,
    storesFurtherEnvironment(command) ? furtherEnvironmentsLevel : level,
  );
}

/** The limit of the caller does not count. It is not stored, and older members find nothing inside a name that they lack. */
function storesFurtherEnvironment(command: Command): boolean {
  switch (command.type) {
    case 'register':
      return isFurther(command.registration.metadata.environment);
    case 'change-source':
      return command.puts.some(({ registration }) => isFurther(registration.metadata.environment));
    case 'claim-lock':
    case 'revoke-lock':
    case 'expect':
      return isFurther(command.environment);
    case 'create-token':
    case 'update-token':
    case 'invite-nodes':
      return command.environments?.some((pattern) => !environmentSpelled(pattern)) ?? false;
    default:
      return false;
  }
}

/**
 * Reduces the checks of a registration to what a cluster at this level can store. Earlier releases accepted the newer options
 * from Consul's clients and ignored them, so those clients must not get an error during an upgrade.
 */
export function withChecksOfLevel(registration: Registration, level: number): Registration {
  // Below `checksLevel`, the cluster refuses the registration whatever its checks are.
  const usable = Math.max(level, checksLevel);
  if (!registration.checks?.some((check) => levelOfCheck(check) > usable)) return registration;
  const checks = registration.checks.map((check) => {
    const kept = Object.entries(check).filter(([field]) => levelOfCheckField[field as keyof Check] <= usable);
    const isLimited = isProbed(check) && usable < longTimeoutLevel;
    const timeout = isLimited ? Math.min(check.timeout, check.interval) : check.timeout;
    return { ...Object.fromEntries(kept), timeout } as Check;
  });
  return { ...registration, checks };
}

export class UnsupportedLevelError extends Error {}

/**
 * Checks that this member can apply the log of a cluster at `level`. Otherwise it must stop, because skipping unknown
 * commands would make its state differ from that of the other members.
 * @param supported the greatest level that this member supports
 * @throws UnsupportedLevelError
 */
export function checkLevel(level: number, supported: number): void {
  if (level <= supported) return;
  throw new UnsupportedLevelError(
    `The cluster has feature level ${level}, and this release supports levels up to ${supported}. Install the release that the ` +
      'other members run, and start this member again. It keeps its data.',
  );
}
