/** Decides how the write of a lost service reaches the members: in a confirmation, at the shared pace, or at once. */

import type { Facilities } from '../../client/calls/facilities.ts';
import type { HostedInstance } from '../../shared/model/nodes/hosted.ts';
import { NoMemberError } from '../member-link.ts';
import { Confirmations, haveSameDefinition, type LeasedInstance } from './confirmations.ts';
import { type MemberCalls, RefusalError } from './member-calls.ts';
import { RecoveryPace } from './recovery-pace.ts';
import type { Registered } from './registrar-contract.ts';
import type { Slot } from './slot.ts';

export class Recovery {
  readonly pace: RecoveryPace;
  readonly #confirmations: Confirmations;
  readonly #host: Registered;

  constructor(members: MemberCalls, facilities: Facilities, host: Registered) {
    this.pace = new RecoveryPace(facilities);
    this.#confirmations = new Confirmations(members, facilities, this.pace);
    this.#host = host;
  }

  /** Call this when a service may have changed. Returns whether it is lost and must be sent at once. */
  noteChange(slot: Slot): boolean {
    if (!slot.isLostService) return false;
    const [before, now] = [slot.seenWhileLost, this.#host.instanceOf(slot.key)];
    slot.seenWhileLost = now;
    const change = classifyChange(before, now);
    if (change === 'none') return false;
    const isUrgent = change === 'urgent' || this.pace.pauseMs === 0;
    if (isUrgent) this.hurry(slot);
    else slot.leaveQueue();
    return isUrgent;
  }

  /** Frees the queue of a lost service from a request that waits for the pace, and lets its next write skip the pace. */
  hurry(slot: Slot): void {
    if (!slot.isLostService) return;
    slot.haste = 'change';
    slot.leaveQueue();
  }

  /**
   * @returns what the members have confirmed, or nothing if the instance must be sent as a whole
   * @throws NoMemberError
   */
  async confirm(slot: Slot, signal: AbortSignal): Promise<LeasedInstance | undefined> {
    let sent: LeasedInstance | undefined;
    const read = () => {
      const instance = this.#host.instanceOf(slot.key);
      return instance && slot.leased && slot.canConfirm(instance) ? { lease: slot.leased.lease, instance } : undefined;
    };
    const onSend = (leased: LeasedInstance) => {
      sent = leased;
      slot.isQueued = false;
      slot.noteSent(leased.instance);
    };
    while (read()) {
      const token = this.#host.tokenFor(slot.key, slot.token);
      const outcome = await whileQueued(slot, () => this.#confirmations.confirm({ token, signal, read, onSend }));
      if (outcome === 'confirmed') return sent;
      if (outcome === 'unconfirmed') slot.leased = undefined;
      if (outcome === 'trial') slot.haste ??= 'trial';
    }
    return undefined;
  }

  /** Sends a write of the agent's own that has the whole instance of a lost service. */
  async write<T>(slot: Slot, signal: AbortSignal, send: () => Promise<T>): Promise<T> {
    const { haste } = slot;
    if (!haste) {
      const sendAtPace = () => {
        slot.isQueued = false;
        return send();
      };
      return whileQueued(slot, () => this.pace.run(signal, sendAtPace));
    }
    slot.haste = undefined;
    slot.cancelTimer();
    try {
      const result = await send();
      if (haste === 'trial') this.#confirmations.suspend();
      return result;
    } catch (error) {
      if (!(error instanceof RefusalError)) throw error;
      // A write with the agent's token or with the earlier definition can follow, and is just as urgent.
      if (error.isLasting) slot.haste ??= haste;
      throw haste === 'trial' && error.status === 429 ? new NoMemberError(error.message) : error;
    }
  }
}

async function whileQueued<T>(slot: Slot, request: () => Promise<T>): Promise<T> {
  slot.isQueued = true;
  try {
    return await request();
  } finally {
    slot.isQueued = false;
  }
}

/** A change is urgent if it can take traffic away from an instance. A new output alone counts as no change. */
function classifyChange(before: HostedInstance | null, now: HostedInstance | null): 'none' | 'minor' | 'urgent' {
  if (!before || !now) return before === now ? 'none' : 'urgent';
  if (before.maintenance !== now.maintenance || !haveSameDefinition(before, now)) return 'urgent';
  const changed = now.checks.filter(({ status }, position) => status !== before.checks[position]?.status);
  if (changed.length === 0) return 'none';
  return changed.some(({ status }) => status === 'critical') ? 'urgent' : 'minor';
}
