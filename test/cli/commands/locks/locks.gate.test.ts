import { EventEmitter } from 'node:events';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { ManifestClient } from '../../../../src/client/index.ts';
import { startTestRegistry, type TestRegistry } from '../../../../src/testing/index.ts';
import { type CommandSurroundings, run } from '../../command-line.ts';

let registry: TestRegistry;
let client: ManifestClient;

beforeAll(async () => {
  registry = await startTestRegistry();
  client = new ManifestClient(registry.url);
});

afterAll(async () => {
  await client[Symbol.asyncDispose]();
  await registry.close();
});

const chora = (line: string, surroundings?: CommandSurroundings) =>
  run(line.split(' '), { environment: { MANIFEST_URL: registry.url }, ...surroundings });

test('locks shows the holder and the queue, and revoke takes the lock', async () => {
  const { fencingToken } = await client.acquireLock('migrate', { owner: 'first', environment: 'staging' });
  client.acquireLock('migrate', { owner: 'second', environment: 'staging' }).catch(() => {});
  const table = `^NAME +ENVIRONMENT +STATE +TOKEN +SINCE +WAITING +HOLDER\nmigrate +staging +held +${fencingToken} .* 1 +first\n`;
  await expect.poll(async () => (await chora('locks')).out).toMatch(new RegExp(`${table}$`));
  expect((await chora('locks migrate')).out).toContain('\nWaiting in staging:\n  1. second\n');
  expect(await chora('locks revoke migrate')).toMatchObject({ code: 3, err: expect.stringContaining('--environment') });
  expect(await chora('locks revoke migrate --environment staging')).toMatchObject({
    out: 'revoked migrate from first\n',
  });
  expect(JSON.parse((await chora('locks migrate -o json')).out)).toMatchObject([{ holder: { revoked: true } }]);
});

test.each(['--no-wait', '--wait 0', '--wait 20ms'])('lock %s ends with 7 if the lock is taken', async (flags) => {
  await using _lock = await client.acquireLock('taken', { owner: 'first' });
  const err = 'error: The lock "taken" was not acquired: it is held by first.\n';
  expect(await chora(`lock taken ${flags} -- true`)).toEqual({ code: 7, out: '', err });
});

test('a signal ends the wait, and takes the claim out of the queue', async () => {
  await using _lock = await client.acquireLock('busy');
  const signals = new EventEmitter();
  const { code, err } = await chora('lock busy -- true', {
    signals,
    isTerminal: true,
    onError: () => signals.emit('SIGTERM'),
  });
  expect([code, err]).toEqual([143, expect.stringContaining('waiting for the lock "busy"')]);
  expect(await client.locks({ name: 'busy' })).toMatchObject([{ waiting: 0 }]);
});

test.each([
  ['lock job', 2, 'write -- before the command'],
  ['lock job true', 2, 'write -- before the command'],
  ['lock job ls -l', 2, 'write -- before the command'],
  ['lock -- true', 2, "missing required argument 'NAME'"],
  ['lock job other -- true', 2, 'too many arguments'],
  ['lock job --ttl 1s -- true', 2, '--ttl must be whole seconds from 2s'],
  ['lock job --ttl 2500ms -- true', 2, '--ttl must be whole seconds'],
  ['lock job --wait soon -- true', 2, '--wait must be a time'],
  ['lock Job! -- true', 2, 'name'],
  ['lock job -- no-such-program', 127, 'program not found'],
  ['locks revoke', 2, "missing required argument 'NAME'"],
  ['locks job other', 2, 'too many arguments'],
])('%s ends with %i', async (line, code, text) => {
  expect(await chora(line)).toMatchObject({ code, err: expect.stringContaining(text) });
});

test('register --candidate takes part in the election, and --leader finds the leader', async () => {
  for (const id of ['a', 'b']) await chora(`register billing --version 1.0.0 --interface CLI=x --id ${id} --candidate`);
  expect((await chora('list billing')).out).toMatch(/ELECTION\nbilling +a .* leader\nbilling +b .* candidate\n$/);
  for (const command of ['list', 'get']) {
    expect((await chora(`${command} --leader billing -o name`)).out).toBe('billing/a\n');
  }
  expect(await chora('get billing b --leader')).toMatchObject({
    code: 3,
    err: expect.stringContaining('is the leader'),
  });
  const signals = new EventEmitter();
  const onWrite = (out: string) => out.includes('synced') && signals.emit('SIGINT');
  expect((await chora('watch --leader --initial', { signals, onWrite })).out).toMatch(
    /^- current billing\/a .*\n\d+ synced/,
  );
});
