import { heapLimitBytes } from './process-heap.ts';

const mebibyte = 1024 * 1024;

/** The program and the youngest objects. */
const fixedBytes = 64 * mebibyte;

/** How a member divides the heap that its process may use. In bytes, most of them estimated. Calls have a `Budget`. */
export interface MemoryBudget {
  /**
   * Default of `max-state-bytes`. A member that restores a snapshot has the old and the new state in memory, and the
   * garbage collector needs room.
   */
  readonly state: number;
  /** The results of recent writes, and as much again for removed instances. */
  readonly remembered: number;
  /** Registrations that only the history of events keeps. */
  readonly history: number;
  /** Pages that were read from the history on disk. */
  readonly archive: number;
  /** Entries of the log that are not covered by a snapshot. */
  readonly log: number;
  readonly uncommitted: number;
  /** Clients' writes that wait for their log entries. */
  readonly pendingWrites: number;
  /** Commands that a leader keeps decoded until it applies them. */
  readonly decoded: number;
  /** Append requests in progress to one follower. */
  readonly inFlight: number;
}

export function memoryBudget(heapBytes: number): MemoryBudget {
  return {
    state: Math.floor(Math.max(heapBytes - fixedBytes, heapBytes / 8) / 4),
    remembered: heapBytes / 10,
    history: heapBytes / 16,
    archive: Math.min(25 * mebibyte, heapBytes / 32),
    log: heapBytes / 8,
    uncommitted: Math.min(64 * mebibyte, heapBytes / 16),
    pendingWrites: heapBytes / 16,
    decoded: heapBytes / 32,
    inFlight: Math.min(16 * mebibyte, heapBytes / 32),
  };
}

/** Of this process, where it has several APIs or members. */
export const processBudget = memoryBudget(heapLimitBytes);
