import { heapLimitBytes } from './process-heap.ts';

const mebibyte = 1024 * 1024;

/** Estimated heap for the program itself and for V8's young generation. */
const fixedBytes = 64 * mebibyte;

/** The quotas ask for the same budget at each write. */
let latest: { readonly heapBytes: number; readonly budget: MemoryBudget } | undefined;

/**
 * Keys, claims and sessions have quotas of their own, so that neither they nor the instances can crowd out the others.
 * The quotas are shares of `max-state-bytes`, and come in addition to it. Together they add three eighths to the state.
 */
export const sharesBesideState = {
  keys: 1 / 4,
  /** The claims may take this share, and the sessions may take it again. */
  leases: 1 / 16,
} as const;

/**
 * How a member divides its heap. All values are in bytes, and most are compared with estimates. The memory of clients'
 * requests is limited separately, by the class `Budget`.
 */
export interface MemoryBudget {
  /**
   * The default of `max-state-bytes`. It is only a part of the heap, because a member that restores a snapshot has both
   * the old and the new state in memory, and the garbage collector needs room. `sharesBesideState` adds to it.
   */
  readonly state: number;
  /**
   * The limit for the remembered results of recent writes. Tombstones of removed instances may use the same amount
   * again.
   */
  readonly remembered: number;
  /** The limit for old registrations that stay in memory only because the history of events refers to them. */
  readonly history: number;
  /** The limit for events that wait to be written to the history on disk. The latest of them also count in `history`. */
  readonly unstoredEvents: number;
  /** The limit for each cache of the history on disk. */
  readonly archive: number;
  /** The limit for the index with which watches find their events in the history. */
  readonly topicIndex: number;
  /** The limit for log entries that no snapshot covers yet. */
  readonly log: number;
  readonly uncommitted: number;
  /** The limit for clients' writes that wait for their log entries. */
  readonly pendingWrites: number;
  /** The limit for commands that a leader keeps in decoded form until it applies them. */
  readonly decoded: number;
  /** The limit for unacknowledged append requests to one follower. */
  readonly inFlight: number;
  /** The limit for cached records of instances. They keep replaced registrations and their encodings alive. */
  readonly records: number;
  /** The limit for cached encodings of registrations. It applies to JSON and to protobuf separately. */
  readonly encodings: number;
  /**
   * The limit for the cached encodings of whole records, for JSON and for protobuf separately. It has room for all cached
   * records, and as much again for replaced ones.
   */
  readonly recordEncodings: number;
  /**
   * The limit for the cached encodings of records in lists of several pages, for JSON and for protobuf separately. An encoding
   * stays only as long as `objects` keeps its registration, so this memory is used only while clients repeat such a list.
   */
  readonly pagedEncodings: number;
  /** The limit for cached responses of DNS and of Consul's API. */
  readonly listings: number;
  /** The limit for the cache that lets instances with equal metadata share it. */
  readonly sharedMetadata: number;
  /** The limit for the index of the search by task. */
  readonly taskIndex: number;
  /** The limit for the index of the search by text. It applies to services, tags, instances and nodes separately. */
  readonly searchIndex: number;
  /** The parsed registrations of the rows that are being read. */
  readonly objects: number;
}

export function memoryBudget(heapBytes: number): MemoryBudget {
  if (latest?.heapBytes !== heapBytes) latest = { heapBytes, budget: divided(heapBytes) };
  return latest.budget;
}

function divided(heapBytes: number): MemoryBudget {
  return {
    state: Math.floor(Math.max(heapBytes - fixedBytes, heapBytes / 8) / 4),
    remembered: heapBytes / 10,
    history: Math.min(32 * mebibyte, heapBytes / 16),
    unstoredEvents: heapBytes / 16,
    archive: Math.min(8 * mebibyte, heapBytes / 32),
    topicIndex: Math.min(64 * mebibyte, heapBytes / 64),
    log: heapBytes / 8,
    uncommitted: Math.min(64 * mebibyte, heapBytes / 16),
    pendingWrites: heapBytes / 16,
    decoded: heapBytes / 32,
    inFlight: Math.min(16 * mebibyte, heapBytes / 32),
    records: Math.min(8 * mebibyte, heapBytes / 32),
    encodings: Math.min(8 * mebibyte, heapBytes / 32),
    recordEncodings: Math.min(16 * mebibyte, heapBytes / 16),
    pagedEncodings: heapBytes / 16,
    listings: heapBytes / 64,
    sharedMetadata: Math.min(8 * mebibyte, heapBytes / 64),
    taskIndex: heapBytes / 16,
    searchIndex: heapBytes / 64,
    objects: heapBytes / 16,
  };
}

/** The budget of this process. All APIs and members that run in the process share it. */
export const processBudget = memoryBudget(heapLimitBytes);
