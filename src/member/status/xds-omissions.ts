import { memberIds } from '../../consensus/raft/membership.ts';
import type { NodeId, RaftStatus } from '../../consensus/raft/types.ts';
import { RecentMap } from '../../shared/base/recent-map.ts';
import type { Finding } from '../../shared/model/advice/findings.ts';
import { finding } from '../../shared/model/advice/sentences.ts';
import { isXdsOmission, maxShownOmissions, type XdsOmission } from '../../shared/model/advice/xds-omissions.ts';
import type { HeardReport } from './member-reports.ts';

/** A member tracks at most this many omissions, because clients choose the names. */
export const maxOmissions = 1_000;

/** An omission that returns within this time is not new, so that a client that reconnects does not fill the log. */
export const sameOmissionMs = 3_600_000;

/** An omission that one or more streams share. */
export interface SharedOmission {
  readonly key: string;
  readonly finding: Finding;
  streams: number;
}

/** Tracks why the xDS streams of this member get no endpoints for services that are up, for as long as that lasts. */
export class XdsOmissions {
  readonly #nowMs: () => number;
  readonly #current = new Map<string, SharedOmission>();
  readonly #endedAtMs = new RecentMap<string, number>(2 * maxOmissions);

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /** Counts one more stream for an omission. Returns `null` if there is no room for the omission. */
  add({ finding, tokenName = '' }: XdsOmission): { readonly shared: SharedOmission; readonly isNew: boolean } | null {
    const key = `${tokenName} ${finding.message}`;
    const known = this.#current.get(key);
    if (!known && this.#current.size >= maxOmissions) return null;
    const shared = known ?? { key, finding, streams: 0 };
    shared.streams++;
    this.#current.set(shared.key, shared);
    const endedAtMs = this.#endedAtMs.peek(key) ?? Number.NEGATIVE_INFINITY;
    return { shared, isNew: !known && this.#nowMs() - endedAtMs >= sameOmissionMs };
  }

  remove(shared: SharedOmission): void {
    if (--shared.streams > 0) return;
    this.#current.delete(shared.key);
    this.#endedAtMs.set(shared.key, this.#nowMs());
  }

  /** The oldest findings, for the member's report. One more than a status lists shows that the list is incomplete. */
  get findings(): readonly Finding[] {
    const byMessage = new Map<string, Finding>();
    for (const { finding } of this.#current.values()) {
      byMessage.set(finding.message, finding);
      if (byMessage.size > maxShownOmissions) break;
    }
    return [...byMessage.values()];
  }
}

/** Merges the omissions that the running members have reported, so that every status has each of them once. */
export function reportedOmissions(raft: RaftStatus, reports: ReadonlyMap<NodeId, HeardReport>): readonly Finding[] {
  const byMessage = new Map<string, Finding>();
  for (const id of memberIds(raft.membership)) {
    const heard = reports.get(id);
    for (const { code, message } of heard?.reachable ? heard.report.clientFindings.filter(isXdsOmission) : []) {
      const members = [...(byMessage.get(message)?.members ?? []), id];
      byMessage.set(message, { code, members, message });
    }
  }
  const all = [...byMessage.values()];
  if (all.length <= maxShownOmissions) return all;
  return [...all.slice(0, maxShownOmissions), finding('xds-more-omissions', [])];
}
