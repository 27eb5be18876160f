import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'vitest';

/** A file system of its own, in memory, until the test ends. Skips the test where this user may not mount one. */
export function smallDisk(context: TestContext): string {
  const place = mkdtempSync(join(tmpdir(), 'manifest-full-disk-'));
  try {
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=24m', 'manifest-test', place], { stdio: 'pipe' });
  } catch (error) {
    rmSync(place, { recursive: true });
    return context.skip(`a small file system cannot be mounted here: ${String(error)}`);
  }
  context.onTestFinished(() => {
    execFileSync('umount', [place]);
    rmSync(place, { recursive: true });
  });
  return place;
}
