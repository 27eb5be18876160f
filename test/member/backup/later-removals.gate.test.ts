import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { encodeBackup } from '../../../src/member/backup/backup.ts';
import { numbersOfRestore, captureOf as read } from '../../../src/member/backup/backup-files.ts';
import { commonRights } from '../../../src/member/backup/common-rights.ts';
import { readRestoreSource } from '../../../src/member/backup/restore-source.ts';
import { processScheduler } from '../../../src/shared/base/runtime/scheduler.ts';
import type { Rights } from '../../../src/shared/replicated/access/tokens.ts';
import { latestLevel } from '../../../src/shared/replicated/feature-levels.ts';
import { membership } from '../../consensus/storage/samples.ts';
import { captureOf, MachineDriver, registration, stateOf } from '../../harness/machine-driver.ts';

let folder = '';
let machine: MachineDriver;

function newCluster(laterByMs = 0): MachineDriver {
  const cluster = new MachineDriver();
  cluster.pass(laterByMs);
  cluster.apply({ type: 'open-term', term: 1, coldStart: false, featureLevel: latestLevel }, '');
  return cluster;
}

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'manifest-removals-'));
  machine = newCluster();
});
afterEach(() => rmSync(folder, { recursive: true }));

async function save(name: string, cluster = machine): Promise<string> {
  const origin = { clusterId: 'test', clusterIdentity: 'a' };
  const file = join(folder, name);
  writeFileSync(file, await buffer(await encodeBackup(cluster.state, processScheduler, membership, origin)));
  cluster.pass(1_000);
  return file;
}

async function restored(path: string, places: string[] = []) {
  const source = await readRestoreSource(path, places);
  return { ...source, state: stateOf(await read(source.file)) };
}

const hashOf = (name: string) => Buffer.from(name).toString('hex').padEnd(64, '0');
const create = (name: string, write = ['*']) =>
  machine.apply({ type: 'create-token', name, hash: hashOf(name), write, admin: false, validMs: null });
const update = (name: string, write: string[]) =>
  machine.apply({ type: 'update-token', name, hash: hashOf(name), write, admin: false, updates: 0 });
const drain = (id: string, draining: boolean, more = {}) =>
  machine.apply({ type: 'set-maintenance', name: 'web', id, draining, force: true, ...more });
const tokensOf = async (path: string, places: string[] = []) =>
  Object.fromEntries((await restored(path, places)).state.tokens.all().map(({ name, write }) => [name, write]));

test('an older backup loses the tokens and rights that a newer one has lost, and gains none', async () => {
  for (const name of ['kept', 'leaked', 'limited', 'replaced']) create(name);
  create('widened', ['web']);
  const older = await save('1');
  for (const name of ['leaked', 'replaced']) machine.apply({ type: 'delete-token', name });
  machine.apply({ type: 'create-token', name: 'replaced', hash: hashOf('x'), write: [], admin: false, validMs: null });
  update('limited', ['db']);
  update('widened', ['*']);
  create('later');
  await save('2');
  expect(await tokensOf(older)).toEqual({ kept: ['*'], limited: ['db'], widened: ['web'] });
  expect((await restored(older)).removals.map(({ kind, name }) => `${kind} ${name}`)).toEqual([
    'token leaked',
    'rights limited',
    'token replaced',
  ]);
});

test('older files, other files, and a cluster that began empty remove nothing', async () => {
  await save('0');
  create('kept');
  const backup = await save('1');
  await save('2', newCluster(60_000));
  writeFileSync(join(folder, 'notes'), 'text');
  mkdirSync(join(folder, 'folder'));
  expect(await tokensOf(backup, [join(folder, 'missing')])).toEqual({ kept: ['*'] });
  await expect(restored(folder)).rejects.toThrow(/different clusters, and the newest cluster may have begun empty/);
});

test('a token that was deleted after an earlier restore stays deleted, as a file in another folder shows', async () => {
  for (const name of ['kept', 'leaked']) create(name);
  const backup = await save('1');
  const capture = captureOf(machine.state);
  const header = { ...capture.header, ...numbersOfRestore(capture.header, capture.header.wallMs + 1_000) };
  Object.assign(machine, { state: stateOf({ ...capture, header }) });
  machine.openTerm(1, true);
  machine.apply({ type: 'delete-token', name: 'leaked' });
  mkdirSync(join(folder, 'other'));
  await save('other/2');
  expect(await tokensOf(backup, [join(folder, 'other')])).toEqual({ kept: ['*'] });
});

test('a folder stands for its newest sound backup', async () => {
  await save('c');
  create('kept');
  const sound = await save('b');
  create('lost');
  const damaged = await save('a');
  writeFileSync(damaged, readFileSync(damaged).subarray(0, -5));
  expect(await restored(folder)).toMatchObject({ path: sound, skipped: [damaged] });
});

test('drains that have ended stay ended, and the others stay', async () => {
  const ids = ['ended', 'maintained', 'restarted', 'lasting', 'left', 'left-permanent'];
  for (const id of [...ids, 'later']) {
    const own = { ...registration('web', id), interfaces: { REST: `http://${id}` } };
    const permanent = id === 'left-permanent' && { permanent: true };
    machine.apply({ type: 'register', registration: { ...own, ...permanent }, validateDependencies: false });
  }
  const kinds: Record<string, object> = {
    maintained: { holder: 'maintenance', reason: 'x' },
    restarted: { restart: true },
  };
  for (const id of ids) drain(id, true, kinds[id]);
  machine.apply({ type: 'deregister', name: 'web', id: 'restarted', leaseId: null });
  expect(machine.state.tombstone('web', 'restarted')?.drain).toBeDefined();
  const older = await save('1');
  for (const id of ['ended', 'maintained', 'restarted']) drain(id, false, kinds[id]);
  for (const id of ['left', 'left-permanent']) machine.apply({ type: 'deregister', name: 'web', id, leaseId: null });
  drain('later', true);
  await save('2');
  const { state } = await restored(older);
  const draining = [...ids, 'later'].filter((id) => state.catalog.find('web', id)?.maintenance?.draining);
  expect(draining).toEqual(['lasting', 'left-permanent']);
  expect(state.tombstone('web', 'restarted')?.drain).toBeUndefined();
});

test('invitations that were revoked or used up stay ended', async () => {
  const offer = { nodes: '*', uses: 1, secrets: [], write: [], admin: false, validMs: 3_600_000 };
  for (const name of ['open', 'revoked', 'used']) machine.apply({ type: 'invite-nodes', hash: hashOf(name), ...offer });
  const older = await save('1');
  machine.apply({ type: 'revoke-node-invitation', id: hashOf('revoked').slice(0, 12) });
  machine.apply({ type: 'enrol-node', invitation: hashOf('used'), node: 'h', name: 'h', hash: hashOf('h') });
  await save('2');
  const { state } = await restored(older);
  expect(state.nodeInvitations.all().map(({ end }) => end)).toEqual([undefined, 'revoked', 'revoked']);
});

test.each<[Partial<Rights>, Partial<Rights>, Partial<Rights> | null]>([
  [{ admin: true }, { write: ['a'] }, { write: ['a'] }],
  [{ write: ['a'] }, { admin: true }, { write: ['a'] }],
  [{ write: ['a*', 'b'], backup: true }, { write: ['ab', 'c'] }, { write: ['ab'] }],
  [{ write_keys: ['a/'] }, { read_keys: ['a/'], write_keys: ['a/b/'] }, { read_keys: ['a/'], write_keys: ['a/b/'] }],
  [{}, { environments: ['staging'], node: 'h' }, { environments: ['staging'], node: 'h' }],
  [{ write: ['a'] }, { write: ['a'], read_services: ['b'] }, { write: ['a'], read_services: ['b'] }],
  [{ environments: ['production'] }, { environments: ['staging'] }, null],
  [{ node: 'h' }, { node: 'other' }, null],
])('the rights %j and %j have %j in common', (earlier, later, expected) => {
  const none = { write: [], admin: false };
  expect(commonRights({ ...none, ...earlier }, { ...none, ...later })).toEqual(expected && { ...none, ...expected });
});
