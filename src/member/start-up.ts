import { initialMembership, memberIds } from '../consensus/raft/membership.ts';
import { isDamage } from '../consensus/storage/failures.ts';
import { type OpenedStorage, StorageDamagedError, type StorageIdentity } from '../consensus/storage/storage.ts';
import type { History } from '../projections/history/history.ts';
import { isLocalEvent } from '../projections/history/local-events.ts';
import type { ProjectedState } from '../projections/roster/projected-state.ts';
import { lapseMs } from '../projections/roster/roster.ts';
import type { Random } from '../shared/base/clock.ts';
import type { ReportGuard } from '../shared/base/report-guard.ts';
import { Scheduler } from '../shared/base/runtime/scheduler.ts';
import { inOneGo } from '../shared/base/slices.ts';
import type { MemberFacilities } from './context/facilities.ts';
import type { MemberSettings } from './context/settings.ts';
import { readSnapshot } from './log/snapshot-keeper.ts';

/**
 * Opens the storage and loads the snapshot. If the data is damaged and the member may rejoin, the member starts without
 * data.
 */
export async function loadData(
  settings: MemberSettings,
  facilities: MemberFacilities,
): Promise<{ readonly opened: OpenedStorage; readonly state: ProjectedState }> {
  const { nodeId, initialVoters, rejoins, featureLevel } = settings;
  const { storage, clock, random, logger } = facilities;
  const withState = async (opened: OpenedStorage) => ({
    opened,
    state: await readSnapshot(storage, new Scheduler(clock), featureLevel),
  });
  try {
    return await withState(await openOrInitialise(settings, facilities));
  } catch (error) {
    if (!rejoins || !isDamage(error)) throw error;
    logger.error({ err: error }, 'the data of this member is damaged: it tries to rejoin its cluster');
    const membership = initialMembership(initialVoters.filter((id) => id !== nodeId));
    const opened = await storage.bypassDamage(newIdentity(settings, random), membership);
    return withState({ ...opened, damage: error.message });
  }
}

/**
 * Loads the latest events from the history on disk, because reports show recently expired instances.
 *
 * The cold start of a large fleet has so many events that it would displace all of them. So such a fleet waits to see
 * whether there is room, unless its rosters must be built from the events.
 * @returns the postponed work, which is due when the state is usable
 */
export async function recallHistory(
  history: History,
  state: ProjectedState,
  guard: ReportGuard,
): Promise<(() => Promise<void>) | null> {
  const sinceMs = state.position.wallMs - 2 * lapseMs;
  const recall = (mayHaveReaders: boolean) =>
    history.recall(sinceMs, { mayHaveReaders }).catch((error) => guard.caught('history', error));
  if (state.position.has.storedRosters && state.catalog.size > history.limits.historyEvents) return () => recall(true);
  await recall(false);
  const { recent } = history;
  const events = () => recent.after(recent.startRevision, Number.POSITIVE_INFINITY).filter(isLocalEvent);
  guard.run('roster', () => inOneGo(state.recallingRosters(events())));
  return null;
}

function newIdentity({ clusterId, nodeId }: MemberSettings, random: Random): StorageIdentity {
  return { clusterId, nodeId, incarnation: random.hex(32) };
}

/**
 * Opens this member's data directory, or initialises a new one.
 * @throws Error if the data belongs to another member or cluster
 */
export async function openOrInitialise(
  settings: MemberSettings,
  { storage, random, logger }: MemberFacilities,
): Promise<OpenedStorage> {
  const { clusterId, nodeId, initialVoters, joins } = settings;
  // A joining member is not yet a voter of the cluster that it joins.
  const membership = initialMembership(joins ? initialVoters.filter((id) => id !== nodeId) : initialVoters);
  let opened = await storage.open();
  if (!opened) {
    logger.info('new data directory');
    opened = await storage.initialise(newIdentity(settings, random), membership);
  }
  const { identity, founders, restored } = opened;
  if (joins && founders.length === 0 && opened.snapshot) {
    await storage.close();
    throw new Error(
      'This data directory begins with a backup, which only a new cluster can have. To join a running cluster, start this member ' +
        'with an empty --data-dir: it receives all data from the others. To begin a new cluster, start it without --join. ' +
        'If it joined with an invitation, restore the backup again with its old options.json as --config, and run the printed commands.',
    );
  }
  if (identity.clusterId !== clusterId || identity.nodeId !== nodeId) {
    await storage.close();
    if (founders.length === 0 && !opened.snapshot) {
      throw new Error(
        `This data directory belongs to ${identity.nodeId} of the cluster "${identity.clusterId}" and is still without data. To start ` +
          `${nodeId} of "${clusterId}" with it, empty it first.`,
      );
    }
    throw new Error(
      identity.nodeId === nodeId
        ? `This data directory belongs to the cluster "${identity.clusterId}", and this member was started with the cluster-id ` +
            `"${clusterId}". Start it with --cluster-id ${identity.clusterId}. For a member of a new cluster, use another --data-dir.`
        : `This data directory belongs to ${identity.nodeId}, and this member is ${nodeId}. Keep the directory: ${identity.nodeId} ` +
            `needs it. If the directories of members were swapped, put each one back. Otherwise, correct --data-dir or --node-id. ` +
            `If ${identity.nodeId} joined with an invitation, start it with the options.json in this directory as --config.`,
    );
  }
  if (founders.length === 0 && restored.hardState.term > 0) {
    await storage.close();
    throw new StorageDamagedError('The data of this member is damaged: the list of founders is missing.');
  }
  // The stored data is checked too, because the options do not list members that joined later.
  const hadOthers =
    memberIds(restored.snapshot.membership).length > 1 || restored.entries.some(({ kind }) => kind === 'membership');
  if (initialVoters.length === 1 && !hadOthers) {
    logger.warn('peers: with one member there is no failover; three members tolerate the failure of one');
  }
  // Until its cluster is founded, a member follows its configuration; afterwards the stored membership counts (membership persistence).
  if (founders.length > 0) return opened;
  return { ...opened, restored: { ...restored, snapshot: { ...restored.snapshot, membership } } };
}
