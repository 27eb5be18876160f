import { fork } from 'node:child_process';
import { freemem } from 'node:os';
import { fileURLToPath } from 'node:url';
import { heapLimitBytes } from '../../shared/base/runtime/process-heap.ts';

export interface Verdict {
  /** Why a member could not start with the backup. */
  readonly problem: string | null;
}

/**
 * Loads a backup in a child process, so that the member neither waits for that work nor keeps its memory.
 * @returns `null` if the load says nothing about the backup, because memory is short or the child has not run to its end
 */
export function loadOnTrial(file: string, signal: AbortSignal): Promise<Verdict | null> {
  // The child holds the same state as this process. It must never make the kernel end a process for lack of memory.
  const freeBytes = Math.min(freemem(), process.availableMemory());
  if (freeBytes < 1.5 * process.memoryUsage.rss()) return Promise.resolve(null);
  const verdict = new Promise<Verdict | null>((resolve) => {
    fork(fileURLToPath(new URL('./trial-load-main.js', import.meta.url)), [file], {
      execArgv: [`--max-old-space-size=${Math.floor(heapLimitBytes / 1024 ** 2)}`, '--single-threaded-gc'],
      // The child needs none of the member's settings, which include secrets.
      env: {},
      stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
      signal,
    })
      .on('message', resolve)
      .on('error', () => resolve(null))
      .on('close', () => resolve(null));
  });
  // `fork` throws some errors instead of emitting them, such as those for a lack of memory or of permission.
  return verdict.catch(() => null);
}
