import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { ManifestClient as GrpcClient } from '../../../src/client/grpc/index.ts';
import { ManifestClient } from '../../../src/client/index.ts';
import { clientAuthorities } from '../../../src/consensus/transport/tls/client-certificates.ts';
import { Cluster, clusterSecret, patientRequests } from '../../harness/cluster.ts';
import { adminToken, ask, ca as caOfTests, instanceOf, temporaryDirectory } from '../../server/security/secured.ts';
import { closing, load, until } from './client-load.ts';

test('a running cluster is switched to TLS and tokens, then to another CA, and no request fails', async () => {
  const cluster = await Cluster.start({ hasDefaultTimers: true, env: patientRequests });
  onTestFinished(() => cluster.stop());
  const restartAll = async (env: Record<string, string>) => {
    for (const i of [0, 1, 2]) {
      await cluster.kill(i, 'SIGTERM');
      cluster.startMember(i, env);
      await until(`member ${i}`, async () => (await fetch(`${cluster.url(i)}/readyz`)).ok);
    }
  };
  const plain = closing(new ManifestClient(cluster.urls, { timeoutMs: 60_000 }));
  const before = await plain.keepRegistered(instanceOf('billing-kept'));
  const earlier = load([plain]);
  await restartAll({ MANIFEST_TLS: 'auto', MANIFEST_ALLOW_PLAINTEXT: 'true' });
  await earlier.rounds();
  await earlier.stop();

  const created = await ask(`${cluster.url(0).replace('http', 'https')}/v1/tokens`, adminToken, 'POST', {
    name: 'billing',
    write: ['billing-*'],
  });
  let trusted = caOfTests;
  const settings = { ca: () => trusted, authToken: created.body.token, timeoutMs: 60_000, retries: 10 };
  const rest = closing(
    new ManifestClient(
      cluster.urls.map((url) => url.replace('http', 'https')),
      settings,
    ),
  );
  const later = load([rest, closing(new GrpcClient(cluster.grpcAddresses, settings))]);
  const lease = { name: 'billing-kept', id: 'billing-kept-1', lease_id: before.leaseId };
  await before.stop({ deregister: false });
  await rest.heartbeat(lease);
  await restartAll({ MANIFEST_SECURE: 'true' });
  await later.rounds();

  const [directory, newSecret] = [temporaryDirectory(), 'the-next-secret-of-a-cluster-that-only-tests-know'];
  onTestFinished(directory.remove);
  const file = join(directory.path, 'secrets');
  trusted = clientAuthorities([clusterSecret, newSecret]);
  for (const secrets of [[clusterSecret, newSecret], [newSecret, clusterSecret], [newSecret]]) {
    await rest.heartbeat(lease);
    writeFileSync(file, secrets.join('\n'), { mode: 0o600 });
    await restartAll({ MANIFEST_SECURE: 'true', MANIFEST_CLUSTER_SECRET: '', MANIFEST_CLUSTER_SECRET_FILE: file });
  }
  await later.rounds();
  await later.stop();
  await rest.heartbeat(lease);
  expect((await rest.history({ name: 'billing-kept' })).changes.map(({ type }) => type)).not.toContain('expired');
  await expect(plain.list()).rejects.toThrow('requires TLS');
});
