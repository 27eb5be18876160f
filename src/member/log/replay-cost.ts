import type { ChangeType } from '../../shared/replicated/records.ts';

/** What a start needs to replay each kind of change. The unit is a new instance, which takes about 250 µs. */
const costOfChange: Readonly<Record<ChangeType, number>> = {
  registered: 1,
  deregistered: 1 / 4,
  expired: 1 / 4,
  updated: 1 / 12,
  status: 1 / 12,
};
const costOfRoutineChange = 1 / 40;
const costOfHeartbeat = 1 / 50;

/** Estimates what a start would need to replay the log since the last snapshot, in the unit of `costOfChange`. */
export class ReplayCost {
  /** The cost of the changes that are events of their own. */
  ofEvents = 0;
  #ofRuns = 0;
  heartbeats = 0;

  get total(): number {
    return this.ofChanges + this.heartbeats * costOfHeartbeat;
  }

  /** The part that a snapshot removes for good. Heartbeats never end, so their cost soon returns. */
  get ofChanges(): number {
    return this.ofEvents + this.#ofRuns;
  }

  changed(type: ChangeType): void {
    this.ofEvents += costOfChange[type];
  }

  changedRoutinely(count: number): void {
    this.#ofRuns += count * costOfRoutineChange;
  }

  renewed(heartbeats: number): void {
    this.heartbeats += heartbeats;
  }

  reset(): void {
    this.ofEvents = 0;
    this.#ofRuns = 0;
    this.heartbeats = 0;
  }
}
