import { readdirSync, readFileSync } from 'node:fs';
import { setTimeout } from 'node:timers/promises';

/** Linux counts CPU time in hundredths of a second for programs, whatever its own clock does. */
const ticksPerSecond = 100;

/** CPU seconds of running processes, all threads, user and system. @throws when one of them is gone */
export function cpuSecondsOf(pids: readonly number[]): number {
  return pids.reduce((sum, pid) => sum + ticks(`/proc/${pid}/stat`, 13, 14), 0) / ticksPerSecond;
}

/** CPU seconds of this process's children that have ended and were waited for. */
export function endedChildrenCpuSeconds(): number {
  return ticks('/proc/self/stat', 15, 16) / ticksPerSecond;
}

/** The second field is the program's name in parentheses, which may hold anything. */
function ticks(file: string, ...positions: readonly number[]): number {
  const text = readFileSync(file, 'latin1');
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
  // What stands behind the name is field 3, at position 2 of proc(5)'s list counted from 0.
  return positions.reduce((sum, position) => sum + Number(fields[position - 2]), 0);
}

/**
 * Waits until no thread of the processes runs, and returns their CPU time in milliseconds. It has the precision of the
 * scheduler, which is exact only for a thread that sleeps.
 */
export async function cpuMsAtRest(pids: readonly number[]): Promise<number> {
  const ofThreads = (file: string) =>
    pids.flatMap((pid) =>
      readdirSync(`/proc/${pid}/task`).map((id) => textOfThread(`/proc/${pid}/task/${id}/${file}`)),
    );
  const cpuMs = () => ofThreads('schedstat').reduce((sum, text) => sum + Number(text.split(' ')[0]), 0) / 1e6;
  for (;;) {
    const before = cpuMs();
    // The second reading shows whether a thread has woken another one while their states were read.
    if (!ofThreads('stat').some((text) => /\) [RD] /.test(text)) && cpuMs() === before) return before;
    await setTimeout(1);
  }
}

/** Returns the CPU time of this process, in milliseconds. */
export function ownCpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}

/** Returns an empty text if the thread has ended. */
function textOfThread(file: string): string {
  try {
    return readFileSync(file, 'latin1');
  } catch {
    return '';
  }
}

/** Returns the process, followed by the running children of its main thread. */
export function withChildren(pid: number): number[] {
  return [pid, ...readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').split(' ').filter(Boolean).map(Number)];
}

/** SIGSTOP takes effect only when a thread handles it, and the other threads run until then. */
export const isStopped = (pid: number): boolean => /^State:\s+T/m.test(readFileSync(`/proc/${pid}/status`, 'latin1'));

/** Resident memory in bytes. */
export const residentBytesOf = (pid: number): number => statusBytes(pid, 'VmRSS');

/** The most resident memory that the process has had, in bytes. */
export const peakBytesOf = (pid: number): number => statusBytes(pid, 'VmHWM');

function statusBytes(pid: number, field: string): number {
  const line = new RegExp(`^${field}:\\s+(\\d+) kB$`, 'm').exec(readFileSync(`/proc/${pid}/status`, 'latin1'));
  return Number(line?.[1] ?? Number.NaN) * 1_024;
}

/** The resident memory of the largest process, in MiB. */
export const largestMibOf = (pids: readonly number[]): number => Math.max(...pids.map(residentBytesOf)) / 2 ** 20;

/** Returns a function that gives the average CPU time of one process since this call, in percent of a core. */
export function cpuMeter(pids: readonly number[]): () => number {
  const [seconds, beganMs] = [cpuSecondsOf(pids), performance.now()];
  return () => (100_000 * (cpuSecondsOf(pids) - seconds)) / (performance.now() - beganMs) / pids.length;
}
