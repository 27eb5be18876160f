import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { rootCertificates } from 'node:tls';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { clusterServiceName } from '../../../src/shared/grpc-messages/protocol.ts';
import { type Cluster, clusterSecret, fastProgram, startCluster } from '../../harness/cluster.ts';
import { hasModules, python, runPython } from '../../harness/python.ts';
import { waitFor } from '../../harness/wait-for.ts';

let cluster: Cluster;
let caFile: string;
let token: string;

const printed = (...command: string[]) =>
  execFileSync(process.execPath, [fastProgram(), ...command], {
    env: { MANIFEST_CLUSTER_SECRET: clusterSecret, MANIFEST_CLUSTER_ID: 'test' },
    encoding: 'utf8',
  });

beforeAll(async () => {
  cluster = await startCluster({ manual: true, env: { MANIFEST_SECURE: 'true' } });
  for (const i of cluster.members.keys()) cluster.startMember(i);
  caFile = join(cluster.directory, 'ca.pem');
  writeFileSync(caFile, printed('ca'));
  token = printed('member', 'token').trim();
  for (const url of cluster.urls) {
    await waitFor(async () => (await fetch(`${url}/readyz`)).ok || undefined, { timeoutMs: 90_000, what: url });
  }
});
afterAll(() => cluster?.stop());

test.skipIf(!hasModules('grpc'))('grpcio works with the CA and a token', () => {
  const program = `
import grpc, sys
address, ca, token = sys.argv[1:]
tls = grpc.ssl_channel_credentials(open(ca, "rb").read())
with grpc.secure_channel(address, tls, [("grpc.enable_http_proxy", 0)]) as channel:
    call = channel.unary_unary("/${clusterServiceName}/WhoAmI")
    for credentials in (grpc.access_token_call_credentials(token), None):
        print(call.future(b"", timeout=30, credentials=credentials).code().name)`;
  const parameters = ['-c', program, cluster.grpcAddresses[1] ?? '', caFile, token];
  expect(execFileSync(python, parameters, { encoding: 'utf8' })).toBe('OK\nUNAUTHENTICATED\n');
});

test('the Python client and strict ssl work with a secured cluster', async () => {
  await runPython(['-m', 'unittest', 'discover', '-s', 'clients/python/live_tests', '-p', 'test_live_secure.py'], {
    MANIFEST_CA_FILE: caFile,
    MANIFEST_AUTH_TOKEN_FILE: join(cluster.directory, 'token'),
    MANIFEST_TEST_URLS: cluster.urls.join(',').replaceAll('http:', 'https:'),
    MANIFEST_TEST_TOKEN: token,
    MANIFEST_TEST_OTHER_CA: rootCertificates[0] ?? '',
    MANIFEST_TEST_FIRST_PID: String(cluster.members[0]?.child?.pid),
  });
});
