import { setTimeout as sleep } from 'node:timers/promises';
import type { DestinationStream } from 'pino';
import { isJoint, isMember } from '../../consensus/raft/membership.ts';
import { memberInstance } from '../../member/context/members-service.ts';
import type { Member } from '../../member/member.ts';
import { memberRoleOf } from '../../member/membership/membership-keeper.ts';
import { standardLog } from '../../server/config/logger.ts';
import type { MemberOptions } from '../../server/config/options.ts';
import type { ClusterStatus } from '../../shared/model/service.ts';
import { printable } from '../terminal/output.ts';
import { renderRemoval } from './member-views.ts';

const lookEveryMs = 250;

/** A step of joining that lasts longer than this is printed again, together with the member's advice. */
const repeatMs = 5_000;

const errorLevel = 50;

/**
 * Returns the log destination for `join` in a terminal. Until the member has joined, only errors are shown, as plain
 * text, so that the log does not hide the progress.
 */
export function logAfterJoining(isJoining: () => boolean, show: (line: string) => void): DestinationStream {
  const output = standardLog();
  return {
    write(line) {
      if (!isJoining()) return output.write(line);
      const { level, msg, err } = JSON.parse(line) as { level: number; msg: string; err?: { message?: string } };
      if (level >= errorLevel) show(printable(`error: ${msg}${err?.message ? `: ${err.message}` : ''}`));
    },
  };
}

/** Prints each step of a new member until it has joined. The polling timer does not keep the process running. */
export async function showJoining(
  member: Member,
  { nodeId, peers, replaces }: MemberOptions,
  show: (line: string) => void,
): Promise<void> {
  let last = { step: '', atMs: 0 };
  let hasHeardOld = false;
  let changedAtIndex = Number.POSITIVE_INFINITY;
  for (; ; await sleep(lookEveryMs, null, { ref: false })) {
    const { membership, appliedIndex, lastIndex } = member.status();
    const status = await member.cluster.status();
    hasHeardOld ||= member.cluster.hears(replaces);
    const isUpToDate = status.members.some(({ id, lag }) => id === nodeId && lag === 0);
    const role = memberRoleOf(membership, nodeId);
    const hasJoined =
      role === 'voter'
        ? membership.voters.includes(nodeId) && !isJoint(membership)
        : isUpToDate && !isMember(membership, replaces);
    if (hasJoined) changedAtIndex = Math.min(changedAtIndex, lastIndex);
    // A replaced member must keep running until a majority knows that the membership change is committed. That is
    // certain once a later log entry has been applied.
    if (hasJoined && (!replaces || appliedIndex > changedAtIndex)) {
      show(
        `${nodeId} has joined the cluster. ${role === 'voter' ? summaryOf(membership.voters.length) : `It is a ${role}.`}`,
      );
      if (replaces) show(await endReplacement(member, replaces, hasHeardOld));
      return;
    }
    const [step, detail = ''] = stepOf(status);
    const isNew = step !== last.step;
    if (!isNew && performance.now() - last.atMs < repeatMs) continue;
    last = { step, atMs: performance.now() };
    const advice = status.cluster_identity === null ? silenceAdvice(peers.get(nodeId)) : status.advice;
    show(`${step}${detail}.${isNew || !advice ? '' : ` ${advice}`}`);
  }
}

/**
 * This text replaces the advice of a member that the cluster has not contacted yet. That advice is about --peers, which
 * the user of `join` has not set.
 */
const silenceAdvice = (address = '') =>
  `Check that the members can connect to ${address}. To correct this address, repeat the command with --peer-address. ` +
  '"chora-manifest status" on another member names other causes.';

function stepOf({ node, leader, members, state }: ClusterStatus): readonly [step: string, detail?: string] {
  if (leader === null) return [`Waiting for the leader to add ${node}`];
  const own = members.find(({ id }) => id === node);
  if (own?.lag === 0 || own?.voter) return [`${node} is up to date, and waits for the leader to complete the change`];
  const committed = members.find(({ id }) => id === leader)?.commit_index ?? 0;
  const share = committed > state.applied_index ? `: ${state.applied_index} of ${committed} log entries` : '';
  return [`Receiving the data from ${leader}`, share];
}

export function summaryOf(voters: number): string {
  if (voters === 1) return 'It is the only voter.';
  return `There are ${voters} voters.${voters % 2 === 0 ? ' Add another one: use an odd number.' : ''}`;
}

async function endReplacement(member: Member, old: string, wasRunning: boolean): Promise<string> {
  // Each member is registered as a service instance. The old member's instance is removed here, because its expiry
  // would look like a failure. Errors are ignored, because it may have expired already.
  await member.registry.deregister(memberInstance(old), { isMember: true }).catch(() => {});
  return renderRemoval(old, wasRunning);
}
