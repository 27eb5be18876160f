import { execFile } from 'node:child_process';
import { chownSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, expect, test } from 'vitest';
import { ManifestClient } from '../../../src/client/index.ts';
import type { WatchEvent, WatchedRecord } from '../../../src/shared/model/results.ts';
import { Cluster, clusterSecret, fastProgram, freePorts } from '../../harness/cluster.ts';
import { projectDirectory } from '../../harness/python.ts';
import { registration } from '../../harness/rest.ts';
import { toolPath } from '../../harness/tools.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { noInstallation } from '../no-installation.ts';
import { blocksIn, sectionOf } from '../recipes/pages.ts';

/** The commands of docs/recovery.md and its reference, as printed except for the folder of the data directories. */
const documentation = ['recovery.md', 'recovery-reference.md']
  .map((page) => readFileSync(join(projectDirectory, 'docs', page), 'utf8'))
  .join('');
const commands = [...documentation.matchAll(/^ *((?:chora-manifest (?:snapshot|recover)|mkdir|chown) .*)$/gm)].map(
  ([, command = '']) => command,
);

let cluster: Cluster;
let client: ManifestClient;
let folder = '';

async function startCluster(nodes: number): Promise<void> {
  // Nothing expires while this test runs.
  cluster = await Cluster.start({ nodes });
  client = new ManifestClient(cluster.urls);
  folder = mkdtempSync(join(tmpdir(), 'manifest-backup-'));
  const script = `#!/bin/sh\nexec '${process.execPath}' '${fastProgram()}' "$@"\n`;
  writeFileSync(join(folder, 'chora-manifest'), script, { mode: 0o755 });
  writeFileSync(join(folder, 'cluster-secret'), clusterSecret);
  writeFileSync(
    join(folder, 'manifest.json'),
    JSON.stringify({ 'cluster-secret-file': join(folder, 'cluster-secret') }),
  );
}

afterEach(async () => {
  client.close();
  await cluster.stop();
  rmSync(folder, { recursive: true });
});

async function run(command: string | undefined, dataDirectory = ''): Promise<string> {
  const env = { ...noInstallation, PATH: `${folder}:${process.env.PATH}`, MANIFEST_URL: cluster.urls.join(',') };
  const local = `${command}`.replaceAll('/var/lib/manifest', dataDirectory).replaceAll('/etc/manifest', folder);
  return (await promisify(execFile)('bash', ['-c', local], { cwd: folder, env })).stdout;
}

const [moveAway, putBack, giveToOwner, save, restore, restoreDirectory, inspectDirectory] = [
  'mkdir -m 700 /var/lib/manifest.old',
  'mv /var/lib/manifest.old/*',
  'chown -R',
  'snapshot save',
  'restore backup.snapshot',
  'recover --from',
  'inspect /var/lib',
].map((part) => commands.find((command) => command.includes(part)));

const afterPutBack = commands[commands.indexOf(`${putBack}`) + 1];

const isRoot = process.getuid?.() === 0;

/** Puts a backup into an empty data directory, as root, for the user of the member. */
async function restoreWith(command: string | undefined, dataDirectory = ''): Promise<void> {
  await run(`${command} && ${giveToOwner}`, dataDirectory);
  expectOneOwner(dataDirectory);
}

function expectOneOwner(dataDirectory = ''): void {
  const files = readdirSync(dataDirectory, { recursive: true, encoding: 'utf8' });
  const owners = files.map((file) => statSync(join(dataDirectory, file)).uid);
  expect(new Set(owners)).toEqual(new Set([isRoot ? 1_000 : process.getuid?.()]));
}

async function stopAll(): Promise<void> {
  for (const [i, { child, dataDirectory }] of cluster.members.entries()) {
    if (!child) continue;
    await cluster.kill(i);
    rmSync(`${dataDirectory}.old`, { recursive: true, force: true });
    // As a service manager does for a member with a user of its own.
    if (isRoot) chownSync(dataDirectory, 1_000, 1_000);
    await run(moveAway, dataDirectory);
  }
}

/** What the registry knows of the instances, apart from their health. */
const registrationsOf = (records: Iterable<WatchedRecord>) =>
  [...records]
    .map(({ name, id, version, lease_id, registered_at }) => ({ name, id, version, lease_id, registered_at }))
    .sort((a, b) => (`${a.name}/${a.id}` < `${b.name}/${b.id}` ? -1 : 1));

const listed = async () => registrationsOf((await client.calls.list({ limit: 1_000 })).value.instances);

const revisionOf = (event: WatchEvent) => ('revision' in event ? event.revision : event.record.revision);

/** The instances at a revision, as a watch has shown them. */
function stateAt(revision: number, events: readonly WatchEvent[]): ReturnType<typeof registrationsOf> {
  const state = new Map<string, WatchedRecord>();
  for (const event of events) {
    if (!('record' in event) || revisionOf(event) > revision) continue;
    const key = `${event.record.name}/${event.record.id}`;
    if (event.type === 'deregistered' || event.type === 'expired') state.delete(key);
    else state.set(key, event.record);
  }
  return registrationsOf(state.values());
}

test('a backup that was saved under load begins a new cluster of any size, and watches continue', async () => {
  await startCluster(3);
  const events: WatchEvent[] = [];
  const watch = async () => {
    for await (const event of client.watch({ initial: true })) events.push(event);
  };
  // Ends with the client.
  watch().catch(() => {});
  let isLoaded = true;
  const load = cluster.urls.map(async (_url, writer) => {
    for (let i = 0; isLoaded; i++) {
      await client.register(registration(`service-${writer}`, `id-${i % 50}`, { version: `1.0.${i}` }));
      if (i % 5 === 0) await client.deregister({ name: `service-${writer}`, id: `id-${(i * 7) % 50}` }).catch(() => {});
    }
  });
  const more = (count: number) => waitFor(() => events.length >= count || undefined, { what: `${count} events` });
  await more(300);
  await run(save);
  await more(events.length + 100);
  isLoaded = false;
  await Promise.all(load);
  const { revision } = JSON.parse(await run('chora-manifest snapshot inspect backup.snapshot -o json'));
  await waitFor(() => events.some((event) => revisionOf(event) > revision) || undefined, {
    what: 'events after the backup',
  });
  const saved = stateAt(revision, events);

  // From three members to one.
  await stopAll();
  const begun = events.length;
  const [first] = cluster.members;
  await restoreWith(restore, first?.dataDirectory);
  cluster.startMember(0, { MANIFEST_PEERS: `node-1=127.0.0.1:${first?.peer}` });
  const compacted = (event: WatchEvent) => event.type === 'compacted' && event.new_cluster;
  const continued = (from: number) =>
    waitFor(() => events.slice(from).some(compacted) || undefined, { what: 'the new cluster' });
  await continued(begun);
  const restored = (await listed()).filter(({ name }) => name !== 'manifest');
  expect(restored).toEqual(saved.filter(({ name }) => name !== 'manifest'));
  expect(restored.length).toBeGreaterThan(50);
  const { lease_id } = await client.register(registration('service-0', 'new'));
  const leases = events.flatMap((event) => ('record' in event ? [event.record.lease_id] : []));
  expect(lease_id).toBeGreaterThan(Math.max(...leases.slice(0, begun)));

  // From the data directory of the only member to three members.
  await stopAll();
  const before = events.length;
  const remaining = JSON.parse(await run(`${inspectDirectory}.old -o json`, first?.dataDirectory));
  expect(remaining).toMatchObject({ members: ['node-1'], term: 1, index: expect.any(Number) });
  await restoreWith(restoreDirectory, first?.dataDirectory);
  for (const i of cluster.members.keys()) cluster.startMember(i);
  await cluster.ready();
  await continued(before);
  await cluster.sameState();
  const again = (await listed()).filter(({ name }) => name !== 'manifest');
  expect(again).toHaveLength(restored.length + 1);
  expect(again).toEqual(expect.arrayContaining([...restored, expect.objectContaining({ id: 'new', lease_id })]));
});

const [undoChange, rename, copyKeys = ''] = blocksIn(sectionOf('recovery-reference.md', 'Undo a mistake'), 'sh');
const consul = toolPath('consul');

test.runIf(toolPath('jq'))('the steps for a mistake bring back an instance, and rename a service', async () => {
  await startCluster(1);
  const apply = (...entries: object[]) => run(`echo '${JSON.stringify(entries)}' | chora-manifest apply -`);
  const entries = async () =>
    (await client.calls.list({})).value.instances
      .filter(({ name }) => name !== 'manifest')
      .map(({ name, id, version, interfaces, metadata, checks }) => ({
        name,
        id,
        version,
        interfaces,
        metadata,
        checks,
      }));
  const first = {
    name: 'db',
    id: 'db-1',
    version: '1.0.0',
    interfaces: { SQL: 'localhost:5432' },
    metadata: { zone: 'a' },
  };
  const second = { ...first, id: 'db-2', interfaces: { SQL: 'localhost:5433' } };
  const [closedPort] = await freePorts(1);
  await apply(first, second);

  await apply({
    ...first,
    version: '2.0.0',
    interfaces: { TCP: `127.0.0.1:${closedPort}` },
    metadata: { tags: ['new'] },
    checks: [{ type: 'tcp' }],
  });
  await run(undoChange);
  expect(await entries()).toEqual([first, second]);

  await run('chora-manifest deregister db db-1');
  await run(undoChange);
  expect(await entries()).toEqual([first, second]);

  await run(rename);
  expect(await entries()).toEqual([first, second].map((entry) => ({ ...entry, name: 'postgres' })));
});

test('the steps of a second restore keep both data directories, the first one can be put back, and deleted keys return', async () => {
  await startCluster(1);
  const directory = cluster.members[0]?.dataDirectory;
  const identityIn = async (path: string) =>
    JSON.parse(await run(`chora-manifest snapshot inspect ${path} -o json`, directory)).cluster_identity;
  await client.register(registration('web', 'old'));
  const key = `${cluster.urls[0]}/v1/kv/config/web/colour`;
  await fetch(key, { method: 'PUT', body: 'blue' });
  await run(save);
  expect((await fetch(key, { method: 'DELETE' })).status).toBe(200);
  const old = await identityIn('backup.snapshot');
  await stopAll();
  await restoreWith(restore, directory);
  cluster.startMember(0, { MANIFEST_PEERS: `node-1=127.0.0.1:${cluster.members[0]?.peer}` });
  await waitFor(() => listed().catch(() => undefined), { what: 'the new cluster' });
  // The restored member and the old one run one after the other, at the same address.
  const [exportKeys, importKeys] = copyKeys
    .replace('http://10.0.0.9:8500', `${cluster.urls[0]}`)
    .replaceAll(/^consul/gm, `CONSUL_HTTP_ADDR=${cluster.urls[0]} '${consul}'`)
    .split('\n');
  if (consul) await run(exportKeys);
  await cluster.kill(0);

  await expect(run(moveAway, directory)).rejects.toThrow('mkdir');
  await run(`${putBack} && ${afterPutBack}`, directory);
  expectOneOwner(directory);
  expect(await identityIn('/var/lib/manifest')).toBe(old);
  expect(await identityIn('/var/lib/manifest.new')).not.toBe(old);

  if (!consul) return;
  cluster.startMember(0);
  await waitFor(() => listed().catch(() => undefined), { what: 'the old cluster' });
  expect((await fetch(key)).status).toBe(404);
  await run(importKeys);
  expect(await (await fetch(`${key}?raw`)).text()).toBe('blue');
});
