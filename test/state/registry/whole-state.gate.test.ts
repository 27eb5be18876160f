/**
 * The state hash is the hash of a snapshot, so it cannot show that a snapshot omits something. These tests compare the
 * objects in memory instead. They see each new field of the state without being told about it.
 */

import { expect, test, vi } from 'vitest';
import { emptyState, type ProjectedState } from '../../../src/projections/roster/projected-state.ts';
import { inOneGo, slice } from '../../../src/shared/base/slices.ts';
import { levelFor } from '../../../src/shared/replicated/feature-levels.ts';
import { commandTypes } from '../../../src/state/registry/command-table.ts';
import { decodeCommand, encodeCommand } from '../../../src/state/registry/commands.ts';
import { sectionNames } from '../../../src/state/registry/snapshot.ts';
import { bytesOf, captureOf, instancesIn, throughSnapshot } from '../../harness/machine-driver.ts';
import { contentsOf } from './private-state.ts';
import { RandomLog } from './random-commands.ts';

/** Add a field here only if no later command and no read depends on it, or if `stateIn` compares its contents. */
const skipped = new Set([
  // These fields only live while one entry is applied.
  'CommandExecutor.events',
  'CommandExecutor.unrecorded',
  'CommandExecutor.#packer',
  'CommandExecutor.routine',
  'CommandExecutor.#actor',
  'CommandExecutor.#reason',
  'BareLeases.changes',
  // These fields only save time. `stateIn` compares the order of the locks.
  'LockDelays.#nextLookMs',
  'Elections.#nextDeadlineMs',
  'ClaimTable.#sorted',
  // This field is another name for the catalog.
  'SessionTable.#catalog',
  // These fields are other names for the executor and the catalog.
  'InstanceLifecycle.#host',
  'InstanceLifecycle.#catalog',
  'InstanceChanges.#host',
  'InstanceChanges.#catalog',
  'InstanceFeatures.#host',
  'InstanceFeatures.#catalog',
  'CheckCommands.#catalog',
  'InstanceDrains.#host',
  'InstanceDrains.#catalog',
  'Drains.#position',
  'Drains.#catalog',
  'NodeInvitationTable.#catalog',
  'SourceTable.#host',
  'SourceInstances.#host',
  'SourceInstances.#catalog',
  'Copies.#revisions',
  // These fields are other names for parts of the executor.
  'InstanceDrains.related',
  'NodeBoundary.#state',
  'NodeInvitationTable.#sessions',
  'RegistryState.position',
  'RegistryState.tokens',
  'RegistryState.nodeInvitations',
  // The layout of these containers depends on their past, so `stateIn` compares their contents.
  'RegistryState.catalog',
  'RegistryState.#catalog',
  'RegistryState.#tombstones',
  'CommandExecutor.#tombstones',
  'InstanceLifecycle.#tombstones',
  'InstanceFeatures.#tombstones',
  'InstanceDrains.#tombstones',
  'RegistryState.#requests',
  'RegistryState.#fingerprint',
  'RegistryState.#pastRosters',
  'CommandExecutor.#catalog',
  'CommandExecutor.projection',
  'CommandExecutor.keptNames',
  'Copies.#catalogs',
  'Elections.#catalog',
  // The order of these containers depends on their past. `locks/elections.test.ts` shows that a snapshot keeps them.
  'Elections.#groups',
  'Elections.#vacancies',
  'Elections.#due',
]);

const unordered = new Set([
  'ClaimTable.#queues',
  'OwningNodes.#counts',
  'SessionTable.#byInstance',
  'SortedEntries.#keysBySession',
]);

function stateIn(state: ProjectedState) {
  const { instances, tombstones, departures, requests, rosters } = captureOf(state);
  const fingerprint = state.fingerprintAt(state.appliedIndex);
  const locks = state.claims.page({}, 100);
  const copies = Object.fromEntries(Array.from(state.copies.all(), ([name, catalog]) => [name, [...catalog.all()]]));
  return {
    fields: contentsOf(state, skipped, unordered),
    locks,
    copies,
    instances: instancesIn({ instances }),
    tombstones,
    departures,
    requests: requests.map(({ requestId, atLeaseMs, result }) => ({ requestId, atLeaseMs, result })),
    rosters,
    keptNames: state.position.has.keptNames && state.keptNames.all(),
    ...(state.position.featureLevel >= levelFor.storedRosters && {
      summary: state.rostersAt(state.appliedIndex),
    }),
    fingerprint,
  };
}

test.each([1, 2])(
  'a snapshot keeps the whole state (src/state/registry/snapshot.ts, src/state/registry/registry-state.ts), with seed %i',
  (seed) => {
    const log = new RandomLog(seed);
    const state = emptyState();
    let empty = sectionNames;
    for (let index = 1; index <= 1_000; index++) {
      state.apply(index, log.next(state));
      if (index % 25 !== 0) continue;
      expect(stateIn(throughSnapshot(state))).toEqual(stateIn(state));
      const capture = captureOf(state);
      empty = empty.filter((name) => capture[name].length === 0);
    }
    expect(empty, 'sections that were empty in every snapshot').toEqual([]);
  },
);

test('a capture has no part of the entries that are applied while it pauses (src/state/registry/registry-state.ts)', () => {
  const log = new RandomLog(1);
  const state = emptyState();
  const applyUntil = (last: number) => {
    while (state.appliedIndex < last) state.apply(state.appliedIndex + 1, log.next(state));
  };
  applyUntil(300);
  const expected = bytesOf(captureOf(state)).toString();
  const isOver = vi.spyOn(slice, 'isOver').mockReturnValue(true);
  const capturing = state.capturing();
  const first = capturing.next();
  isOver.mockRestore();
  expect(first.done).toBe(false);
  applyUntil(1_000);
  expect(bytesOf(inOneGo(capturing)).toString()).toBe(expected);
});

test('the random log changes the state with every type of command (test/state/registry/random-commands.ts)', () => {
  const changedByEveryEntry = ['#appliedIndex', 'entryIndex', 'wallMs', 'leaseMs'];
  const ignored = new Set([
    ...skipped,
    ...changedByEveryEntry.flatMap((name) => [`RegistryState.${name}`, `CommandExecutor.${name}`]),
  ]);
  const textOf = (state: ProjectedState) => JSON.stringify([contentsOf(state, ignored), captureOf(state).instances]);
  // The first of these types has nothing but its stamp, and the second changes only the rosters.
  const withoutEffect = new Set<string>(
    commandTypes.filter((type) => type !== 'advance-clock' && type !== 'align-rosters'),
  );
  const log = new RandomLog(1);
  const state = emptyState();
  for (let index = 1; index <= 1_000; index++) {
    const entry = decodeCommand(log.next(state));
    const before = withoutEffect.has(entry.command.type) && textOf(state);
    state.apply(index, entry);
    if (before && before !== textOf(state)) withoutEffect.delete(entry.command.type);
  }
  expect([...withoutEffect]).toEqual([]);
});

test('the lines of a snapshot keep the order of their keys, on which the state hash depends', () => {
  const log = new RandomLog(1);
  const state = emptyState();
  for (let index = 1; index <= 1_000; index++) state.apply(index, log.next(state));
  const plain = { type: 'create-token', name: 'plain', hash: 'a', write: [], admin: false, validMs: null } as const;
  state.apply(1_001, encodeCommand('plain', plain, { wallMs: state.position.wallMs, leaseMs: state.position.leaseMs }));
  // The lines of instances have their own format, in which the encoder fixes the order.
  const lines = bytesOf({ ...captureOf(state), instances: [] })
    .toString()
    .split('\n');
  const orders = new Set(
    lines.filter((line) => line.startsWith('{')).map((line) => Object.keys(JSON.parse(line)).join(' ')),
  );
  // Tokens with later rights or with updates have further keys, and so have tombstones with a drain.
  expect(
    [...orders]
      .filter((keys) => !/admin (environments|backup|read_keys|node)|updates$|atLeaseMs (drain|kept|node)/.test(keys))
      .slice(0, 5),
  ).toEqual([
    expect.stringMatching(
      /^format appliedIndex term revision foundingRevision nextLeaseId wallMs leaseMs fingerprint changes (\w+ )*instances tombstones requests tokens tokenChanges/,
    ),
    'name id leaseId cause atWallMs atLeaseMs',
    'requestId atLeaseMs result',
    'name hash write admin createdAtMs createdBy expiresAtMs usedAtMs',
    'type name write admin atMs actor',
  ]);
});
