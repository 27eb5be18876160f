import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, expect, test } from 'vitest';
import { type Cluster, startCluster } from '../../harness/cluster.ts';
import { hasModules, howToInstallPackages, projectDirectory, python } from '../../harness/python.ts';

let cluster: Cluster | undefined;
let directory: string | undefined;
afterEach(async () => {
  await cluster?.stop();
  if (directory) rmSync(directory, { recursive: true, force: true });
});

test('a gRPC client generated from proto/ in another language registers, streams heartbeats and watches', async ({
  skip,
}) => {
  skip(!hasModules('grpc', 'grpc_tools'), howToInstallPackages);
  cluster = await startCluster();
  directory = mkdtempSync(join(tmpdir(), 'manifest-interchange-'));
  const parameters = [
    join(projectDirectory, 'test/process/clients/interchange.py'),
    directory,
    ...cluster.grpcAddresses,
  ];
  const env = { ...process.env, PYTHONDONTWRITEBYTECODE: '1', no_proxy: '*', NO_PROXY: '*' };
  const { stdout } = await promisify(execFile)(python, parameters, { env, timeout: 90_000 });
  expect(stdout.trimEnd().split('\n')).toEqual([
    'watch synced',
    'registered True 0:00:10',
    'watch CHANGE_TYPE_REGISTERED other-language',
    'heartbeat 1 [] ',
    "heartbeat 1 ['service_not_found'] ",
    "heartbeat 0 ['validation_error'] ",
    'stream ended []',
    'rejected INVALID_ARGUMENT invalid_version version',
    'watch CHANGE_TYPE_DEREGISTERED',
    "again ['CHANGE_TYPE_REGISTERED', 'CHANGE_TYPE_DEREGISTERED']",
    'leaders 1 of 3',
  ]);
});
