/** The table of command types. Each codec says how the log stores a type, from which feature level on, and who may send it. */

import type { AuditReport } from '../../shared/replicated/access/audit.ts';
import { type CheckResult, checkStatuses, maxOutputBytes } from '../../shared/replicated/checks/checks.ts';
import { levelFor } from '../../shared/replicated/feature-levels.ts';
import { unpackRegistration } from '../../shared/replicated/instance-header.ts';
import { checkOperations } from '../../shared/replicated/keys/transactions.ts';
import type { Command, NotedMember, OpenTermCommand } from '../../shared/replicated/machine.ts';
import { registrationToJson } from '../../shared/replicated/stored/logged-registration.ts';
import { parseExpectation } from '../../shared/replicated/validation/expectation-request.ts';
import { parseHeartbeatTarget, parseResignation } from '../../shared/replicated/validation/validation.ts';
import { checkLogged, readRegistration, type Services } from './catalog/logged-rows.ts';
import type { CommandCodec, Table, WireBodies } from './command-codecs.ts';
import { drainCodecs, maxReasonBytes } from './drains/drain-codecs.ts';
import { isAuditReport, maxAuditCharacters, maxReportsPerAuditCommand } from './journal/audit-journal.ts';
import { operationFromWire } from './keys/key-encoding.ts';
import { leaseCodecs } from './locks/lease-codecs.ts';
import { levelOfRegistration } from './registration-levels.ts';
import { sourceCodecs } from './sources/source-codecs.ts';
import { tokenCodecs } from './token-codecs.ts';

/** One heartbeat command renews at most this many leases. */
export const maxLeasesPerCommand = 8_192;

/** One command carries at most this many check results. With the longest outputs, they take 75 KB. */
export const maxReportsPerCommand = 250;

/** Decoding tries the codecs in this order, so the most frequent types come first. */
const table: Table = {
  register: {
    field: 'register',
    level: levelFor.instances,
    levelOfContent: ({ registration, replaces }) =>
      replaces ? levelFor.conditionalRegistrations : levelOfRegistration(registration),
    toWire: ({ registration, validateDependencies, updatesRevision = 0, leaseId = 0, replaces }) => ({
      registrationJson: Buffer.from(registrationToJson(unpackRegistration(registration))),
      validateDependencies,
      updatesRevision,
      leaseId,
      ...(replaces && { replaces }),
    }),
    fromWire: (
      { registrationJson, validateDependencies, updatesRevision, leaseId, replaces },
      { actor, within },
      services,
    ) => ({
      type: 'register',
      registration: readRegistration(registrationJson, services),
      validateDependencies,
      updatesRevision: updatesRevision || undefined,
      leaseId: leaseId || undefined,
      actor,
      ...(replaces && { replaces }),
      ...(within && { within }),
    }),
    check: ({ registration }, services) => checkLogged(registration, services),
  },
  heartbeats: {
    field: 'heartbeats',
    level: levelFor.instances,
    toWire: ({ leaseIds }) => ({ leaseIdDeltas: deltas(leaseIds) }),
    fromWire: ({ leaseIdDeltas }) => ({ type: 'heartbeats', leaseIds: sums(leaseIdDeltas) }),
    check({ leaseIds: { length } }) {
      if (length > maxLeasesPerCommand)
        throw new Error(`It renews ${length} leases, more than ${maxLeasesPerCommand}.`);
    },
  },
  deregister: {
    field: 'deregister',
    level: levelFor.instances,
    toWire: ({ name, id, leaseId, reason }) => ({ name, id, leaseId: leaseId ?? 0, ...(reason && { reason }) }),
    fromWire: ({ name, id, leaseId, reason }, requested) => ({
      type: 'deregister',
      name,
      id,
      leaseId: leaseId || null,
      ...(reason !== undefined && { reason }),
      ...requested,
    }),
    check({ name, id, leaseId, reason = '' }) {
      parseHeartbeatTarget({ name, id, lease_id: leaseId ?? undefined });
      if (Buffer.byteLength(reason) > maxReasonBytes) throw new Error('Its reason is too long.');
    },
  },
  expire: {
    field: 'expire',
    level: levelFor.instances,
    toWire: ({ term, items }) => ({
      term,
      items: items.map(({ leaseId, heartbeatIndex, to }) => ({
        leaseId,
        heartbeatIndex,
        removed: to === 'removed',
        ...(to === 'presumed' && { presumed: true }),
      })),
    }),
    fromWire: ({ term, items }) => ({
      type: 'expire',
      term,
      items: items.map(({ leaseId, heartbeatIndex, removed, presumed }) => ({
        leaseId,
        heartbeatIndex,
        to: removed ? 'removed' : presumed ? 'presumed' : 'unhealthy',
      })),
    }),
    check: null,
  },
  'open-term': {
    field: 'openTerm',
    level: levelFor.instances,
    toWire: termOpening,
    fromWire: (body) => ({ type: 'open-term', ...termOpening(body) }),
    check: null,
  },
  'note-cluster': {
    field: 'noteCluster',
    level: levelFor.clusterEvents,
    toWire: ({ members = [], slowClock = null, silence = null }) => ({ members, slowClock, silence }),
    fromWire: ({ members, slowClock, silence }) => ({
      type: 'note-cluster',
      ...notedMembers(members),
      ...(slowClock && { slowClock }),
      ...(silence && { silence }),
    }),
    check: null,
  },
  'advance-clock': {
    field: 'advanceClock',
    level: levelFor.instances,
    toWire: () => ({}),
    fromWire: () => ({ type: 'advance-clock' }),
    check: null,
  },
  'raise-level': {
    field: 'raiseLevel',
    level: levelFor.instances,
    toWire: ({ featureLevel, keptNames = [] }) => ({ featureLevel, keptNames }),
    fromWire: ({ featureLevel, keptNames }) => ({
      type: 'raise-level',
      featureLevel,
      ...(keptNames.length > 0 && { keptNames: keptNames.map((name) => ({ ...name })) }),
    }),
    check: null,
  },
  ...drainCodecs,
  resign: {
    field: 'resign',
    level: levelFor.locks,
    toWire: ({ name, id, leaderToken = 0, leaseId = 0, stopped }) => ({
      name,
      id,
      leaderToken,
      leaseId,
      ...(stopped && { stopped }),
    }),
    fromWire: ({ name, id, leaderToken, leaseId, stopped }, requested) => ({
      type: 'resign',
      name,
      id,
      ...(leaderToken > 0 && { leaderToken }),
      ...(leaseId > 0 && { leaseId }),
      ...(stopped && { stopped }),
      ...requested,
    }),
    check({ name, id, leaderToken, leaseId, stopped }) {
      parseResignation({ name, id, leader_token: leaderToken, lease_id: leaseId, stopped });
    },
  },
  'set-check': {
    field: 'setCheck',
    level: levelFor.checks,
    toWire: (command) => command,
    fromWire: (body, requested) => ({ ...body, type: 'set-check', ...requested }),
    check(command) {
      if (!isResult(command)) throw new Error('Its check result has an unknown status or too long an output.');
    },
  },
  'report-checks': {
    field: 'reportChecks',
    level: levelFor.checks,
    toWire: (command) => command,
    fromWire: ({ reports }) => ({ type: 'report-checks', reports }),
    check({ reports }) {
      if (reports.length <= maxReportsPerCommand && reports.every(isResult)) return;
      throw new Error(`It must have at most ${maxReportsPerCommand} results of checks.`);
    },
  },
  ...tokenCodecs,
  'transact-keys': {
    field: 'transactKeys',
    level: levelFor.keys,
    toWire: ({ operations, quota }) => ({ operations, maxKeys: quota.keys, maxBytes: quota.bytes }),
    fromWire: ({ operations, maxKeys, maxBytes }) => ({
      type: 'transact-keys',
      operations: operations.map(operationFromWire),
      quota: { keys: maxKeys, bytes: maxBytes },
    }),
    check: ({ operations }) => checkOperations(operations),
  },
  ...leaseCodecs,
  ...sourceCodecs,
  expect: {
    field: 'expect',
    level: levelFor.expectations,
    toWire: ({ name, environment, count }) => ({ name, environment, count }),
    fromWire: ({ name, environment, count }, { actor }) => ({
      type: 'expect',
      name,
      environment,
      count,
      ...(actor && { actor }),
    }),
    check: ({ name, environment, count }) => void parseExpectation({ name, environment, count }),
  },
  'align-rosters': {
    field: 'alignRosters',
    level: levelFor.rosterAlignment,
    toWire: (command) => command,
    fromWire: (body) => ({ ...body, type: 'align-rosters' }),
    check({ part, parts }) {
      if (part >= parts) throw new Error('Its part is out of range.');
    },
  },
  'record-audit': {
    field: 'recordAudit',
    level: levelFor.audit,
    toWire: ({ member, batch, reports }) => ({ member, batch, reports }),
    fromWire: ({ member, batch, reports }) => ({ type: 'record-audit', member, batch, reports: reports.map(copyOf) }),
    check({ member, batch, reports }) {
      if (Math.max(member.length, batch.length) > maxAuditCharacters) throw new Error('Its member or id is too long.');
      if (reports.length <= maxReportsPerAuditCommand && reports.every(isAuditReport)) return;
      throw new Error(`It must have at most ${maxReportsPerAuditCommand} valid entries of the audit.`);
    },
  },
};

export const commandTypes = Object.keys(table) as readonly Command['type'][];

/** A codec whose functions the compiler lets take any command. The caller must pass only commands of the codec's type. */
type AnyCodec = Omit<CommandCodec<Command, keyof WireBodies>, 'check'> & {
  readonly check: ((command: Command, services?: Services) => void) | null;
};

export function codecOf(type: Command['type']): AnyCodec {
  return table[type] as AnyCodec;
}

function isResult({ status, output }: CheckResult): boolean {
  return checkStatuses.includes(status) && Buffer.byteLength(output) <= maxOutputBytes;
}

/** Returns the fields of an `open-term` command that are set. */
function termOpening(opening: Omit<OpenTermCommand, 'type'>): Omit<OpenTermCommand, 'type'> {
  const { term, coldStart, featureLevel, leader, leaderlessMs, members } = opening;
  return {
    term,
    coldStart,
    ...(featureLevel ? { featureLevel } : {}),
    ...(leader === undefined ? {} : { leader }),
    ...(leaderlessMs === undefined ? {} : { leaderlessMs }),
    ...notedMembers(members),
  };
}

/** Protobuf decodes an absent list as an empty list. The members are copied, so that snapshots get a fixed order of keys. */
function notedMembers(members: readonly NotedMember[] = []): { readonly members?: readonly NotedMember[] } {
  return members.length === 0 ? {} : { members: members.map(({ id, role, generation }) => ({ id, role, generation })) };
}

/** Copies a decoded report, so that snapshots get a fixed order of keys. */
function copyOf(report: AuditReport): AuditReport {
  const { operation, target, identity, address, result, error, isRead, atMs, lastMs, count } = report;
  const optional = { ...(target !== undefined && { target }), ...(error !== undefined && { error }) };
  return { operation, identity, address, result, ...optional, isRead, atMs, lastMs, count };
}

function deltas(ascending: readonly number[]): number[] {
  return ascending.map((leaseId, position) => {
    const delta = leaseId - (ascending[position - 1] ?? 0);
    // A negative difference would be decoded as the lease id of some other instance.
    if (!(delta > 0)) throw new Error(`Lease ids must ascend: ${leaseId} is out of order at position ${position}.`);
    return delta;
  });
}

function sums(differences: readonly number[]): number[] {
  let leaseId = 0;
  return differences.map((difference) => {
    leaseId += difference;
    if (difference === 0 || !Number.isSafeInteger(leaseId)) throw new Error('Its lease ids do not ascend.');
    return leaseId;
  });
}
