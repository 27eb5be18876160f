import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { clusterSecret } from '../../harness/cluster.ts';
import { adminToken, open, startSecured, temporaryDirectory } from '../../server/security/secured.ts';

test('a backup contains no secret, and none of its hashes and fingerprints works as a token', async () => {
  const directory = temporaryDirectory();
  onTestFinished(directory.remove);
  const [authToken, clientSecret] = ['the-shared-token-of-this-cluster', 'the-secret-of-the-sign-in-client'];
  const [keys, secretFile] = [join(directory.path, 'keys.json'), join(directory.path, 'client-secret')];
  writeFileSync(keys, '{"keys":[]}');
  writeFileSync(secretFile, clientSecret, { mode: 0o600 });
  const people = { 'client-id': 'manifest', 'client-secret-file': secretFile, claims: { groups: 'ops' } };
  const issuer = 'https://127.0.0.1:1';
  const member = await startSecured({
    'auth-token': authToken,
    'jwt-issuers': JSON.stringify([{ issuer, keys, ...people }]),
  });
  onTestFinished(member.stop);
  const ofAdmin = await member.create('ops', { admin: true });
  const ofJob = await member.create('job', { backup: true });

  const response = await open(`${member.url}/v1/snapshot`, ofJob);
  expect(response.statusCode).toBe(200);
  const backup = await text(response);
  expect(backup).toContain('client-secret-file');
  expect(backup).toContain('"operation":"create-token"');
  for (const secret of [clusterSecret, adminToken, authToken, clientSecret, ofAdmin, ofJob]) {
    for (const encoding of ['utf8', 'hex', 'base64url'] as const)
      expect(backup).not.toContain(Buffer.from(secret).toString(encoding));
  }
  const hashes = new Set(backup.match(/(?<=")[0-9a-f]{16,}(?=")/g));
  expect(hashes.size).toBeGreaterThanOrEqual(4);
  for (const hash of hashes) expect((await member.ask(hash, 'GET', '/v1/tokens')).status).toBe(401);
});
