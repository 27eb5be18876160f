import { constants, type NodeGCPerformanceDetail, type PerformanceEntry, PerformanceObserver } from 'node:perf_hooks';
import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from 'node:v8';

const mebibyte = 1024 * 1024;

/** V8 reserves three semi-spaces for the youngest objects. Since version 13, which is in Node.js 24, they have 64 MB each. */
const semiSpaceMiB =
  optionValue(/--max[-_]semi[-_]space[-_]size[= ](\d+)/) ?? (Number.parseInt(process.versions.v8, 10) >= 13 ? 64 : 16);

const reportedBytes = getHeapStatistics().heap_size_limit;

/** For all objects that live longer. */
const longLivedBytes = reportedBytes - 3 * semiSpaceMiB * mebibyte;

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

function optionValue(option: RegExp): number | null {
  const value = option.exec([process.env.NODE_OPTIONS, ...process.execArgv].join(' '))?.[1];
  return value === undefined ? null : Number(value);
}
