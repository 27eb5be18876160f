import { totalmem } from 'node:os';
import { constants, type NodeGCPerformanceDetail, type PerformanceEntry, PerformanceObserver } from 'node:perf_hooks';
import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from 'node:v8';

const mebibyte = 1024 * 1024;

const reportedBytes = getHeapStatistics().heap_size_limit;

/** For all objects that live longer. */
const longLivedBytes = oldSpaceBytes(
  reportedBytes,
  Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY),
  [process.env.NODE_OPTIONS, ...process.execArgv].join(' '),
);

/** The heap that this process may use, with as many of the youngest objects as are usual. */
export const heapLimitBytes = Math.min(reportedBytes, longLivedBytes + 48 * mebibyte);

/** Of the memory for long-lived objects. The process ends when nothing is left. */
const nearlyFull = 0.85;
const almostNothingLeft = 0.95;

/** A process whose complete collections leave more than this, one after another, has little time for anything else. */
const ineffective = 0.8;
const rowMs = 1_000;

/**
 * @param relieve called after each complete garbage collection that left little room, with whether almost nothing is left
 * @returns ends this
 */
export function whenHeapIsNearlyFull(relieve: (isUrgent: boolean) => void): () => void {
  // V8 would end the process after four such collections. Memory that is released now may not be free before that.
  setFlagsFromString('--no-detect-ineffective-gcs-near-heap-limit');
  let inRow = 0;
  let lastMs = Number.NEGATIVE_INFINITY;
  const observer = new PerformanceObserver((collections) => {
    const entries = collections.getEntries() as (PerformanceEntry & { readonly detail: NodeGCPerformanceDetail })[];
    const complete = entries.filter(({ detail }) => detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR);
    if (complete.length === 0) return;
    const used = usedByLongLived() / longLivedBytes;
    if (used <= ineffective || performance.now() - lastMs > rowMs) inRow = 0;
    if (used > ineffective) inRow += complete.length;
    lastMs = performance.now();
    if (used > nearlyFull || inRow > 1) relieve(used > almostNothingLeft || inRow > 2);
  });
  observer.observe({ entryTypes: ['gc'] });
  return () => observer.disconnect();
}

/** Without the youngest objects, most of which are garbage again when this is called. */
function usedByLongLived(): number {
  return getHeapSpaceStatistics()
    .filter(({ space_name }) => !space_name.startsWith('new_'))
    .reduce((bytes, { space_used_size }) => bytes + space_used_size, 0);
}

/**
 * V8 reports only the sum of the old and the young generation. The size of the young one depends on the release and the memory.
 * @param memoryBytes of the machine or container
 * @param options of Node.js. The last value of an option counts
 */
export function oldSpaceBytes(limitBytes: number, memoryBytes: number, options: string): number {
  const option = (name: string): number =>
    Number([...options.replaceAll('_', '-').matchAll(RegExp(`--${name}[= ]"?([\\d.]+)`, 'g'))].at(-1)?.[1] ?? 0);
  const [limitMiB, memoryMiB] = [limitBytes / mebibyte, memoryBytes / mebibyte];
  // Three semi-spaces of up to 64 MiB. V8 rounds a given size up to a power of two.
  const maxYoungMiB = 3 * Math.max(64, 2 * option('max-semi-space-size'));
  const oldMiB = [
    Math.floor((memoryMiB * option('max-old-space-size-percentage')) / 100),
    option('max-old-space-size'),
    // The default of V8.
    Math.min(Math.max(Math.floor(memoryMiB / 2), 256), limitMiB > 4_096 ? 4_096 : 2_048),
  ].find((size) => size > 0 && size < limitMiB && limitMiB - size < maxYoungMiB + 1);
  // The limit was set in another way, such as --max-heap-size. V8 then gives the young generation less than a sixth.
  return Math.floor((oldMiB ?? limitMiB - Math.min(maxYoungMiB, limitMiB / 6)) * mebibyte);
}
