import type { Write } from './load/steady-writes.ts';

export interface Kill {
  readonly member: number;
  readonly atMs: number;
}

export interface WriteFigures {
  /** Failed writes count too. Otherwise a system would look faster if its waiting writes time out. */
  readonly slowestMs: number;
  readonly failedPerKill: number;
}

/**
 * Separates the writes at the surviving members from those at the member that was killed and restarted. A member counts
 * as restarted until the next kill. A write that fails because its own member is killed is no survivor's failure, but
 * the time that it had waited until then still counts for the survivors.
 * @param kills in the order of time
 */
export function writesDuringKills(
  writes: readonly Write[],
  kills: readonly Kill[],
): Record<'survivors' | 'restarted', WriteFigures> {
  const [survivors, restarted] = [
    { slowestMs: 0, failed: 0 },
    { slowestMs: 0, failed: 0 },
  ];
  for (const { member, sentMs, answeredMs, ok } of writes) {
    const group = kills.findLast(({ atMs }) => atMs <= sentMs)?.member === member ? restarted : survivors;
    const ownKill = kills.find((kill) => kill.member === member && sentMs < kill.atMs && kill.atMs <= answeredMs);
    group.slowestMs = Math.max(group.slowestMs, (ownKill?.atMs ?? answeredMs) - sentMs);
    if (!ok) (ownKill ? restarted : group).failed++;
  }
  const figuresOf = ({ slowestMs, failed }: typeof survivors): WriteFigures => ({
    slowestMs,
    failedPerKill: failed / kills.length,
  });
  return { survivors: figuresOf(survivors), restarted: figuresOf(restarted) };
}
