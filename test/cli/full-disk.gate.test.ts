import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { smallDisk } from '../consensus/storage/small-disk.ts';
import { MemoryCluster } from '../member/memory-cluster.ts';
import { run } from './command-line.ts';

const cluster = new MemoryCluster();
afterEach(() => cluster.stop());

function fill(place: string): void {
  expect(() => writeFileSync(join(place, 'filler'), Buffer.alloc(32 * 2 ** 20))).toThrow('ENOSPC');
}

test('a restore that fails does not advise starting the member, which would begin an empty cluster', async (context) => {
  const place = smallDisk(context);
  await cluster.start();
  const parts = [];
  for await (const part of await cluster.member('a').backUp()) parts.push(part);
  const backup = join(place, 'backup.snapshot');
  writeFileSync(backup, Buffer.concat(parts));
  fill(place);
  const { code, err } = await run(['snapshot', 'restore', backup, '--data-dir', join(place, 'data')]);
  expect(code).toBe(1);
  expect(err).toMatch(/nothing was restored: .*no space left.*\n.*run this command again/i);
  expect(err).not.toContain('start this member');
});

test('join finds a full disk before it uses up the invitation', async (context) => {
  const place = smallDisk(context);
  fill(place);
  const data = join(place, 'data');
  const invitation = `mjt_${'a'.repeat(43)}.${'b'.repeat(32)}`;
  const { code, err } = await run(['join', '127.0.0.1:1', invitation, '--data-dir', data]);
  expect([code, err]).toEqual([1, expect.stringContaining(`cannot write to the data directory ${data}: ENOSPC`)]);
  expect(readdirSync(data)).toEqual([]);
});

test('doctor leaves no empty bundle', async (context) => {
  const place = smallDisk(context);
  fill(place);
  const { err } = await run(['doctor', '--url', 'http://127.0.0.1:1', '--bundle', join(place, 'bundle.json')]);
  expect(err).toMatch(/--bundle .*ENOSPC/);
  expect(readdirSync(place)).toEqual(['filler']);
});
