/**
 * Decides whether an instance is really up after a restart. Its status does not tell: `systemctl restart` returns before
 * anything is known, and the registry shows a crashed instance as `up` until its heartbeats or probes fail. So only what
 * the registry observes after the end of the command counts, and no time in which the instance's observer was silent.
 */

import { needsHeartbeats } from '../../shared/replicated/checks/checks.ts';
import { whyNotCounted } from '../../shared/replicated/drains/guard.ts';
import { holdMsOf, resumedHoldMsOf } from '../../shared/replicated/drains/proof.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import { checkReason } from '../terminal/checks.ts';
import { sendsOwnHeartbeats } from './evidence.ts';
import { ObservedTime } from './observed-time.ts';
import type { LifeSign } from './observers.ts';

/** The old process may have sent a heartbeat just before it ended, so its lease needs a further one. */
const heartbeatsOfOldLease = 2;

/** Returns how long the proof takes at most for an instance that works. */
export function proofMsOf(record: InstanceRecord): number {
  const heartbeatsMs = needsHeartbeats(record) ? heartbeatsOfOldLease * record.ttl.unhealthy_after * 1_000 : 0;
  return Math.max(holdMsOf(record), heartbeatsMs);
}

/** This text changes with each registration, and whenever a check changes its status. */
export function stretchKeyOf({ lease_id, checks = [] }: InstanceRecord): string {
  return [lease_id, ...checks.map(({ since }) => since)].join();
}

/** Says why an instance would not count without its drain, in words that follow its name. Returns `null` if it would. */
export function downText(record: InstanceRecord): string | null {
  const why = whyNotCounted({ ...record, draining: undefined });
  if (why === null) return null;
  const reason = checkReason(record);
  return `${why === 'warning' ? 'has a warning' : `is ${record.status}`}${reason && `, because ${reason}`}`;
}

/** A time in which an instance was `up` with one lease, and no check changed its status. */
interface Stretch {
  readonly key: string;
  readonly time: ObservedTime;
  lastHeartbeat: string;
  heartbeats: number;
}

/** Collects the evidence from reads that follow the end of the command. It compares no clocks of different machines. */
export class Recovery {
  readonly #stayUpMs: number;
  /** The first heartbeat of this lease can come at any moment, so it does not show that the program has kept running. */
  #oldLeaseId: number | undefined;
  #stretch: Stretch | null = null;

  /** @param oldLeaseId the lease that the instance had before the command */
  constructor(oldLeaseId: number | undefined, stayUpMs: number) {
    this.#stayUpMs = stayUpMs;
    this.#oldLeaseId = oldLeaseId;
  }

  /** Discards the evidence, because the instance is gone, or because the registry could not observe it. */
  reset(): void {
    this.#stretch = null;
  }

  /**
   * @param refusing the words for the instance's port, if it refuses connections
   * @returns what is still missing, in words that follow the instance's name, or `null` if it is up again
   */
  observe(record: InstanceRecord, sign: LifeSign, nowMs: number, refusing: string | null): string | null {
    if (refusing) this.#oldLeaseId = record.lease_id;
    const down = downText(record) ?? refusing;
    if (down !== null) {
      this.reset();
      return down;
    }
    // A registration begins a new stretch, and is no evidence itself: a release that crashes in a loop registers too.
    const key = stretchKeyOf(record);
    if (this.#stretch?.key !== key)
      this.#stretch = { key, time: new ObservedTime(sign, nowMs), lastHeartbeat: record.last_heartbeat, heartbeats: 0 };
    const stretch = this.#stretch;
    if (record.last_heartbeat !== stretch.lastHeartbeat) stretch.heartbeats++;
    stretch.lastHeartbeat = record.last_heartbeat;

    const { time } = stretch;
    time.note(sign, nowMs);
    if (time.isSilent) return `cannot prove that it works while ${sign.observer} is silent`;
    const holdMs = Math.max(holdMsOf(record), this.#stayUpMs);
    if (time.totalMs < holdMs || time.sinceSilenceMs < resumedHoldMsOf(holdMsOf(record)))
      return `must stay up for ${Math.ceil(holdMs / 1_000)} s`;
    const needed = record.lease_id === this.#oldLeaseId ? heartbeatsOfOldLease : 1;
    // A client sends its first heartbeat early by chance, which must not shorten the proof.
    const isEarly = sendsOwnHeartbeats(record) && time.totalMs < record.ttl.heartbeat_interval * 1_000;
    return isEarly || (needsHeartbeats(record) && stretch.heartbeats < needed)
      ? 'has yet to send new heartbeats'
      : null;
  }
}
