/** Whatever part of a lone member's log is damaged, its intact part can be saved, and no loss goes unreported. */

import { mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { DurableStorage } from '../../../src/consensus/storage/durable-storage.ts';
import { acknowledgedPath, readNote } from '../../../src/consensus/storage/log-recovery.ts';
import { ReadOnlyFiles } from '../../../src/consensus/storage/read-only-files.ts';
import { backUpDirectory, captureOf } from '../../../src/member/backup/backup-files.ts';
import { readDirectory } from '../../../src/member/backup/restore-source.ts';
import { run } from '../../cli/command-line.ts';
import { seededRandom } from '../../consensus/raft/harness/random.ts';
import { startCluster } from '../../harness/cluster.ts';
import { isLongRun } from '../../long-run.ts';

const writes = 40;
const keyOf = (number: number) => `write/${String(number).padStart(2, '0')}`;
const firstKeys = (count: number) => Array.from({ length: count }, (_, number) => keyOf(number));

/** Returns the data directory of a member that was killed after it had acknowledged one write after another. */
async function afterWrites(env: Record<string, string>, valueBytes: number) {
  const cluster = await startCluster({ nodes: 1, env });
  onTestFinished(() => cluster.stop());
  for (const key of firstKeys(writes)) {
    const response = await fetch(`${cluster.url(0)}/v1/kv/${key}`, { method: 'PUT', body: 'v'.repeat(valueBytes) });
    expect(await response.json()).toBe(true);
  }
  const directory = cluster.members[0]?.dataDirectory ?? '';
  // A write that is not noted yet cannot be told from one that the kill has interrupted.
  const frames = logFilesIn(directory).flatMap(({ bytes }) => bytes.toString('latin1').match(/CFM1/g) ?? []).length;
  await expect.poll(() => readNote(readFileSync(join(directory, acknowledgedPath)))).toBeGreaterThanOrEqual(frames);
  await cluster.kill(0);
  return { cluster, directory, files: logFilesIn(directory) };
}

function logFilesIn(directory: string) {
  const names = readdirSync(join(directory, 'log')).filter((name) => name.endsWith('.log'));
  const paths = names.sort().map((name) => join(directory, 'log', name));
  return paths.map((path) => ({ path, bytes: readFileSync(path) }));
}

/** Only the preallocated end of a file has so many zeros in a row. */
function usedOf(bytes: Buffer): number {
  const end = bytes.indexOf(Buffer.alloc(1_024));
  return end < 0 ? bytes.length : end;
}

const damages: readonly ((bytes: Buffer, offset: number) => Buffer)[] = [
  (bytes, offset) => bytes.subarray(0, offset),
  (bytes, offset) => Buffer.from(bytes).fill(0, offset),
  (bytes, offset) => Buffer.from(bytes).fill(0, offset, Math.min(bytes.length, offset + 4_096)),
  (bytes, offset) => Buffer.from(bytes).fill((bytes[offset] ?? 0) ^ 16, offset, offset + 1),
];

/** A start of `serve` opens its storage in the same way. */
async function opensForServing(directory: string): Promise<boolean> {
  const storage = new DurableStorage(new ReadOnlyFiles(directory));
  const [{ status }] = await Promise.allSettled([storage.open()]);
  await storage.close();
  return status === 'fulfilled';
}

const withSnapshots = { MANIFEST_SNAPSHOT_EVERY_ENTRIES: '18', MANIFEST_KEEP_ENTRIES: '10' };

test.each<readonly [string, Record<string, string>, number]>([
  ['without a snapshot', {}, 300],
  ['with a snapshot', withSnapshots, 300],
  ...(isLongRun ? [['in two files', {}, 500_000] as const] : []),
])('damage at any offset of a log %s leaves a prefix of the writes', async (_, env, valueBytes) => {
  const { directory, files: all } = await afterWrites(env, valueBytes);
  const files = all.map((file) => ({ ...file, used: usedOf(file.bytes) })).filter(({ used }) => used > 0);
  const random = seededRandom(valueBytes);
  let losses = 0;
  for (let trial = 0; trial < (isLongRun ? 48 : 12); trial++) {
    const at = random(files.length);
    const { path = '', bytes = Buffer.alloc(0), used = 0 } = files[at] ?? {};
    const offset = random(used);
    const context = `trial ${trial}: byte ${offset} of ${path}`;
    writeFileSync(path, damages[trial % damages.length]?.(bytes, offset) ?? bytes);
    const before = [...files.slice(0, at).map((file) => file.bytes), bytes.subarray(0, offset)];
    // Each write began after the previous one was durable. So a key before the damage proves that all earlier ones are intact.
    const intact = firstKeys(writes).findLastIndex((key) => before.some((part) => part.includes(key)));
    const saved = await readDirectory(directory).catch((error: Error) => error);
    if (saved instanceof Error) {
      expect([intact, saved.message], context).toEqual([-1, expect.stringMatching(/is damaged .* Use a backup/)]);
      expect(await opensForServing(directory), context).toBe(false);
    } else {
      const keys = [...(await captureOf(saved)).keys].map(({ key }) => key);
      expect(keys, context).toEqual(firstKeys(Math.max(intact, keys.length)));
      if (keys.length < writes) {
        losses++;
        expect(saved.damage, context).toContain('any later writes are lost');
        expect(await opensForServing(directory), context).toBe(false);
      }
    }
    writeFileSync(path, bytes);
  }
  expect(losses).toBeGreaterThan(0);
});

test('recover saves a log that has lost its last block, says what is lost, and changes no file', async () => {
  const { cluster, directory, files } = await afterWrites({}, 10);
  const { path = '', bytes = Buffer.alloc(0) } = files[0] ?? {};
  writeFileSync(path, bytes.fill(0, bytes.indexOf(keyOf(30))));
  const old = `${directory}.damaged`;
  renameSync(directory, old);
  const loss = /The intact part ends with entry \d+ at \S+, and any later writes are lost/;
  expect(await run(['snapshot', 'inspect', old])).toMatchObject({ code: 0, err: expect.stringMatching(loss) });
  const recovered = await run(['recover', '--from', old, '--data-dir', directory]);
  expect(recovered).toMatchObject({ code: 0, err: expect.stringMatching(loss) });
  expect(readFileSync(path.replace(directory, old)).equals(bytes)).toBe(true);
  cluster.startMember(0);
  await cluster.ready();
  expect(await (await cluster.get(0, '/v1/kv/write/?keys')).json()).toEqual(firstKeys(30));
});

test.each([
  ['later', 35, 35],
  ['earlier', 20, 30],
])('recover takes whichever has more writes: the intact part, or a backup that ends %s', async (_, saved, expected) => {
  const { cluster, directory, files } = await afterWrites({}, 10);
  const { path = '', bytes = Buffer.alloc(0) } = files[0] ?? {};
  const cutBefore = (number: number) => writeFileSync(path, Buffer.from(bytes).fill(0, bytes.indexOf(keyOf(number))));
  const [old, backups, config] = [`${directory}.damaged`, `${directory}.backups`, `${directory}.json`];
  const backup = join(backups, 'hourly.snapshot');
  cutBefore(saved);
  mkdirSync(backups);
  await writeFile(backup, await backUpDirectory(directory, undefined, () => {}));
  writeFileSync(config, JSON.stringify({ 'backup-dir': backups }));
  cutBefore(30);
  renameSync(directory, old);
  const { code, err } = await run(['recover', '--from', old, '--data-dir', directory, '--config', config]);
  expect([code, err]).toEqual([0, expect.stringContaining(` ago (${expected === saved ? backup : old})`)]);
  cluster.startMember(0);
  await cluster.ready();
  expect(await (await cluster.get(0, '/v1/kv/write/?keys')).json()).toEqual(firstKeys(expected));
});
