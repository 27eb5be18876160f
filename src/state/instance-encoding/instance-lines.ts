import { checkStatuses } from '../../shared/replicated/checks/checks.ts';
import type { InstanceHeader, RegistrationHeader } from '../../shared/replicated/instance-header.ts';
import type { Instance } from '../../shared/replicated/machine.ts';
import {
  defaultWeight,
  drainHolders,
  type StoredMaintenance,
  storedMaintenance,
} from '../../shared/replicated/maintenance.ts';
import { type Registration, type Status, storedPresumptions } from '../../shared/replicated/records.ts';
import { registrationFromJson, registrationToJson } from '../../shared/replicated/stored/logged-registration.ts';
import { checkCounts, parsed, whole } from './stored-values.ts';

/*
 * This is the form of a stored instance that every release can read. An instance is one line: an array of the values of
 * `Own`, followed by its registration. Its `Extras` follow after a tab, which `JSON.stringify` never writes.
 * The blocks of `instance-blocks.ts` store the same values.
 */

/** The numbers that every instance has. */
export type Counts = Pick<
  Instance,
  'leaseId' | 'registeredAtMs' | 'lastHeartbeatMs' | 'leaseRenewedAtMs' | 'lastHeartbeatIndex' | 'revision'
>;

/** The values of an instance other than its registration, in the order in which a line stores them. */
type Own = readonly [
  leaseId: number,
  status: Status,
  registeredAtMs: number,
  lastHeartbeatMs: number,
  leaseRenewedAtMs: number,
  lastHeartbeatIndex: number,
  revision: number,
  /** `draining` (1 for true) and `weight` are present only if one of them differs from its default. */
  draining?: 0 | 1,
  weight?: number,
];

/** All other fields of an instance and of its maintenance. Most instances have none of them. */
export type Extras = Omit<Instance, keyof Counts | 'registration' | 'status' | 'maintenance'> &
  Omit<StoredMaintenance, 'draining' | 'weight'>;

const noExtras: Extras = {};

/** Returns the extras in a fixed order, or `undefined` if the instance has none. */
export function extrasOf({ checks, maintenance, leaderToken, presumed }: InstanceHeader): Extras | undefined {
  if (!checks && !maintenance && leaderToken === undefined) return presumed && { presumed };
  // A new field of `Instance` fails to compile until it is listed here, which stores it in lines and in blocks.
  const extras: { readonly [Field in keyof Required<Extras>]: Extras[Field] } = {
    checks,
    reason: maintenance?.reason || undefined,
    note: maintenance?.note || undefined,
    leaderToken,
    presumed,
    drainedAtMs: maintenance?.drainedAtMs,
    holders: maintenance?.holders,
    run: maintenance?.run,
    nodeRun: maintenance?.nodeRun,
    isNamed: maintenance?.isNamed,
  };
  for (const field in extras) if (extras[field as keyof Extras] !== undefined) return extras;
  return undefined;
}

/** Encodes an instance as one line, including the newline. */
export function lineOf(instance: Instance, registrationJson = registrationToJson(instance.registration)): string {
  const { leaseId, status, registeredAtMs, lastHeartbeatMs, leaseRenewedAtMs, lastHeartbeatIndex, revision } = instance;
  const { maintenance } = instance;
  const extras = extrasOf(instance);
  const set = maintenance ? `,${maintenance.draining ? 1 : 0},${maintenance.weight}` : '';
  // A template is faster than `JSON.stringify`, which matters with a million instances.
  return `[${leaseId},"${status}",${registeredAtMs},${lastHeartbeatMs},${leaseRenewedAtMs},${lastHeartbeatIndex},${revision}${set},${registrationJson}]${extras ? `\t${JSON.stringify(extras)}` : ''}\n`;
}

/** Decodes an instance from a line, given without its newline. */
export function parseInstanceLine(text: string, known?: Registration): Instance {
  const tab = text.endsWith('}') ? text.lastIndexOf('\t') : -1;
  const line = tab < 0 ? text : text.slice(0, tab);
  const extras = tab < 0 ? undefined : parsed<Extras>(text.slice(tab + 1));
  // The registration begins at the first brace, because none of the values before it is an object.
  const at = line.indexOf(',{');
  if (at < 0 || !line.endsWith(']')) throw new Error('The snapshot is damaged: an instance is cut short.');
  const own = whole(() => JSON.parse(`${line.slice(0, at)}]`) as Own);
  if (own.length !== 7 && own.length !== 9)
    throw new Error('The snapshot is damaged: an instance has the wrong number of values.');
  const [leaseId, status, registeredAtMs, lastHeartbeatMs, leaseRenewedAtMs, lastHeartbeatIndex, revision] = own;
  const counts = { leaseId, registeredAtMs, lastHeartbeatMs, leaseRenewedAtMs, lastHeartbeatIndex, revision };
  checkCounts(leaseId, registeredAtMs, lastHeartbeatMs, leaseRenewedAtMs, lastHeartbeatIndex, revision);
  const registration = known ?? whole(() => registrationFromJson(line.slice(at + 1, -1)));
  return storedInstance(registration, status, counts, extras, own[7], own[8]);
}

/**
 * Assembles an instance from its stored values.
 * @throws Error if the values contradict each other
 */
export function storedInstance<Known extends RegistrationHeader>(
  registration: Known,
  status: Status,
  counts: Counts,
  extras?: Extras,
  draining: 0 | 1 = 0,
  weight = defaultWeight,
): InstanceHeader<Known> {
  checkCounts(draining, weight);
  const { checks, reason, note, drainedAtMs, holders, run, nodeRun, isNamed } = extras ?? noExtras;
  if (drainedAtMs !== undefined) checkCounts(drainedAtMs);
  checkRun(run);
  checkRun(nodeRun);
  if (holders?.some((each) => !drainHolders.includes(each)))
    throw new Error('The snapshot is damaged: a drain has an unknown holder.');
  if (checks?.length !== registration.checks?.length || checks?.some((state) => !checkStatuses.includes(state?.status)))
    throw new Error('The snapshot is damaged: the checks of an instance have no state.');
  const instance: InstanceHeader<Known> = {
    // The fields have the same order as in `CommandExecutor`, so that V8 uses one hidden class for all instances, and
    // restored instances print the same as others.
    registration,
    leaseId: counts.leaseId,
    status,
    registeredAtMs: counts.registeredAtMs,
    lastHeartbeatMs: counts.lastHeartbeatMs,
    leaseRenewedAtMs: counts.leaseRenewedAtMs,
    lastHeartbeatIndex: counts.lastHeartbeatIndex,
    revision: counts.revision,
    maintenance:
      extras || draining || weight !== defaultWeight
        ? storedMaintenance({
            draining: draining === 1,
            weight,
            reason,
            note,
            drainedAtMs,
            holders,
            run,
            nodeRun,
            isNamed,
          })
        : undefined,
    checks,
  };
  if (!extras) return instance;
  const {
    checks: _checks,
    reason: _reason,
    note: _note,
    drainedAtMs: _at,
    holders: _holders,
    run: _run,
    nodeRun: _nodeRun,
    isNamed: _isNamed,
    ...others
  } = extras;
  const { leaderToken, presumed } = others;
  if (leaderToken !== undefined) checkCounts(leaderToken);
  if (presumed !== undefined && !(status === 'unknown' && storedPresumptions.includes(presumed)))
    throw new Error(`The snapshot is damaged: an instance with the status '${status}' is presumed '${presumed}'.`);
  return Object.assign(instance, others);
}

function checkRun(run: Extras['run']): void {
  if (run) checkCounts(run.startedAtMs, run.dueAtMs, run.aliveUntilMs, run.holdMs);
}
