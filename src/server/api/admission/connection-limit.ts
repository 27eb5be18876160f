import { openFilesLimit } from '../../../shared/base/runtime/open-files.ts';
import { heapLimitBytes } from '../../../shared/base/runtime/process-heap.ts';

const maxConnections = 16_384;

/**
 * Each of the two client ports may use this share of the process's file descriptors. The rest is for the connections to
 * other members and for the database, which opens files at any time and fails if it cannot.
 */
const shareOfPort = 0.3;

/**
 * The file descriptors that clients never get: 128 for handshakes on the peer port, and 64 for the program, its disk
 * and its peers.
 */
const reservedFiles = 192;

/** A member with a very low limit of open files still accepts this many connections. */
const fewestConnections = 8;

/**
 * A port allows one connection for each such amount of heap. Node keeps the incomplete headers of each
 * connection, and nothing else counts their first 16 KB. So two full ports use less than half of the heap.
 */
const heapPerConnection = 48 * 1024;

/**
 * Returns how many connections a client port may have.
 * @param openFiles the process's limit of open files
 */
export function connectionLimit(openFiles: number = openFilesLimit(), heapBytes: number = heapLimitBytes): number {
  const files = Math.min(openFiles * shareOfPort, (openFiles - reservedFiles) / 2);
  return Math.max(fewestConnections, Math.floor(Math.min(maxConnections, files, heapBytes / heapPerConnection)));
}
