/**
 * Keeps an index in step with the rows of a catalog, without any work on the path of a write. The first reader builds the
 * index, and each later reader hands it only the rows that have changed since (`change-marks.ts`).
 */

import { longStep, type Sliced, slice } from '../../../shared/base/slices.ts';
import { type ChangeMarks, presentMark, type RowChanges } from './change-marks.ts';
import type { FollowedRows, Row } from './rows.ts';

/** A search has no pause before it has fixed its rows. So it scans if an index lacks more changes than this. */
export const maxBacklog = 500;

/** Replaces what an index knows about a slot. The row is `undefined` if the slot is free. */
export type RowVisitor = (slot: number, row: Row | undefined) => void;

export class RowFollower {
  readonly #rows: FollowedRows;
  readonly #changes: ChangeMarks;
  readonly #visit: RowVisitor;
  #mark = presentMark();
  /** The slots that are left to visit, the next one last. Several readers can share this work, or give up. */
  #outdated: number[];

  constructor(rows: FollowedRows, changes: keyof Omit<RowChanges, 'note'>, visit: RowVisitor) {
    this.#rows = rows;
    this.#changes = rows.changes[changes];
    this.#visit = visit;
    this.#outdated = Array.from({ length: rows.slots }, (_, at) => rows.slots - 1 - at);
  }

  /** The number of rows that `catchUp` would visit. */
  get backlog(): number {
    this.#collect();
    return this.#outdated.length;
  }

  /** Visits the rows that have changed before the call, in slices. Little is then left to `catchUp`. */
  *preparing(): Sliced<void> {
    this.#collect();
    while (this.#visitNext()) if (slice.isOver(longStep)) yield;
  }

  /** Visits all changed rows without a pause. The index is then right until the next change. */
  catchUp(): void {
    this.#collect();
    while (this.#visitNext());
  }

  #collect(): void {
    if (this.#changes.last <= this.#mark) return;
    this.#outdated = this.#changes.since(this.#mark).reverse().concat(this.#outdated);
    this.#mark = presentMark();
  }

  #visitNext(): boolean {
    const slot = this.#outdated.pop();
    if (slot === undefined) return false;
    // An array keeps the memory of the items that `pop` has removed.
    if (this.#outdated.length === 0) this.#outdated = [];
    this.#visit(slot, this.#rows.has(slot) ? this.#rows.at(slot) : undefined);
    return true;
  }
}
