import type { Membership, NodeId } from '../../consensus/raft/types.ts';
import { type MemberReport, storedIndexOf } from '../../consensus/transport/transport.ts';
import { maxLag } from '../../shared/model/advice/commit-ability.ts';
import type { Load, MemberFigures } from '../../shared/model/figures.ts';
import type { MemberStatus } from '../../shared/model/service.ts';
import { formatTimestamp } from '../../state/registry/catalog/views.ts';
import type { Situation } from './diagnosis.ts';
import type { HeardReport } from './member-reports.ts';

/** The voters that can be part of a majority now. */
export function ableVoters(
  members: readonly MemberStatus[],
  leaderId: NodeId | null,
  reports: Situation['reports'],
): readonly NodeId[] {
  // A member can follow a leader and yet be unable to send to it.
  const follows = (id: NodeId) => {
    const report = reports.get(id)?.report;
    return leaderId === null || (report?.leaderId === leaderId && !report.cutOff && !report.diskStalled);
  };
  const cannotSend = (from: NodeId, to: NodeId) => reports.get(from)?.report.unconnected.includes(to);
  const able: NodeId[] = [];
  for (const { id, voter, reachable, role, lag } of members) {
    const takesPart = voter && reachable && role !== 'waiting' && follows(id) && (lag ?? 0) <= maxLag;
    // Of two members that cannot reach each other, only one can be part of a majority.
    if (takesPart && !able.some((other) => cannotSend(other, id) || cannotSend(id, other))) able.push(id);
  }
  return able;
}

/** Returns how many more of the `able` voters can fail before the cluster loses its majority. */
export function failuresTolerated({ voters, votersOutgoing }: Membership, able: readonly NodeId[]): number {
  const spare = [voters, votersOutgoing]
    .filter((group) => group.length > 0)
    .map((group) => group.filter((id) => able.includes(id)).length - Math.floor(group.length / 2) - 1);
  return Math.max(0, Math.min(...spare));
}

export function memberStatus(
  id: NodeId,
  heard: HeardReport | null,
  leaderCommit: number | null,
  roles: Pick<MemberStatus, 'voter' | 'member_role' | 'replaces'>,
  load: Load | null,
): MemberStatus {
  const report = heard?.report;
  return {
    id,
    role: heard?.reachable && report ? report.role : 'unreachable',
    reachable: heard?.reachable ?? false,
    last_contact_ms: heard?.ageMs ?? null,
    ...roles,
    drained: (heard?.reachable && report?.drained) ?? false,
    term: report?.term ?? 0,
    commit_index: report?.commitIndex ?? 0,
    applied_index: report?.appliedIndex ?? 0,
    lag: report && leaderCommit !== null ? Math.max(0, leaderCommit - storedIndexOf(report)) : null,
    version: report?.version ?? '',
    uptime_seconds: report?.uptimeSeconds ?? 0,
    rest_address: report?.restAddress ?? '',
    grpc_address: report?.grpcAddress ?? '',
    figures: heard?.reachable && report && load ? figuresOf(report, load) : null,
  };
}

function figuresOf({ snapshotIndex, snapshotBytes, snapshotWallMs }: MemberReport, load: Load): MemberFigures {
  return {
    ...load,
    snapshot_at: timestampOf(snapshotWallMs),
    snapshot_bytes: snapshotBytes,
    snapshot_index: snapshotIndex,
  };
}

/** Formats a time. The value 0 means that the time is unknown, and gives `null`. */
export function timestampOf(epochMs: number): string | null {
  return epochMs === 0 ? null : formatTimestamp(epochMs);
}
