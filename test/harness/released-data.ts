import { join } from 'node:path';
import { version } from '../../src/shared/base/runtime/version.ts';
import { latestLevel } from '../../src/shared/replicated/feature-levels.ts';
import { projectDirectory } from './python.ts';
import { call } from './rest.ts';

/**
 * One archive for each release, made by `npm run tool -- fixtures`. It has the data directories of the voters `node-1` to `node-3`,
 * from feature level 6 on that of the replica `node-4`, `backup.snapshot`, and in `expected.json` what `contentOf` returned.
 * From level 7 on, `tokens.json` has the secrets of tokens by their names. From level 9 on, `level-9.json` has what
 * `levelNineContentOf` returned. From level 12 on, `departures.json` has the tokens of departed hosts. From level 14 on,
 * `readers.json` has the tokens of limited readers, and the folders `upgraded` and `full` each have the data directory and the
 * backups of a cluster of one member. The folders `level-15` and `level-16` have the same, each from its level on.
 */
export const releasedData = join(projectDirectory, 'test/process/released-data');

export const currentArchive = join(releasedData, `${version}-level-${latestLevel}.tar.gz`);

/**
 * The release 0.5.0 wrote this data, and refuses it because a roster has the count -1. The archive has the data directory
 * `node-1`, `backup.snapshot` and `expected.json`. `scripts/release/negative-roster.ts` made it.
 */
export const negativeRosterArchive = join(projectDirectory, 'test/process/damaged-data/0.5.0-negative-roster.tar.gz');

/** What a registry must keep of its instances. Their health changes at each start, and a restore ends leaderships. */
export async function contentOf(url: string): Promise<readonly object[]> {
  const { body } = await call(url, 'GET', '/v1/services?limit=1000');
  return (body as Record<string, unknown>[])
    .filter(({ name }) => name !== 'manifest')
    .map(
      ({
        status: _status,
        revision: _revision,
        last_heartbeat: _heartbeat,
        presumed: _presumed,
        leader: _leader,
        leader_token: _token,
        checks,
        ...kept
      }) => ({
        ...kept,
        ...(Array.isArray(checks) && { checks: checks.map(({ id, type, target }) => ({ id, type, target })) }),
      }),
    );
}
