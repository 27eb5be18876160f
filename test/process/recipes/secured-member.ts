import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { onTestFinished } from 'vitest';
import { Cluster, clusterSecret, fastProgram } from '../../harness/cluster.ts';
import { call } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { noInstallation } from '../no-installation.ts';

/**
 * Starts a member with `--secure`, which runs until the test ends. `shell` runs commands of the manual as an admin, in a
 * directory that has the files `cluster-secret` and `ca.pem`.
 */
export async function startSecuredMember(env: Readonly<Record<string, string>> = {}) {
  const cluster = await Cluster.start({ nodes: 1, manual: true, env: { MANIFEST_SECURE: 'true', ...env } });
  onTestFinished(() => cluster.stop());
  cluster.startMember(0);
  const isReady = async () => (await call(cluster.url(0), 'GET', '/readyz')).status === 200 || undefined;
  await waitFor(isReady, { timeoutMs: 90_000, everyMs: 100, what: 'the member' });
  const { directory } = cluster;
  const url = cluster.url(0).replace('http:', 'https:');
  writeFileSync(join(directory, 'cluster-secret'), clusterSecret);
  const shell = async (commands: string) => {
    const script = `chora-manifest() { '${process.execPath}' '${fastProgram()}' "$@"; }\n${commands}`;
    const variables = {
      ...noInstallation,
      PATH: process.env.PATH,
      MANIFEST_URL: url,
      MANIFEST_CLUSTER_SECRET_FILE: 'cluster-secret',
    };
    return (await promisify(execFile)('bash', ['-ec', script], { cwd: directory, env: variables })).stdout.trim();
  };
  await shell('chora-manifest ca > ca.pem');
  return { cluster, url, directory, caFile: join(directory, 'ca.pem'), shell };
}
