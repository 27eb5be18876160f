/**
 * These rules hold between any two log entries, at every feature level. Only the tests and the simulator check them.
 * All members apply the same log, so an assertion in production would stop all of them at once, and again at each start.
 */

import { statusOfChecks } from '../../src/shared/replicated/checks/checks.ts';
import { isTakenAsUp } from '../../src/shared/replicated/conditions.ts';
import { electionOf } from '../../src/shared/replicated/locks/election-groups.ts';
import type { Instance } from '../../src/shared/replicated/machine.ts';
import { holdersOf } from '../../src/shared/replicated/maintenance.ts';
import type { Environment } from '../../src/shared/replicated/records.ts';
import { isExcused } from '../../src/state/registry/check-states.ts';
import type { CommandExecutor } from '../../src/state/registry/command-executor.ts';
import { textOfLock } from '../../src/state/registry/locks/bare-leases.ts';
import type { RegistryState } from '../../src/state/registry/registry-state.ts';

interface Inspection {
  readonly state: RegistryState;
  readonly executor: CommandExecutor;
  /** The local instances and the copies. */
  readonly instances: readonly Instance[];
  assert(holds: boolean, rule: string, subject: unknown): void;
}

/** Returns each rule that the state breaks, with the record that breaks it. This reads the whole state. */
export function brokenInvariants(state: RegistryState, executor: CommandExecutor): string[] {
  const instances: Instance[] = [];
  for (const catalog of [state.catalog, ...Array.from(state.copies.all(), ([, copies]) => copies)])
    for (const service of catalog.allServices()) for (const instance of service.instances()) instances.push(instance);
  const broken: string[] = [];
  const assert: Inspection['assert'] = (holds, rule, subject) => {
    if (!holds) broken.push(`${rule}: ${JSON.stringify(subject)}`);
  };
  const inspection = { state, executor, instances, assert };
  assertLeases(inspection);
  assertPresumptions(inspection);
  assertLocks(inspection);
  assertSessions(inspection);
  assertElections(inspection);
  assertSources(inspection);
  assertDrains(inspection);
  return broken;
}

function assertLeases({ state, executor, instances, assert }: Inspection): void {
  const used = new Set<number>();
  const assertIssued = (id: number | undefined, subject: object): void => {
    if (id === undefined) return;
    // A set finds small integers several times faster than lease ids.
    const age = executor.nextLeaseId - id;
    assert(age > 0, 'A lease id or fencing token is below the next one', subject);
    assert(!used.has(age), 'A lease id or fencing token is issued once', subject);
    used.add(age);
  };
  const assertRenewed = (atMs: number, index: number, subject: object): void =>
    assert(atMs <= executor.leaseMs && index <= state.appliedIndex, 'No renewal lies in the future', subject);
  for (const instance of instances) {
    assertIssued(instance.leaseId, instance);
    assertIssued(instance.leaderToken, instance);
    assertRenewed(instance.leaseRenewedAtMs, instance.lastHeartbeatIndex, instance);
  }
  for (const lease of state.bareLeases.all()) {
    assertIssued(lease.leaseId, lease);
    if (lease.kind === 'claim') assertIssued(lease.grant?.token, lease);
    assertRenewed(lease.renewedAtMs, lease.renewedIndex, lease);
  }
  for (const source of executor.sources.stored()) {
    assertIssued(source.expiryId, source);
    assertIssued(source.holder?.leaseId, source);
    assertRenewed(source.syncedAtMs, source.deadlinesIndex, source);
  }
}

function assertPresumptions({ executor: { has }, instances, assert }: Inspection): void {
  for (const instance of instances) {
    const { status, presumed, checks } = instance;
    if (checks) assert(status === statusOfChecks(checks), 'The checks of an instance decide its status', instance);
    if (!presumed) continue;
    assert(status === 'unknown', 'Only an unknown instance has a presumption', instance);
    const isAllowed = checks && presumed === 'unhealthy' ? has.failedChecks : has.presumptions;
    assert(isAllowed, 'A presumption needs its feature level', instance);
  }
}

function assertLocks({ state, assert }: Inspection): void {
  const { claims, isGrantingPaused } = state;
  const locks = new Set<string>();
  const counts = { claim: 0, session: 0, pause: 0 };
  for (const lease of state.bareLeases.all()) {
    counts[lease.kind]++;
    if (lease.kind !== 'claim') continue;
    const lock = textOfLock(lease);
    const isDue = !locks.has(lock) && !isGrantingPaused;
    const keepsOldGrant = !locks.has(lock) && lease.isRestored && lease.grant !== undefined;
    locks.add(lock);
    assert(
      (lease.grant !== undefined) === (keepsOldGrant || isDue),
      'The oldest claim holds a lock, except during the pause',
      lease,
    );
    if (lease.revoked && !lease.isRestored)
      assert(lease.grant !== undefined, 'Only the holder of a lock is revoked', lease);
    assert(claims.find(lease) === lease, 'A claim is found by its id', lease);
  }
  assert(claims.used.claims === counts.claim && claims.used.locks === locks.size, 'Each claim has a lease', counts);
  assert(state.sessions.used.sessions === counts.session, 'Each session has a lease', counts);
  assert(counts.pause === Number(isGrantingPaused), 'The pause after a restore has one lease', counts);
}

function assertSessions({ state: { keys, sessions, catalog, isGrantingPaused }, assert }: Inspection): void {
  const holders = new Map<string, string>();
  for (const session of sessions.all()) {
    for (const key of keys.heldBy(session.id)) holders.set(key, session.id);
    for (const { name, id, check } of session.checks) {
      const instance = catalog.find(name, id);
      const result = instance?.checks?.find((_, at) => instance.registration.checks?.[at]?.id === check);
      const isAlive = result !== undefined && result.status !== 'critical' && !isExcused(result);
      assert(isAlive, 'A session ends when one of its checks fails or is removed', session);
    }
  }
  if (isGrantingPaused) assert(holders.size === 0, 'No key is locked during the pause', [...holders]);
  for (const { key, session } of keys.select({ key: '', isPrefix: true })) {
    assert(holders.get(key) === session, 'A key names the living session that holds it', key);
    holders.delete(key);
  }
  assert(holders.size === 0, 'A session holds only keys that exist', [...holders]);
}

function assertElections({ state, executor, instances, assert }: Inspection): void {
  const isMerged = executor.has.mergedElections;
  const groupOf = (name: string, environment: Environment | undefined): string =>
    `${name} ${isMerged ? electionOf(environment) : environment}`;
  const led = new Set<string>();
  const waiting = new Set<string>();
  for (const instance of instances) {
    const { registration, leaderToken, status, presumed, maintenance } = instance;
    if (!registration.candidate && leaderToken === undefined) continue;
    const group = groupOf(registration.name, registration.metadata.environment);
    const mayLead = registration.candidate === true && !maintenance?.draining && !state.isGrantingPaused;
    if (mayLead && status === 'up') waiting.add(group);
    if (leaderToken === undefined) continue;
    assert(mayLead, 'Only a candidate that does not drain leads, and none during the pause', instance);
    assert((presumed ?? status) !== 'unhealthy', 'A leader has not failed', instance);
    assert(!led.has(group), 'An election has at most one leader', instance);
    led.add(group);
  }
  for (const vacancy of executor.elections.vacancies()) {
    const group = groupOf(vacancy.name, vacancy.environment);
    if (!vacancy.isLeftOver) assert(!led.has(group), 'Nobody leads during a vacancy or a handover', vacancy);
    if (vacancy.handover) waiting.delete(group);
  }
  for (const group of waiting) assert(led.has(group), 'An eligible candidate has a leader or awaits a handover', group);
}

function assertSources({ executor, instances, assert }: Inspection): void {
  const sources = executor.sources.stored();
  for (const source of sources)
    if (source.trustedAtMs === null)
      assert(source.isStale && !source.holder, 'An overdue source is stale and has no holder', source);
  for (const instance of instances) {
    const { source: name, datacenter } = instance.registration;
    if (name === undefined) continue;
    const source = sources.find((each) => each.name === name);
    assert(source !== undefined, 'An instance does not outlast its source', instance);
    // The copies of a remote source become `unknown` in several entries.
    if (source?.trustedAtMs === null && datacenter === undefined)
      assert(!isTakenAsUp(instance), 'No instance of an overdue source is up or presumed to be up', instance);
  }
}

function assertDrains({ state, instances, assert }: Inspection): void {
  for (const instance of instances) {
    const { registration, maintenance } = instance;
    if (!maintenance) continue;
    const holders = holdersOf(maintenance);
    const isHeld = holders.length > 0 || Boolean(maintenance.holders?.length);
    assert(maintenance.draining === isHeld, 'An instance drains exactly while its drain has a holder', instance);
    assert(new Set(holders).size === holders.length, 'Nobody holds a drain twice', instance);
    if (maintenance.nodeRun) assert(holders.includes('node-restart'), "A node's run ends with its drain", instance);
    if (!maintenance.run) continue;
    assert(holders.includes('restart'), 'A run ends with its drain', instance);
    const restarting = [...state.catalog.restarting.idsOf(registration.name)];
    assert(restarting.includes(registration.id), 'Other runs can find the run that has the turn', instance);
  }
  for (const { name } of state.catalog.allServices())
    for (const tombstone of state.drainedTombstones(name))
      assert(!state.catalog.headerOf(name, tombstone.id), 'A returning instance takes its drain back', tombstone);
}
