import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { Inventory } from '../../../src/agent/services/inventory.ts';
import { DiskStore, type Saved } from '../../../src/agent/services/store.ts';

const node = { name: 'db-1', address: '10.0.0.7' };
const saved: Saved = { node, datacenter: null, inventory: new Inventory().record, results: [], instances: [] };

async function withSavedState() {
  const root = mkdtempSync(join(tmpdir(), 'manifest-agent-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  // The path is too long for a socket.
  const directory = join(root, 'd'.repeat(process.platform === 'linux' ? 120 : 1));
  const [bootId, warnings] = [join(root, 'boot_id'), [] as string[]];
  const log = { info() {}, warn: (_: object, message: string) => void warnings.push(message) };
  const create = () => new DiskStore(directory, log, bootId);
  const reopen = () => {
    const store = create();
    return store.open().finally(() => store.close());
  };
  writeFileSync(bootId, 'first');
  const store = create();
  expect(await store.open()).toBeNull();
  await store.save(saved);
  await store.close();
  return { directory, file: join(directory, 'services.json'), bootId, warnings, create, reopen };
}

test('keeps the state in a private file, and notices a reboot', async () => {
  const { file, bootId, reopen } = await withSavedState();
  expect(statSync(file).mode & 0o777).toBe(0o600);
  expect(await reopen()).toMatchObject({ saved, isSameBoot: true });
  writeFileSync(bootId, 'second');
  expect(await reopen()).toMatchObject({ saved, isSameBoot: false });
});

test.each([
  ['is cut off', (text: string) => text.slice(0, 100)],
  ['has a wrong byte', (text: string) => text.replace('db-1', 'db-2')],
])('sets a file aside that %s', async (_, damage) => {
  const { file, warnings, reopen } = await withSavedState();
  const damaged = damage(readFileSync(file, 'utf8'));
  writeFileSync(file, damaged);
  expect(await reopen()).toBeNull();
  expect(readFileSync(`${file}.damaged`, 'utf8')).toBe(damaged);
  expect(warnings).toEqual([expect.stringContaining('damaged')]);
});

test.each([
  ['release 0.3 was killed', true, true, 0],
  ['release 0.3 was stopped', true, false, 60],
  ['this release was killed', false, true, 60],
])('dates the stop by an old file only if the agent kept its time current: %s', async (_, isOld, isKilled, minutes) => {
  const { directory, file, reopen } = await withSavedState();
  const { content } = JSON.parse(readFileSync(file, 'utf8'));
  if (isOld) content.boot.directory = undefined;
  const sha256 = createHash('sha256').update(JSON.stringify(content)).digest('hex');
  writeFileSync(file, JSON.stringify({ sha256, content }));
  utimesSync(file, 0, new Date(Date.now() - 3_600_000));
  if (isKilled) writeFileSync(join(directory, 'agent.lock'), '');
  const opened = await reopen();
  expect([opened?.saved, Math.round((opened?.stoppedMs ?? 0) / 60_000)]).toEqual([saved, minutes]);
});

test('refuses a second agent, but not the successor of a killed one', async () => {
  const { directory, create, reopen } = await withSavedState();
  const die = "require('net').createServer().listen('agent.lock', () => process.kill(process.pid, 'SIGKILL'))";
  spawnSync(process.execPath, ['-e', die], { cwd: directory });
  expect(existsSync(join(directory, 'agent.lock'))).toBe(true);
  const first = create();
  await first.open();
  for (const _ of [1, 2]) await expect(reopen()).rejects.toThrow(/another agent is using it.*--data-dir/);
  await first.close();
  expect(await reopen()).not.toBeNull();
});
