import { setFlagsFromString } from 'node:v8';

/** Tunes V8 for a process that runs on every host, and mostly waits. These settings take effect in a running process. */
export function tuneHeapForAgent(): void {
  // Under load, the young generation would grow to 32 MiB or more, and stay that large.
  setFlagsFromString('--semi-space-growth-factor=1');
  setFlagsFromString('--heap-growing-percent=30');
  setFlagsFromString('--no-parallel-scavenge');
}
