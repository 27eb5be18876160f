import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { ManifestClient } from '../../src/client/index.ts';
import { Cluster, clusterSecret, patientRequests, program } from '../../test/harness/cluster.ts';
import { until } from './steps.ts';

/** A cluster of one member, for data that does not fit into the cluster of a fixture. */
export interface SingleMember {
  readonly url: string;
  readonly client: ManifestClient;
  readonly dataDirectory: string;
  /** Starts this build or a release, and waits for its feature level. */
  start(level: number, env?: Record<string, string>, release?: string): Promise<void>;
  stop(): Promise<unknown>;
  saveBackup(name: string): void;
}

/** Saves the member's backups in `target`, and its data directory as `node-1` there. */
export async function withSingleMember(target: string, write: (member: SingleMember) => Promise<void>): Promise<void> {
  const cluster = await Cluster.start({ env: patientRequests, nodes: 1, basePort: 19_400, manual: true });
  const [url, dataDirectory] = [cluster.url(0), join(cluster.directory, 'node-1')];
  const client = new ManifestClient(url);
  const stop = () => cluster.kill(0, 'SIGTERM');
  mkdirSync(target);
  try {
    await write({
      url,
      client,
      dataDirectory,
      stop,
      async start(level, env, release) {
        cluster.startMember(0, env, release);
        await cluster.ready();
        await until(`level ${level}`, async () => (await cluster.status(0)).feature_level === level);
      },
      saveBackup: (name) =>
        execFileSync(process.execPath, [program, 'snapshot', 'save', join(target, name)], {
          env: { MANIFEST_URL: url, MANIFEST_CLUSTER_SECRET: clusterSecret },
        }),
    });
    await stop();
    cpSync(dataDirectory, join(target, 'node-1'), { recursive: true });
  } finally {
    client.close();
    await cluster.stop();
  }
}
