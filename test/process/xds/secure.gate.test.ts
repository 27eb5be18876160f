import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, onTestFinished, test } from 'vitest';
import { Cluster } from '../../harness/cluster.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { type Backend, startBackend } from './backend.ts';
import { grpcio, grpcJs, grpcurl } from './callers.ts';
import { bootstrapFile, command, reaches, startGateway, timeoutMs } from './setting.ts';

/**
 * Stock gRPC clients against three members with `--secure`, which requires TLS and a token. A client without a token can
 * wait until its deadline, so that case is left to the tests of the protocol.
 */

let cluster: Cluster;
let backend: Backend;
const withToken = ['--client-token-file', 'xds.token'];

const urlFlag = () => ['--url', cluster.urls.map((url) => url.replace('http:', 'https:')).join()];
const save = (file: string, text: string) => writeFileSync(join(cluster.directory, file), text);

function register({ id, address }: Backend, name: string): Promise<string> {
  const instance = { name, id, version: '1.0.0', interfaces: { gRPC: address }, permanent: true };
  save('instance.json', JSON.stringify(instance));
  return command(cluster, 'apply', 'instance.json', ...urlFlag());
}

beforeAll(async () => {
  cluster = await Cluster.start({ manual: true, env: { MANIFEST_SECURE: 'true' } });
  for (const member of [0, 1, 2]) cluster.startMember(member);
  backend = await startBackend('a');
  for (const member of [0, 1, 2]) {
    const isReady = async () => (await cluster.get(member, '/readyz')).ok || undefined;
    await waitFor(isReady, { timeoutMs, everyMs: 100, what: 'the members' });
  }
  save('ca.pem', await command(cluster, 'ca'));
  // Members refuse until they know that all of them support tokens.
  const createToken = () => command(cluster, 'token', 'create', 'xds', '--read', ...urlFlag());
  save('xds.token', await waitFor(createToken, { timeoutMs, what: 'a token' }));
  await register(backend, 'billing');
});

afterAll(async () => {
  backend?.kill();
  await cluster.stop();
});

test.skipIf(!grpcurl.isAvailable)('grpcurl connects to a member with the CA and a token', async () => {
  const flags = [...urlFlag(), '--ca', 'ca.pem'];
  await reaches(grpcurl.start(await bootstrapFile(cluster, ...flags, ...withToken)), 'billing', ['a']);
});

test('clients without TLS find services through a gateway, with their own token', async () => {
  const gateway = await startGateway(cluster, '--ca', 'ca.pem');
  onTestFinished(gateway.stop);
  const flags = ['--gateway', String(gateway.xdsPort)];
  const file = await bootstrapFile(cluster, ...flags, ...withToken);
  const callers = [grpcJs, grpcio].filter(({ isAvailable }) => isAvailable).map((client) => client.start(file));
  for (const caller of callers) onTestFinished(caller.close);

  for (const caller of callers) await reaches(caller, 'billing', ['a']);

  const added = await startBackend('b');
  onTestFinished(added.kill);
  await register(added, 'billing');
  for (const caller of callers) await reaches(caller, 'billing', ['a', 'b']);
});
