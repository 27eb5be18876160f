import { totalmem } from 'node:os';
import { constants, type PerformanceEntry, PerformanceObserver } from 'node:perf_hooks';
import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from 'node:v8';

const mebibyte = 1024 * 1024;

const nodeOptions = [process.env.NODE_OPTIONS, ...process.execArgv].join(' ');

/** New objects fill one semi-space of the young generation. `limitYoungGeneration` keeps it at this size. */
const usualSemiSpaceBytes = 16 * mebibyte;

const reportedBytes = getHeapStatistics().heap_size_limit;

/** The memory of this process's container or service, or else that of the machine. */
export const memoryLimitBytes = Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY);

/** The size limit of V8's old generation, which holds all long-lived objects. */
const longLivedBytes = oldSpaceBytes(reportedBytes, memoryLimitBytes, nodeOptions);

/** The heap that this process may use: the old generation, plus a young generation of the usual size. */
export const heapLimitBytes = Math.min(reportedBytes, longLivedBytes + 3 * usualSemiSpaceBytes);

/** These thresholds are shares of the old generation. V8 ends the process when the old generation is full. */
const nearlyFull = 0.85;
const almostNothingLeft = 0.95;

/**
 * If consecutive full garbage collections leave the old generation fuller than this, the process does little but
 * collect.
 */
const ineffective = 0.8;
const rowMs = 1_000;

/** While a process loads its state, the size of that state is not known yet. */
let isLoading = false;

/**
 * Tunes the garbage collector for a process that loads its state. Nearly all new objects survive, and several threads
 * that copy them mostly wait for each other. On two cores, one thread is as fast and needs less CPU time.
 */
export function tuneHeapForLoading(): void {
  isLoading = true;
  limitGrowth();
  setFlagsFromString('--no-parallel-scavenge');
}

/**
 * Tunes the garbage collector for a process that has loaded its state and now serves requests. Unlike the sizes of V8's
 * spaces, these settings take effect in a running process.
 */
export function tuneHeapForServing(): void {
  isLoading = false;
  if (!process.execArgv.includes('--single-threaded-gc')) setFlagsFromString('--parallel-scavenge');
  limitGrowth();
  // If most objects from one place in the code survive a collection, V8 creates all later ones in the old generation.
  // That can happen by chance to the objects of waiting requests. Each finished request then keeps its young objects
  // alive until a full collection, and the process serves a third fewer lookups from then on.
  setFlagsFromString('--no-allocation-site-pretenuring');
}

/** A process with more long-lived objects than this is large. */
const largeStateBytes = 96 * mebibyte;

let growthObserver: PerformanceObserver | undefined;

/**
 * By default, V8 lets the old generation grow to four times its live size before it collects it. A small process gets a
 * larger share than a large one, because it would otherwise collect after every few megabytes. A process that
 * loads its state has hardly any garbage, but its last collection decides how far the heap grows afterwards.
 */
function limitGrowth(): void {
  if (growthObserver || /heap[-_]growing[-_]percent/.test(nodeOptions)) return;
  let current = 0;
  const adjust = (): void => {
    const percent = usedByLongLived() > largeStateBytes ? 30 : isLoading ? 100 : 50;
    if (percent !== current) setFlagsFromString(`--heap-growing-percent=${percent}`);
    current = percent;
  };
  adjust();
  growthObserver = new PerformanceObserver(adjust);
  growthObserver.observe({ entryTypes: ['gc'] });
}

/** A process is busy once it is this many collections ahead of a process that collects once a second. */
const busyCollections = 32;

/** Between two collections, a steady fleet gains no more instances than this. */
const usualGrowth = 20;

let youngGenerationObserver: PerformanceObserver | undefined;

/**
 * Keeps the young generation at its usual size, unless the user has chosen a size. V8 lets two semi-spaces grow to
 * 32 MiB each in every process. Only a busy process with a small state may do that: it serves a quarter more requests
 * then, and has the memory to spare.
 *
 * A running process cannot change V8's maximum, so this function turns the growth off and on after collections.
 * @param instances returns the size of the state. A process that is busy with growing will not stay small.
 */
export function limitYoungGeneration(instances = (): number => 0): void {
  const isSmallAnyway = reportedBytes === heapLimitBytes;
  if (youngGenerationObserver || isSmallAnyway || /semi[-_]space/.test(nodeOptions)) return;
  let growthFactor = 2;
  let collectionsAhead = 0;
  let adjustedMs = performance.now();
  let knownInstances = 0;
  const adjust = (): void => {
    const young = getHeapSpaceStatistics().find(({ space_name }) => space_name === 'new_space');
    if (!young) return;
    const bytes = young.space_used_size + young.space_available_size;
    // After V8 has shrunk the space, doubling may not lead to exactly the usual size.
    const isBelowUsual = bytes < 0.75 * usualSemiSpaceBytes;
    const nowMs = performance.now();
    const ahead = Math.max(0, collectionsAhead - (nowMs - adjustedMs) / 1_000) + 1;
    const isGrowing = isLoading || instances() > knownInstances + usualGrowth;
    knownInstances = instances();
    collectionsAhead = isBelowUsual || isGrowing ? 0 : Math.min(ahead, 2 * busyCollections);
    adjustedMs = nowMs;
    const factor = isBelowUsual || (collectionsAhead > busyCollections && usedByLongLived() < largeStateBytes) ? 2 : 1;
    if (factor !== growthFactor) setFlagsFromString(`--semi-space-growth-factor=${factor}`);
    growthFactor = factor;
  };
  adjust();
  youngGenerationObserver = new PerformanceObserver(adjust);
  youngGenerationObserver.observe({ entryTypes: ['gc'] });
}

/**
 * Watches the heap, so that the caller can release memory before the process runs out of it.
 * @param relieve is called after each full garbage collection that left little room; its argument is true if almost no
 *   room is left
 * @returns a function that stops watching
 */
export function whenHeapIsNearlyFull(relieve: (isUrgent: boolean) => void): () => void {
  // By default, V8 ends the process after four ineffective collections in a row. That can be too soon for the memory
  // that `relieve` releases to become free.
  setFlagsFromString('--no-detect-ineffective-gcs-near-heap-limit');
  let inRow = 0;
  let lastMs = Number.NEGATIVE_INFINITY;
  const observer = new PerformanceObserver((collections) => {
    const entries = collections.getEntries() as (PerformanceEntry & { readonly detail: { kind: number } })[];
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

/** Returns the used heap without the young generation, which is mostly garbage again by the time of this call. */
function usedByLongLived(): number {
  return getHeapSpaceStatistics()
    .filter(({ space_name }) => !space_name.startsWith('new_'))
    .reduce((bytes, { space_used_size }) => bytes + space_used_size, 0);
}

/**
 * Returns the size limit of V8's old generation. V8 reports only the sum of the old and the young generation, and the
 * size of the young generation depends on the release and on the memory.
 * @param memoryBytes the memory of the machine or container
 * @param options the command line options of Node.js; if an option is repeated, its last value counts
 */
export function oldSpaceBytes(limitBytes: number, memoryBytes: number, options: string): number {
  const option = (name: string): number =>
    Number([...options.replaceAll('_', '-').matchAll(RegExp(`--${name}[= ]"?([\\d.]+)`, 'g'))].at(-1)?.[1] ?? 0);
  const [limitMiB, memoryMiB] = [limitBytes / mebibyte, memoryBytes / mebibyte];
  // The young generation has three semi-spaces of up to 64 MiB. V8 rounds a configured size up to a power of two.
  const maxYoungMiB = 3 * Math.max(64, 2 * option('max-semi-space-size'));
  const oldMiB = [
    Math.floor((memoryMiB * option('max-old-space-size-percentage')) / 100),
    option('max-old-space-size'),
    // This is V8's default size.
    Math.min(Math.max(Math.floor(memoryMiB / 2), 256), limitMiB > 4_096 ? 4_096 : 2_048),
  ].find((size) => size > 0 && size < limitMiB && limitMiB - size < maxYoungMiB + 1);
  // The limit was set in another way, such as --max-heap-size. V8 then gives the young generation less than a sixth.
  return Math.floor((oldMiB ?? limitMiB - Math.min(maxYoungMiB, limitMiB / 6)) * mebibyte);
}
