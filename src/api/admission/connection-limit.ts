import { heapLimitBytes } from '../../base/runtime/process-heap.ts';

const mostConnections = 16_384;

/**
 * Of the files that this process may open, each of the two client ports gets this share for its connections. The rest is
 * for the database, which opens files at any time and cannot go on without them, and for the other members.
 */
const shareOfPort = 0.3;

/** Needed however low the limit is: 128 for handshakes on the peer port, and 64 for the program, its disk and its peers. */
const reservedFiles = 192;

/** A member with a tiny limit still serves some clients. */
const fewestConnections = 8;

/**
 * Of the heap for each connection of a port. Node keeps up to 16 KB of an incomplete header section, which nothing else counts.
 * Both ports can be full, and take less than half of the heap then.
 */
const heapPerConnection = 48 * 1024;

/** Connections that a client port may have. @param openFiles that this process may have */
export function connectionLimit(openFiles: number = openFilesLimit(), heapBytes: number = heapLimitBytes): number {
  const files = Math.min(openFiles * shareOfPort, (openFiles - reservedFiles) / 2);
  return Math.max(fewestConnections, Math.floor(Math.min(mostConnections, files, heapBytes / heapPerConnection)));
}

/** Node raises the soft limit to the hard limit when it starts. */
function openFilesLimit(): number {
  // Otherwise the report looks up the name of each connected host, and blocks the member for minutes without a name server.
  Object.assign(process.report, { excludeNetwork: true });
  const { userLimits } = process.report.getReport() as {
    readonly userLimits?: { readonly open_files?: { readonly soft: number | 'unlimited' } };
  };
  const soft = userLimits?.open_files?.soft;
  return typeof soft === 'number' ? soft : Number.POSITIVE_INFINITY;
}
