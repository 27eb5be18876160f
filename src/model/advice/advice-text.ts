import { shellWord } from '../../base/text/shell-word.ts';
import type { NodeId } from '../../raft/types.ts';
import { memberCommand, names } from './next-step.ts';

export { names };

export const removeCommand = (id: NodeId) => memberCommand(`remove ${id}`);

export const transferCommand = memberCommand('transfer-leader NODE-ID');

/** The whole option for these members; `null` if an address is unknown. */
export function peersOption(ids: readonly NodeId[], addresses: ReadonlyMap<NodeId, string> | undefined): string | null {
  if (!ids.every((id) => addresses?.get(id))) return null;
  return `--peers ${shellWord(
    ids
      .toSorted()
      .map((id) => `${id}=${addresses?.get(id)}`)
      .join(','),
  )}`;
}

export const drainedAdvice = (id: NodeId) =>
  `${id} is drained. After the maintenance, restart it, or run ${memberCommand(`drain ${id} --undo`)}.`;

/** @param ids drained voters that count for the tolerated failures */
export function neededAdvice(ids: readonly NodeId[], tolerated: number): string | null {
  if (ids.length <= tolerated) return null;
  if (tolerated === 0) return `Do not stop ${names(ids)} now: the cluster tolerates no failure.`;
  return `Do not stop more than ${tolerated} of ${names(ids)} now: the cluster needs the others.`;
}

/** @param ids members whose disks do not respond, and without which no write is committed */
export function blockedWritesAdvice(ids: readonly NodeId[]): string | null {
  if (ids.length === 0) return null;
  const disks = ids.length === 1 ? `The disk of ${names(ids)} does` : `The disks of ${names(ids)} do`;
  return `Writes fail, because fewer than a majority of the members can store them. ${disks} not respond. Failed instances stay listed as up.`;
}

/** Independent pieces of advice, of which the first ones can lack a full stop. `null` without any. */
export function combined(pieces: readonly (string | null)[]): string | null {
  const texts = pieces.filter((each) => each !== null);
  return texts.length === 0 ? null : texts.reduce((all, next) => `${all.replace(/\.$/, '')}. ${next}`);
}

export const inviteAdvice = `run ${memberCommand('invite')} on a member, and use the command that it prints, with an empty data directory.`;

/** Nobody can tell which of two clusters with the same names has the right data. The one with a majority need not be it. */
export function mistakenClusterAdvice(majority: readonly NodeId[], others: readonly NodeId[]): string {
  return (
    `If ${names(majority)} began a new cluster by mistake, for example because disks were not mounted, keep the data of ${names(others)}: ` +
    `stop ${names(majority)}, and put the earlier data directories back.`
  );
}

/** The founders began a new cluster while the members that joined later did not run. These do not get a response, and cannot know. */
export function earlierClusterAdvice(members: readonly NodeId[], old: readonly NodeId[]): string {
  return (
    `${names(old)} ${old.length === 1 ? 'runs' : 'run'} with the data of an earlier cluster. ${mistakenClusterAdvice(members, old)} ` +
    'If these are lost, restore the newest data directory that remains: see "Recover from a lost majority" in docs/backup.md. ' +
    `To continue with the new cluster, stop ${names(old)}.`
  );
}

/** Loses nothing while a majority has its data. */
export function replaceAdvice(ids: readonly NodeId[]): string {
  const commands = ids.map((id) => memberCommand(`replace ${id}`)).join(' and ');
  const steps =
    ids.length === 1
      ? `stop ${names(ids)}, and use the printed command instead, with an empty data directory`
      : 'stop them, and use the printed commands instead, with empty data directories';
  return `replace ${names(ids)}, which loses no data: run ${commands} on another member. Then ${steps}.`;
}

/**
 * The first thing to try. The caller completes the sentence with the alternative.
 * @param replaced members that have other data directories now
 * @param inMemory a member that never had a directory
 */
export function putBackOr(replaced: readonly NodeId[], inMemory?: NodeId): string {
  const ids = replaced.filter((id) => id !== inMemory);
  if (ids.length === 0) return `With --storage memory, ${inMemory} loses its data when it stops. To continue,`;
  return ids.length === 1
    ? `If you have the latest data directory of ${names(ids)}, for example on a disk that is not mounted, stop ${names(ids)}, put the directory back, and start ${names(ids)}. Otherwise,`
    : `If you have the latest data directories of ${names(ids)}, for example on disks that are not mounted, stop these members, put the directories back, and start them. Otherwise,`;
}
