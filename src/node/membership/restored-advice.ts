import { names, replaceAdvice } from '../../model/advice/advice-text.ts';
import type { NodeId } from '../../raft/types.ts';

/** Members of a cluster that began with a backup, and members that run with the data of the old cluster. */
export interface OldAndRestored {
  readonly restored: readonly NodeId[];
  /** All members of the new cluster. */
  readonly members: readonly NodeId[];
  readonly old: readonly NodeId[];
  /** Whether a majority of the old members runs. */
  readonly hasOldMajority: boolean;
  /** Whether the new cluster has only one member. */
  readonly isAlone: boolean;
}

/** For the operators of both clusters. docs/consistency.md explains which one continues, and why. */
export function restoredAdvice({ restored, members, old, hasOldMajority, isAlone }: OldAndRestored): string {
  if (hasOldMajority && isAlone) return replacedAdvice(restored, old);
  const [run, directories, them] =
    old.length === 1 ? ['runs', 'its data directory', 'it'] : ['run', 'their data directories', 'them'];
  const found = `${names(restored)} began a new cluster with a backup, and ${names(old)} ${run} with the data of the old cluster.`;
  const keepNew = `To continue with the new cluster, stop ${names(old)}, move ${directories} away, and start ${them} with --join true.`;
  if (hasOldMajority) {
    return (
      `${found} Both clusters serve clients, so their registrations differ. ${keepNew} ` +
      `To continue with the old cluster, stop all members of the new one, ${names(members)}, before you start any of them with other data. Services register again.`
    );
  }
  const ends = isAlone ? ` and ${names(restored)} stops serving clients` : ' and both clusters serve clients';
  return `${found} ${keepNew} Otherwise, the old cluster continues as soon as a majority of its members runs,${ends}.`;
}

/** A cluster that begins with a backup needs all its members, and some still have data of the old one. */
export function unfinishedRestoreAdvice(restored: readonly NodeId[], old: readonly NodeId[]): string {
  const [run, directories, them] =
    old.length === 1 ? ['runs', 'its data directory', 'it'] : ['run', 'their data directories', 'them'];
  return (
    `The new cluster cannot begin with the backup of ${names(restored)}, because ${names(old)} still ${run} with the data of the old cluster. ` +
    `Stop ${names(old)}, move ${directories} away, and start ${them} again. The old data can be newer than the backup. To continue with the old cluster instead, stop ${names(restored)}, and start a majority of the old members.`
  );
}

/** A member with the data of the old cluster does not respond to new names. So this one cannot know whether that is the reason. */
export function unansweredRestoreAdvice(restored: readonly NodeId[], silent: readonly NodeId[], self: NodeId): string {
  const [run, have, directories, them] =
    silent.length === 1
      ? ['runs, but does', 'it has', 'its data directory', 'it']
      : ['run, but do', 'they have', 'their data directories', 'them'];
  return (
    `${names(silent)} ${run} not respond to ${self}, so the new cluster cannot begin with the backup of ${names(restored)}. If ${have} the data of the old cluster, ` +
    `stop ${names(silent)}, move ${directories} away, and start ${them} again. Otherwise, check the address of ${self} in the --peers of ${names(silent)}.`
  );
}

/** The old cluster continues without the only member of the new one. */
export function replacedAdvice(restored: readonly NodeId[], old: readonly NodeId[]): string {
  const id = names(restored);
  return (
    `The old cluster continues, because a majority of its members ran again: ${names(old)}. ${id} began a new cluster with a backup, and no longer serves clients. ` +
    `Services that registered there register again. ${trialAdvice(restored)} If you still have the earlier data directory of ${id}, stop ${id}, put that directory back, and start ${id} with the same --peers as ${names(old)}. ` +
    `Otherwise, ${replaceAdvice(restored)} ${keepDataAdvice(id)}`
  );
}

/** The member with that name may only be stopped, and nobody should remove it. */
function trialAdvice(restored: readonly NodeId[]): string {
  return `If you only tried out a backup under the name ${names(restored)}, stop that process, and start the real member: do not remove it.`;
}

/** The running cluster can be an empty one that began by itself after all disks were lost. Empty if no backup waits. */
export function waitingBackupAdvice(restored: readonly NodeId[]): string {
  if (restored.length === 0) return '';
  return (
    ` ${trialAdvice(restored)} To restore the backup of ${names(restored)} in place of the running cluster, stop all other members, ` +
    'move their data away, and start them again. Their data can be newer than the backup.'
  );
}

/** With --rejoin, a member with damaged data introduces itself as one that joins. Without a backup, its files may be the last ones. */
export function waitingToJoinAdvice(ids: readonly NodeId[], hasBackup: boolean): string {
  const advice = `${names(ids)} ${ids.length === 1 ? 'waits' : 'wait'} for a running cluster to join. To found a new cluster, start all members without --join.`;
  if (!hasBackup) return advice;
  return `${advice} A member with damaged data waits, too: stop it, move its data away, and start it again.`;
}

/** A member that was displaced does not serve its data again by itself. */
export function keepDataAdvice(id: NodeId): string {
  return `To continue with the data of ${id} instead, stop all members and restore its data directory: see "Recover from a lost majority" in docs/backup.md.`;
}
