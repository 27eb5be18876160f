import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Level } from 'level';
import { pino } from 'pino';
import { expect, onTestFinished, test, vi } from 'vitest';
import {
  type Database,
  indexKeyOf,
  putsOf,
  sized,
  unsealed,
} from '../../../../src/projections/history/archive/archive-pages.ts';
import { EventArchive } from '../../../../src/projections/history/archive/event-archive.ts';
import { revisionsPerSection, StoredIndex } from '../../../../src/projections/history/archive/stored-index.ts';
import { decodeIndexRow } from '../../../../src/projections/history/event-index.ts';
import type { RegistryEvent } from '../../../../src/shared/replicated/machine.ts';
import { SeededRandom } from '../../../consensus/transport/random-messages.ts';
import { listed } from '../../../state/registry/instances.ts';

async function openDatabase(): Promise<Database> {
  const directory = mkdtempSync(join(tmpdir(), 'manifest-index-'));
  const database = new Level<string, Buffer>(directory, { valueEncoding: 'buffer' });
  onTestFinished(async () => {
    await database.close();
    rmSync(directory, { recursive: true });
  });
  await database.open();
  return database;
}

const eventsFrom = (first: number, length: number): RegistryEvent[] =>
  Array.from({ length }, (_, at) => {
    const revision = first + at;
    const instance = listed('web', `web-${revision}`, revision);
    return { type: 'registered', revision, atMs: Date.now(), instance, previous: null };
  });

const putPage = (database: Database, revision: number) => database.batch(putsOf(eventsFrom(revision, 1)));

const revisionsIn = async (index: StoredIndex, before = 3 * revisionsPerSection) =>
  (await index.rows(0, before, 100)).map(({ firstRevision }) => firstRevision);

test.each([1, 2, 3])('the index equals the disk after merges, copies, drops and restarts: seed %d', async (seed) => {
  const [random, database] = [new SeededRandom(seed), await openDatabase()];
  // The history begins shortly before the end of a section, so that merged pages reach into the next one.
  let last = revisionsPerSection - 30;
  let maxBytes = 2 ** 30;
  const open = async () => {
    const opened = new EventArchive(() => database, pino({ level: 'silent' }), {
      freeBytes: async () => maxBytes + 2 ** 30,
      reserveBytes: () => 2 ** 30,
      newestBytes: 1,
    });
    await opened.open();
    opened.continueFrom({ revision: last, wallMs: Date.now() });
    return opened;
  };
  let archive = await open();
  const store = async () => {
    for (const event of eventsFrom(last + 1, 1 + random.integer(40))) archive.add(event);
    last = archive.lastRevision;
    await archive.store();
  };
  const copy = () => archive.prepend(eventsFrom(archive.startRevision - 19, 20));
  const dropOldest = async () => {
    const start = archive.startRevision;
    await store();
    // LevelDB counts only compacted pages in its size.
    await sized(database).compactRange('', '~');
    maxBytes = -(2 ** 20);
    await store();
    expect(archive.startRevision).toBeGreaterThan(start);
    maxBytes = 2 ** 30;
  };
  const restart = async () => {
    await archive.close();
    archive = await open();
  };
  const beginAnew = async () => {
    last += 5;
    archive.continueFrom({ revision: last, wallMs: Date.now() });
  };
  const steps = [store, store, store, store, store, store, copy, copy, dropOldest, restart] as const;
  for (let step = 1; step <= 50; step++) {
    await (step === 35 ? beginAnew : random.oneOf(steps))();
    for (const [before, limit] of [[last + 1, 100] as const, [last - random.integer(200), 3] as const]) {
      const stored = await database
        .iterator({ gte: indexKeyOf(0), lt: indexKeyOf(before), reverse: true, limit })
        .all();
      const rows = stored.map(([key, value]) => decodeIndexRow(Number(key.slice(1)), unsealed(value)));
      const current = rows.filter(({ firstRevision }) => firstRevision > archive.startRevision);
      expect(await archive.index(before, limit)).toEqual(current);
    }
  }
  await archive.close();
  expect([archive.failure, database.listenerCount('write')]).toEqual([null, 0]);
});

test('only the section that has changed is read again', async () => {
  const database = await openDatabase();
  const index = new StoredIndex(database, 2 ** 20);
  for (const revision of [1, 2, revisionsPerSection]) await putPage(database, revision);
  await revisionsIn(index);
  const reads = vi.spyOn(database, 'iterator');
  await putPage(database, revisionsPerSection + 1);
  expect(await revisionsIn(index)).toEqual([revisionsPerSection + 1, revisionsPerSection, 2, 1]);
  expect(reads).toHaveBeenCalledTimes(1);
  await database.del(indexKeyOf(2));
  expect(await revisionsIn(index, 10)).toEqual([1]);
  await database.clear();
  expect(await revisionsIn(index)).toEqual([]);
});

test('rows that changed while they were read are not kept', async () => {
  const database = await openDatabase();
  const index = new StoredIndex(database, 2 ** 20);
  const earlier = database.iterator();
  const all = () => putPage(database, 1).then(() => earlier.all());
  vi.spyOn(database, 'iterator').mockReturnValueOnce({ all } as unknown as typeof earlier);
  expect(await revisionsIn(index, 10)).toEqual([]);
  expect(await revisionsIn(index, 10)).toEqual([1]);
});

test('a damaged row fails only the reads that include it', async () => {
  const database = await openDatabase();
  const index = new StoredIndex(database, 2 ** 20);
  await putPage(database, 1);
  await database.put(indexKeyOf(2), Buffer.from('damaged'));
  expect(await revisionsIn(index, 2)).toEqual([1]);
  await expect(revisionsIn(index, 3)).rejects.toThrow('checksum');
});

test('rows beyond the limit of memory are read again', async () => {
  const database = await openDatabase();
  const index = new StoredIndex(database, 1_000);
  for (const section of [0, 1, 2]) await putPage(database, section * revisionsPerSection + 1);
  await revisionsIn(index);
  const reads = vi.spyOn(database, 'iterator');
  expect(await revisionsIn(index)).toHaveLength(3);
  expect(reads).toHaveBeenCalled();
});
