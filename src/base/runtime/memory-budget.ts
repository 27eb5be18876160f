import { heapLimitBytes } from './process-heap.ts';

const mebibyte = 1024 * 1024;

/** The program and the youngest objects. */
const fixedBytes = 64 * mebibyte;

/** An open gRPC call takes 3 KB. */
const bytesPerCall = 24 * 1024;

/** A heartbeat for an unknown instance takes 1.2 KB until it has failed. */
const bytesPerHeartbeat = 12 * 1024;

/** How a member divides the heap that its process may use. In bytes where nothing else is said, most of them estimated. */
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
  /** Requests that have not arrived completely, and responses that are not read. */
  readonly clients: number;
  /** Long responses that are being built. */
  readonly responses: number;
  /** Number of open gRPC calls. */
  readonly calls: number;
  /** Number of heartbeats in batches that are in progress. */
  readonly heartbeats: number;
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
    clients: Math.min(64 * mebibyte, heapBytes / 8),
    responses: Math.min(32 * mebibyte, heapBytes / 16),
    calls: Math.min(32_768, Math.ceil(heapBytes / bytesPerCall)),
    heartbeats: Math.ceil(heapBytes / bytesPerHeartbeat),
  };
}

/** Of this process, where it has several APIs or members. */
export const processBudget = memoryBudget(heapLimitBytes);
