import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { InstanceRecord } from '../../../src/shared/replicated/records.ts';

/**
 * Data directories of the cluster `test` that the build of c62372a wrote. Never replace them. `node-2` has its whole log, and the
 * others have a snapshot and entries after it. All logs have a cold start, a rejected registration, heartbeats and expiry.
 *
 * - `one`: a single member, killed
 * - `three`: stopped together with SIGTERM
 * - `lagging`: killed; `node-1` lacks the last acknowledged writes
 * - `killed`: `node-2` has the longest log, from an old term, with 48 instances of `lost` that nobody acknowledged. `node-3` has
 *   the newest log, which ends with `tail`, also not acknowledged.
 */
export type Scenario = 'one' | 'three' | 'lagging' | 'killed';

export interface Expected {
  /** What that release listed after the last acknowledged write. */
  readonly instances: readonly InstanceRecord[];
  /** Ids of instances of `web` that were deregistered, or have expired. */
  readonly gone: readonly string[];
}

/** Puts the directories `node-…` into `directory`. */
export function unpackOldData(scenario: Scenario, directory: string): Expected {
  const archive = fileURLToPath(new URL('c62372a.tar.gz', import.meta.url));
  execFileSync('tar', ['-xzf', archive, '--no-same-owner', '--strip-components=2', '-C', directory, `./${scenario}`]);
  const { instances, gone } = JSON.parse(readFileSync(join(directory, 'expected.json'), 'utf8')) as Expected;
  return { instances: instances.filter(({ name }) => name !== 'manifest'), gone };
}
