import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pino } from 'pino';
import { expect, onTestFinished, test, vi } from 'vitest';
import { readOptions } from '../../../src/server/config/options.ts';
import { serveMember } from '../../../src/server/serve-member.ts';
import { temporaryDirectory } from '../../agent/forward/bench.ts';
import { run } from '../../cli/command-line.ts';
import { clusterSecret } from '../../harness/cluster.ts';
import { type Flags, placeOf } from './started-members.ts';

type SecretPlace = 'nowhere' | 'in the data directory' | 'outside';

const onNetwork: Flags = { 'peer-host': '0.0.0.0' };

/** Starts a single member, and runs `member invite` or another command of `member` with the member's configuration. */
async function invite(secret: SecretPlace, flags: Flags, { needsDataDir = false, command = ['invite'] } = {}) {
  const { 'cluster-secret': _secret, ...place } = await placeOf('a');
  const outside = temporaryDirectory();
  const file = join(secret === 'outside' ? outside : `${place['data-dir']}`, 'cluster-secret');
  if (secret !== 'nowhere') writeFileSync(file, clusterSecret);
  const config = join(outside, 'manifest.json');
  const named = secret === 'outside' && { 'cluster-secret-file': file };
  writeFileSync(config, JSON.stringify({ ...place, ...flags, ...named }));
  const options = readOptions({ flags: {}, environment: {}, configFile: config });
  const { member, stop } = await serveMember(options, pino({ level: 'silent' }), needsDataDir);
  onTestFinished(stop);
  await vi.waitFor(() => member.registry.catchUp(), 30_000);
  return { ...(await run(['member', ...command, '--config', config])), hasSecret: existsSync(file) };
}

test.for<[string, SecretPlace, Flags, Parameters<typeof invite>[2]?]>([
  ['on loopback', 'nowhere', {}],
  ['with a secret that outlasts its disk', 'outside', onNetwork],
  ['whose clients would refuse a new CA', 'in the data directory', { ...onNetwork, secure: 'true' }],
  ['that does not start without its data', 'in the data directory', onNetwork, { needsDataDir: true }],
  ['that is being replaced', 'in the data directory', onNetwork, { command: ['replace', 'a'] }],
])('a first member %s invites', async ([, secret, flags, how]) => {
  expect(await invite(secret, flags, how)).toMatchObject({ code: 0, out: expect.stringContaining('mjt_') });
});

test.for<[SecretPlace, Flags]>([
  ['nowhere', {}],
  ['in the data directory', {}],
  ['in the data directory', { anonymous: 'read' }],
  ['in the data directory', { tls: 'auto', 'allow-plaintext': 'true' }],
])('an open first member on the network invites nobody while its secret is %s (%o)', async ([secret, flags]) => {
  const { code, out, err, hasSecret } = await invite(secret, { ...onNetwork, ...flags });
  expect(err).toContain('--cluster-secret-file');
  expect([code === 0, out, hasSecret]).toEqual([false, '', secret !== 'nowhere']);
});
