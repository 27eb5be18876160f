/**
 * A write that got no response can still wait at a member, as during an election, and then undo a later write that another
 * member has accepted. So that later write is repeated once, unless both say the same.
 */

import type { HostedInstance } from '../../shared/model/nodes/hosted.ts';
import { lateWriteMs } from './write-times.ts';

/** Follows the writes of one instance. */
export class LateWrites {
  /** The instance in the latest write, until a member accepts that write. */
  #unanswered: HostedInstance | undefined;
  #canBeUndone = false;
  #repeatAtMs = Number.NEGATIVE_INFINITY;

  noteSent(instance: HostedInstance): void {
    if (this.#unanswered && textOf(this.#unanswered) !== textOf(instance)) this.#canBeUndone = true;
    this.#unanswered = instance;
  }

  noteAccepted(nowMs: number): void {
    if (this.#canBeUndone) this.#repeatAtMs = nowMs + lateWriteMs;
    this.#canBeUndone = false;
    this.#unanswered = undefined;
  }

  /** Returns the time until the repetition, which is infinite if none is due. */
  repeatInMs(nowMs: number): number {
    return nowMs < this.#repeatAtMs ? this.#repeatAtMs - nowMs : Number.POSITIVE_INFINITY;
  }
}

/** An old output of a check misleads no caller. */
function textOf(instance: HostedInstance): string {
  return JSON.stringify({ ...instance, checks: instance.checks.map(({ output: _output, ...check }) => check) });
}
