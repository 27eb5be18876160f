/** Two secured regions share no secret. The follower has only the CA of its peer region, and a token that reads. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { ManifestClient } from '../../../src/client/index.ts';
import { clientAuthorities } from '../../../src/consensus/transport/tls/client-certificates.ts';
import { adminTokenOf } from '../../../src/server/api/access/secrets.ts';
import { Cluster } from '../../harness/cluster.ts';
import { Following, restPortsOf } from '../../harness/region-following.ts';
import { registration } from '../../harness/rest.ts';
import { command, until } from './region.ts';

async function startSecured(name: string, ...rights: string[]) {
  const secret = `the-secret-that-only-the-region-${name}-knows`;
  const env = { MANIFEST_SECURE: 'true', MANIFEST_CLUSTER_SECRET: secret, MANIFEST_DATACENTER: name };
  const cluster = await Cluster.start({ nodes: 1, manual: true, env });
  onTestFinished(() => cluster.stop());
  cluster.startMember(0);
  await until('the member', async () => expect((await cluster.get(0, '/readyz')).status).toBe(200));
  const url = cluster.url(0).replace('http:', 'https:');
  const ca = clientAuthorities([secret]);
  const operator = { MANIFEST_URL: url, MANIFEST_CLUSTER_SECRET: secret };
  const token = (await command(operator, 'token', 'create', 'sync', ...rights)).trim();
  const [caFile, tokenFile] = [join(cluster.directory, 'ca.pem'), join(cluster.directory, 'sync.token')];
  writeFileSync(caFile, ca);
  writeFileSync(tokenFile, `${token}\n`, { mode: 0o600 });
  const admin = new ManifestClient(url, { ca, authToken: adminTokenOf(secret) });
  onTestFinished(() => admin.close());
  return { cluster, url, ca, caFile, token, tokenFile, admin };
}

test('a follower copies a region with another CA, with a token that only reads', async () => {
  const [eu, us] = await Promise.all([
    startSecured('eu', '--read', '--source', 'us', '--write', '*'),
    startSecured('us', '--read'),
  ]);
  await us.admin.register(registration('billing', 'one', { permanent: true }));
  using reader = new ManifestClient(us.url, { ca: us.ca, authToken: us.token });
  await expect(reader.register(registration('billing', 'two'))).rejects.toMatchObject({ code: 'forbidden' });

  const following = await Following.prepare(eu.cluster, restPortsOf(us.cluster), {
    scheme: 'https',
    flags: ['--ca', eu.caFile, '--timeout', '5s'],
    env: { MANIFEST_URL: eu.url, MANIFEST_AUTH_TOKEN: eu.token },
  });
  onTestFinished(() => following.close());
  following.start('--from-ca', us.caFile, '--from-token-file', us.tokenFile);
  const copiesAre = (...ids: string[]) =>
    until(`the copies ${ids}`, async () => {
      following.expectRunning();
      expect((await eu.admin.list({ datacenter: 'us' })).map(({ id }) => id).sort()).toEqual(ids);
    });
  await copiesAre('us-one');
  await us.admin.register(registration('billing', 'two', { permanent: true }));
  await copiesAre('us-one', 'us-two');
  await following.kill('SIGTERM');

  // Each of these mistakes ends the command with a message that names the flag.
  const mistakes = [
    { flags: ['--from-ca', eu.caFile, '--from-token-file', us.tokenFile], message: '--from-ca' },
    { flags: ['--from-ca', us.caFile], message: '--from-token-file' },
  ];
  for (const { flags, message } of mistakes) {
    const earlier = following.output.length;
    following.start(...flags);
    await until(`a message about ${message}`, async () => expect(following.output.slice(earlier)).toContain(message));
    await following.kill('SIGKILL');
  }
  expect(await eu.admin.list({ datacenter: 'us' })).toHaveLength(2);
  for (const { token } of [eu, us]) expect(following.output).not.toContain(token);
});
