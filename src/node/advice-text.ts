import type { NodeId } from '../raft/types.ts';

/** `a, b and c` */
export function names(ids: readonly NodeId[]): string {
  const sorted = [...ids].sort();
  const last = sorted.pop() ?? 'nobody';
  return sorted.length === 0 ? last : `${sorted.join(', ')} and ${last}`;
}

const memberCommand = (words: string) => `"chora-manifest member ${words} --cluster-secret-file FILE"`;

export const removeCommand = (id: NodeId) => memberCommand(`remove ${id}`);

export const inviteAdvice = `run ${memberCommand('invite')} on a member, and use the command that it prints, with an empty data directory.`;

/** Loses nothing while a majority has its data. */
export function replaceAdvice(ids: readonly NodeId[]): string {
  const commands = ids.map((id) => memberCommand(`replace ${id}`)).join(' and ');
  const steps =
    ids.length === 1
      ? `stop ${names(ids)}, and use the printed command instead, with an empty data directory`
      : 'stop them, and use the printed commands instead, with empty data directories';
  return `replace ${names(ids)}, which loses no data: run ${commands} on another member. Then ${steps}.`;
}
