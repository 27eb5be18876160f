/** A running program gets another token that has existed for a while, so no revision tells that its rights differ. */

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { expect, onTestFinished, test, vi } from 'vitest';
import { RegistryCalls } from '../../../../../src/client/calls/registry-calls.ts';
import { ManifestClient as GrpcClient } from '../../../../../src/client/grpc/index.ts';
import { ManifestClient } from '../../../../../src/client/index.ts';
import { RegionFollower } from '../../../../../src/sync/regions/region-follower.ts';
import { regionTransport } from '../../../../../src/sync/regions/region-transport.ts';
import { SyncRunner } from '../../../../../src/sync/sync-runner.ts';
import { projectDirectory, startPython } from '../../../../harness/python.ts';
import { localRegistry } from '../../../../sync/local-registry.ts';
import { newKey, saved, trusting } from '../../../security/jwt/issuer.ts';
import { startMemberApis } from '../member-apis.ts';
import { ask } from '../nodes/hosts.ts';
import { placed, useLimitedReader } from './fixture.ts';

const cluster = useLimitedReader();

/** Returns the ids of the instances of `shop` that a program has at the moment. */
type Reader = () => readonly string[] | Promise<readonly string[]>;

const python = `import sys, threading
from chora_manifest_client import CachedRegistry, ManifestClient
client = ManifestClient(discover=False, environment="")
cache, watched = CachedRegistry(client, cache_ttl=600), set()
def watch():
    for event in client.watch(initial=True):
        if event.type == "compacted":
            watched.clear()
        elif event.name == "shop":
            watched.add(event.id)
threading.Thread(target=watch, daemon=True).start()
for line in sys.stdin:
    print(*(list(watched) if line == "watch\\n" else (record["id"] for record in cache.get_instances("shop"))))`;

function startPythonReaders(tokenFile: string): Record<string, Reader> {
  const PYTHONPATH = join(projectDirectory, 'clients/python/src');
  const env = { PYTHONPATH, MANIFEST_URL: cluster.apis.url, MANIFEST_AUTH_TOKEN_FILE: tokenFile };
  const child = startPython(['-c', python], env);
  onTestFinished(() => void child.kill());
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  const reader = (kind: string) => async () => {
    child.stdin.write(`${kind}\n`);
    return String((await lines.next()).value).split(' ');
  };
  return { 'a cache of Python': reader('cache'), 'a watch of Python': reader('watch') };
}

function startSync(authToken: () => string): Reader {
  const region = new RegistryCalls(regionTransport, [cluster.apis.url], { authToken, discover: false });
  const { local, copies } = localRegistry();
  const log = { info() {}, warn() {} };
  const sync = new SyncRunner(local, new RegionFollower(region, { name: 'us' }), { name: 'us' }, log);
  void sync.run();
  onTestFinished(() => sync.stop().finally(() => region.close()));
  return () => [...copies.values()].filter(({ name }) => name === 'shop').map(({ id }) => id.replace('us-', ''));
}

async function startView(client: Pick<ManifestClient, 'follow' | 'close'>): Promise<Reader> {
  onTestFinished(() => client.close());
  const view = await client.follow({ services: ['shop'] }).ready();
  return () => view.get('shop').map(({ id }) => id);
}

test('a program whose next token sees other instances starts over, and one whose token sees the same resumes', async () => {
  const { registry, secured, url, gateway, grpcAddress } = cluster.apis;
  const steps = [
    { rights: {}, sees: ['production', 'staging'] },
    { rights: {}, sees: ['production', 'staging'], resumes: true },
    { rights: { read_services: ['shop', 'a'], environments: ['staging'] }, sees: ['staging'] },
    { rights: { read_services: ['a', 'shop'], environments: ['staging'] }, sees: ['staging'], resumes: true },
    { rights: { write: ['a'], environments: ['staging-qa'] }, sees: ['production', 'staging', 'staging-qa'] },
    { rights: { read_services: ['shop'], environments: ['production'] }, sees: ['production'] },
    { rights: {}, sees: ['production', 'staging'] },
  ];
  const tokens = await Promise.all(steps.map(({ rights }, at) => secured.create(`step-${at}`, rights)));
  for (const id of ['production', 'staging', 'staging-qa'] as const) await registry.register(placed('shop', id, id));

  const directory = mkdtempSync(join(tmpdir(), 'manifest-replaced-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  let token = tokens[0] ?? '';
  const tokenFile = join(directory, 'token');
  // With an empty environment, a view has everything that its token sees.
  const settings = { authToken: () => token, discover: false, environment: '' } as const;
  writeFileSync(tokenFile, token);
  const readers: Record<string, Reader> = {
    'a view over REST': await startView(new ManifestClient(url, settings)),
    'a view over gRPC': await startView(new GrpcClient(grpcAddress, settings)),
    'a view through a gateway': await startView(new ManifestClient(gateway, settings)),
    'a sync': startSync(settings.authToken),
    ...startPythonReaders(tokenFile),
  };

  const watches = vi.spyOn(registry, 'watch');
  const fences: string[] = [];
  for (const [at, { sees, resumes }] of steps.entries()) {
    watches.mockClear();
    token = tokens[at] ?? '';
    writeFileSync(tokenFile, token);
    // The deletion ends the streams of the former token. Only the next streams can deliver the fence.
    if (at > 0) await secured.remove(`step-${at - 1}`);
    fences.push(`fence-${at}`);
    await registry.register({ ...placed('shop', `fence-${at}`, 'staging'), metadata: {} });
    for (const [name, read] of Object.entries(readers)) {
      // A sync asks for all environments.
      const further = name === 'a sync' && !steps[at]?.rights.read_services ? ['staging-qa'] : [];
      await expect
        .poll(async () => new Set(await read()), { message: `${name} in step ${at}` })
        .toEqual(new Set([...sees, ...further, ...fences]));
    }
    const withState = watches.mock.calls.map(([query]) => query).filter(({ from }) => from === undefined);
    if (resumes) expect(withState, `step ${at}`).toEqual([]);
  }
});

test('a watch resumes with a renewed JWT, and starts over with a JWT whose claims give other rights', async () => {
  const [key, issuer] = [await newKey('k'), 'https://issuer.example'];
  const rule = { issuer, audience: 'manifest', claims: { team: '{team}' }, 'read-services': ['{team}-*'] };
  const { identify } = trusting([{ ...rule, keys: saved({ keys: [key.jwk] }) }]);
  const identityOf = (team: string, jti: string) => identify(key.sign({ iss: issuer, team, jti }));
  const [first, renewed, other] = [await identityOf('a', '1'), await identityOf('a', '2'), await identityOf('b', '3')];
  const apis = await startMemberApis({ first, renewed, other });
  onTestFinished(() => apis.stop());
  for (const name of ['a-db', 'b-db']) await apis.registry.register(placed(name, 'one', 'staging'));

  const client = new ManifestClient(apis.url, { discover: false });
  onTestFinished(() => client.close());
  /** Returns the events up to the next position, and the options with which a client continues there. */
  const read = async (authToken: string, query: object, options: object = {}) => {
    const seen: string[] = [];
    for await (const event of client.watch(query, { authToken, ...options })) {
      seen.push(event.type === 'current' ? event.record.name : event.type);
      if (event.type === 'synced' || event.type === 'progress')
        return { seen, next: [{ from: event.revision }, { knownVisibility: event.visibility }] as const };
    }
    throw new Error('The watch has ended.');
  };
  const { seen, next } = await read('first', { initial: true });
  const withoutMembers = (events: readonly string[]) => events.filter((each) => each !== 'manifest');
  expect(withoutMembers(seen)).toEqual(['a-db', 'synced']);
  expect((await read('renewed', ...next)).seen).toEqual(['progress']);
  expect(withoutMembers((await read('other', ...next)).seen)).toEqual(['compacted', 'b-db', 'synced']);
});

test('the index of Consul differs between two tokens only if they see other instances', async () => {
  const { secured, url } = cluster.apis;
  const limited = (...environments: string[]) => ({ read_services: ['billing'], environments });
  const indexOf = async (rights: object, at: number) => {
    const token = await secured.create(`consul-${at}`, rights);
    return Number((await ask(url, token, ['GET', '/health/service/billing'])).headers['x-consul-index']);
  };
  const alike = [{}, { write: ['web'] }, limited('staging', 'production'), limited('production', 'staging')];
  const others = [limited('staging'), { write: ['web'], environments: ['staging-qa'] }];
  const indexes = await Promise.all([...alike, ...others].map(indexOf));
  expect(indexes.map((index) => indexes.indexOf(index))).toEqual([0, 0, 2, 2, 4, 5]);
});

test('a limited token gets no identity for a request like that of an earlier host agent', async () => {
  const { url } = cluster.apis;
  const statusOf = async (token: string, headers = {}) => (await ask(url, token, ['GET', '/whoami'], headers)).status;
  expect(await statusOf('all-services')).toBe(200);
  expect(await statusOf(cluster.web, { 'user-agent': 'curl' })).toBe(200);
  expect(await statusOf(cluster.web, { accept: 'application/json' })).toBe(200);
  expect(await statusOf(cluster.web)).toBe(403);
});
