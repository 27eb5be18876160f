import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Level } from 'level';
import { pino } from 'pino';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { DiskFiles } from '../../../../src/consensus/storage/files.ts';
import { type ArchiveLimits, minFreeBytes } from '../../../../src/projections/history/archive/archive-limits.ts';
import {
  keyOf,
  maxPageBytes,
  memoryOfEvents,
  putsOf,
  sized,
} from '../../../../src/projections/history/archive/archive-pages.ts';
import { EventArchive } from '../../../../src/projections/history/archive/event-archive.ts';
import type { RegistryEvent } from '../../../../src/shared/replicated/machine.ts';
import { registration } from '../../../harness/machine-driver.ts';
import { patienceMs } from '../../../harness/wait-for.ts';
import { listed } from '../../../state/registry/instances.ts';

let directory: string;
let database: Level<string, Buffer>;
let archive: EventArchive;
let logged: string[];

/** Ends the process that has the archive, and starts the next one. */
async function restart(limits: Partial<ArchiveLimits> = {}): Promise<void> {
  await database?.close();
  database = new Level(directory, { valueEncoding: 'buffer' });
  await database.open();
  archive = new EventArchive(() => database, pino({}, { write: (line) => logged.push(line) }), limits);
  await archive.open();
}

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'manifest-archive-'));
  logged = [];
  await restart();
});

afterEach(async () => {
  await archive.close();
  await database.close();
  rmSync(directory, { recursive: true });
});

const minutes = 60_000;

/** One a minute: a new instance, another version of it, a lost heartbeat, and its end. */
function event(revision: number): RegistryEvent {
  const instance = listed('billing', `i-${revision}`, revision);
  const kinds: readonly Omit<RegistryEvent, 'revision' | 'atMs'>[] = [
    { type: 'registered', instance, previous: null },
    { type: 'updated', instance, previous: listed('billing', `i-${revision}`, revision, { registeredAtMs: 7 }) },
    { type: 'status', instance: { ...instance, status: 'unhealthy' }, previous: instance },
    { type: 'expired', instance, previous: instance },
  ];
  return { ...(kinds[revision % kinds.length] as (typeof kinds)[number]), revision, atMs: revision * minutes };
}

function add(from: number, to: number): void {
  for (let revision = from; revision <= to; revision++) archive.add(event(revision));
}

async function readAll(from: number): Promise<readonly RegistryEvent[]> {
  const found: RegistryEvent[] = [];
  for (let revision = from; revision <= archive.lastRevision; revision = (found.at(-1)?.revision ?? 0) + 1) {
    const page = await archive.around(revision);
    if (!page) throw new Error(`The archive does not have revision ${revision}.`);
    found.push(...page.filter((each) => each.revision >= revision));
  }
  return found;
}

const events = (from: number, to: number) => Array.from({ length: to - from + 1 }, (_, i) => event(from + i));

test('events are the same after a restart, and are not stored twice when they are applied again', async () => {
  archive.continueFrom({ revision: 1_000, wallMs: 5 });
  add(1_001, 1_350);
  expect(await readAll(1_200)).toEqual(events(1_200, 1_350));
  await archive.close();
  await restart();
  // The state of the last snapshot.
  archive.continueFrom({ revision: 1_100, wallMs: 5 });
  add(1_101, 1_500);
  await archive.store();
  add(1_501, 1_510);
  expect([archive.startRevision, archive.lastRevision]).toEqual([1_000, 1_510]);
  expect(await readAll(1_001)).toEqual(events(1_001, 1_510));
  expect(await archive.around(1_000)).toBeNull();
  expect(await archive.around(1_511)).toBeNull();
});

test('the archive is reset if it misses events, so that no reader misses them (lost watch event)', async () => {
  archive.continueFrom({ revision: 0, wallMs: 0 });
  add(1, 150);
  void archive.store();
  expect(logged).toEqual([]);
  archive.continueFrom({ revision: 400, wallMs: 400 * minutes });
  expect(logged.join()).toContain('earlier changes are deleted');
  add(401, 420);
  await archive.store();
  expect([archive.startRevision, archive.startMs]).toEqual([400, 400 * minutes]);
  expect(await archive.around(100)).toBeNull();
  await restart();
  expect(await readAll(401)).toEqual(events(401, 420));
  expect(await archive.around(100)).toBeNull();
});

test('the archive is reset if it has other events than the log, which an older copy replaced', async () => {
  add(1, 110);
  await archive.close();
  await restart();
  archive.continueFrom({ revision: 100, wallMs: 100 * minutes });
  const others = events(101, 120).map((each) => Object.assign(each, { atMs: each.atMs + 7 }));
  for (const each of others) archive.add(each);
  await archive.store();
  expect(archive.startRevision).toBe(110);
  expect(await archive.around(105)).toBeNull();
  expect(await readAll(111)).toEqual(others.slice(10));
});

test.each([
  ['begins anew in another cluster', 7, 1_005],
  ['continues in its own cluster', 1_000, 1_000],
])('the archive %s that has the same revisions', async (_, foundingRevision, startRevision) => {
  archive.continueFrom({ revision: 1_000, wallMs: 0, foundingRevision: 1_000 });
  add(1_001, 1_010);
  await archive.close();
  await restart();
  archive.continueFrom({ revision: 1_005, wallMs: 0, foundingRevision });
  expect(archive.startRevision).toBe(startRevision);
});

test('an archive without an identity opens whole, and gets that of its cluster', async () => {
  await database.batch(putsOf(events(1, 100)));
  await restart();
  archive.continueFrom({ revision: 50, wallMs: 0, foundingRevision: 0 });
  add(51, 101);
  expect(await readAll(1)).toEqual(events(1, 101));
  await archive.close();
  await restart();
  archive.continueFrom({ revision: 50, wallMs: 0, foundingRevision: 7 });
  expect(await archive.around(1)).toBeNull();
});

test('an archive of this cluster is kept although it begins after the snapshot', async () => {
  archive.continueFrom({ revision: 1_000, wallMs: 0, foundingRevision: 7 });
  add(1_001, 1_010);
  await archive.close();
  await restart();
  archive.continueFrom({ revision: 100, wallMs: 0, foundingRevision: 7 });
  expect(await readAll(1_001)).toEqual(events(1_001, 1_010));
  expect(logged.join()).not.toContain('begins anew');
});

// The member took each new event for one that it had, and stored nothing.
test('an archive without an identity is reset if it has only events after the state', async () => {
  await database.batch(putsOf(events(1_001, 1_010)));
  await restart();
  archive.continueFrom({ revision: 100, wallMs: 0, foundingRevision: 0 });
  add(101, 120);
  await archive.store();
  expect(archive.missingRevision).toBe(100);
  expect(await readAll(101)).toEqual(events(101, 120));
});

test('pages of long registrations are shorter, so that reading them takes little memory (flood of updates)', async () => {
  const metadata = { list: Array(3_000).fill({}) };
  const instance = { ...listed('billing', 'i', 1), registration: { ...registration('billing', 'i'), metadata } };
  for (let revision = 1; revision <= 50; revision++) {
    archive.add({ type: 'registered', instance, previous: null, revision, atMs: revision });
  }
  await archive.store();
  expect(await readAll(1)).toHaveLength(50);
  expect((await archive.around(25))?.length).toBeLessThan(5);
});

test('readers share the pages that they read', async () => {
  add(1, 300);
  await archive.store();
  const pages = await Promise.all([120, 130, 140].map((revision) => archive.around(revision)));
  expect(pages[0]).toHaveLength(100);
  expect(new Set(pages).size).toBe(1);
});

test('no reader continues after events that are missing (lost watch event)', async () => {
  add(1, 300);
  await archive.store();
  await database.del('0000000000000101');
  expect(await archive.around(150)).toBeNull();
  expect(await archive.around(250)).not.toBeNull();
});

test('events that are too old are deleted, but not all at once: the clock can be wrong for a moment', async () => {
  add(1, 1_000);
  await archive.store();
  const starts: number[] = [];
  for (let revision = 1_001; revision <= 1_010; revision++) {
    await archive.close();
    await restart({ maxAgeMs: 300 * minutes });
    add(revision, revision);
    await archive.store();
    starts.push(archive.startRevision);
  }
  expect(starts.slice(0, 3)).toEqual([200, 300, 400]);
  expect([archive.startRevision, archive.startMs]).toEqual([700, 701 * minutes]);
  expect(await archive.around(700)).toBeNull();
  expect(await readAll(701)).toEqual(events(701, 1_010));
});

// Such a page was found again and again. Each snapshot waits for the archive, so the member took no more.
test.each([
  ['another revision', 0x33],
  ['no text', 0xb1],
])('the oldest page is deleted if its key is damaged and is %s', async (_what, lastByte) => {
  add(1, 300);
  await archive.store();
  const key = Buffer.from(keyOf(1)).fill(lastByte, 15);
  await database.put(key, await database.get(keyOf(1)), { keyEncoding: 'buffer' });
  await database.del(keyOf(1));
  await restart({ maxAgeMs: 150 * minutes });
  await archive.store();
  expect(archive.startRevision).toBe(100);
  expect(await readAll(101)).toEqual(events(101, 300));
});

test.each<[string, Partial<ArchiveLimits>]>([
  ['they take too much space', { maxBytes: 100_000 }],
  ['less space than that is free', { freeBytes: async () => minFreeBytes + 100_000 }],
])('the oldest events are deleted when %s', async (_when, limits) => {
  add(1, 20_000);
  await archive.store();
  // So that everything counts.
  await sized(database).compactRange('0', '9');
  await archive.close();
  await restart(limits);
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  add(20_001, 20_001);
  await archive.store();
  expect(archive.startRevision).toBe(2_000);
  expect(await archive.around(2_000)).toBeNull();
  expect((await readAll(19_901)).length).toBe(101);
  // Within a minute, a busy registry can fill a small disk.
  add(20_002, 20_002);
  await archive.store();
  expect(archive.startRevision).toBe(3_800);
  // A quiet registry continues, too. Each attempt of `waitFor` advances the timers.
  await vi.waitFor(() => expect(archive.startRevision).toBeGreaterThan(6_000), { timeout: patienceMs });
});

test('events that were deleted for their age take no space from the others', async () => {
  add(1, 20_000);
  await archive.store();
  // Only tables count.
  await sized(database).compactRange('0', '9');
  const maxBytes = 0.97 * (await sized(database).approximateSize('', '9'));
  await archive.close();
  await restart({ maxAgeMs: 18_950 * minutes, maxBytes });
  await archive.store();
  expect(archive.startRevision).toBe(1_000);
});

test('events that are deleted for lack of disk space are reported, and copied when there is space again', async () => {
  add(1, 1_000);
  await archive.close();
  let freeBytes = minFreeBytes + 100;
  await restart({ freeBytes: async () => freeBytes });
  await archive.store();
  await archive.prepend(events(1, 100));
  expect([archive.startRevision, archive.missingRevision]).toEqual([100, 100]);
  expect(logged.join()).toContain('the disk has too little free space');
  freeBytes = 1024 ** 3;
  await archive.prepend(events(1, 100));
  expect(await readAll(1)).toEqual(events(1, 1_000));
});

test.each([
  ['deletes its oldest events while the reserve is not free', 200, 100, true],
  ['keeps its events while the reserve is free', 257, 100, false],
  ['keeps its newest events within the reserve', 200, 2 ** 20, false],
])('the archive %s', async (_, freeMiB, newestBytes, deletes) => {
  add(1, 1_000);
  await archive.close();
  await restart({ freeBytes: async () => freeMiB * 2 ** 20, reserveBytes: () => 256 * 2 ** 20, newestBytes });
  await archive.store();
  expect(archive.startRevision > 0).toBe(deletes);
});

test('events wait while the disk is full, and are stored when there is space again', async () => {
  add(1, 150);
  await archive.close();
  let freeBytes = 0;
  await restart({ freeBytes: async () => freeBytes });
  add(151, 300);
  await archive.store({ sync: true });
  expect(await database.keys({ gte: '0' }).all()).toHaveLength(2);
  expect(await readAll(1)).toEqual(events(1, 300));
  freeBytes = 1024 ** 3;
  add(301, 301);
  await archive.close();
  expect(logged).toEqual([]);
  await restart();
  expect(await readAll(1)).toEqual(events(1, 301));
});

test('the archive is reset if too many events wait for space, so that they do not fill the memory', async () => {
  add(1, 150);
  await archive.close();
  let freeBytes = 0;
  await restart({ freeBytes: async () => freeBytes });
  const metadata = { list: Array(30_000).fill({}) };
  const instance = { ...listed('billing', 'i', 1), registration: { ...registration('billing', 'i'), metadata } };
  for (let revision = 151; revision <= 200; revision++) {
    archive.add({ type: 'registered', instance, previous: null, revision, atMs: revision * minutes });
  }
  await archive.store();
  expect([archive.startRevision, archive.startMs]).toEqual([200, 200 * minutes]);
  expect(logged.join()).toContain('begins anew');
  freeBytes = 1024 ** 3;
  add(201, 210);
  await archive.close();
  await restart();
  expect(archive.startRevision).toBe(200);
  expect(await readAll(201)).toEqual(events(201, 210));
});

/** Adds changes that replace a large registration until the archive is full. @returns the last revision */
function fill(): number {
  const metadata = { list: Array(3_000).fill({}) };
  const large = () => ({ ...listed('billing', 'i', 1), registration: registration('billing', 'i', metadata) });
  for (let revision = 1; revision <= 100; revision++) {
    archive.add({ type: 'updated', instance: large(), previous: large(), revision, atMs: revision * minutes });
    if (archive.isFull) return revision;
  }
  throw new Error('The archive never became full.');
}

test('replaced registrations are stored at once when they take too much memory', async () => {
  await restart({ replacedBytes: 1024 ** 2 });
  const store = vi.spyOn(archive, 'store');
  const last = fill();
  expect(store).toHaveBeenCalledOnce();
  await store.mock.results[0]?.value;
  expect(archive.isFull).toBe(false);
  expect(await readAll(1)).toHaveLength(last);
});

test.each<[string, Partial<ArchiveLimits>]>([
  ['is full', { freeBytes: async () => 0 }],
  ['hangs', { freeBytes: () => new Promise<number>(() => {}), maxFullMs: 1 }],
])('the archive is reset instead of staying full if its disk %s', async (_state, limits) => {
  await restart({ replacedBytes: 1024 ** 2, ...limits });
  const last = fill();
  await expect.poll(() => archive.isFull).toBe(false);
  expect(archive.startRevision).toBe(last);
  await restart();
});

test('a damaged page is not returned, and a damaged end resets the archive', async () => {
  add(1, 300);
  await archive.store();
  const damage = async (key: string) => {
    const value = await database.get(key);
    value[100] = (value[100] ?? 0) ^ 1;
    await database.put(key, value);
  };
  await damage('0000000000000101');
  expect(await archive.around(150)).toBeNull();
  expect(await archive.around(250)).not.toBeNull();
  await damage('0000000000000201');
  await restart();
  expect(archive.lastRevision).toBe(0);
  expect(logged.join()).toContain('the stored history is damaged and begins anew');
  add(1, 5);
  await archive.store();
  expect(await readAll(1)).toEqual(events(1, 5));
});

test.each<[string, string, (table: Buffer) => Buffer]>([
  ['an altered', 'Corruption', (table) => table.fill(0, table.length >> 1, (table.length >> 1) + 512)],
  ['a truncated', 'Invalid argument', (table) => table.subarray(0, 1_000)],
])('a database with %s table is replaced at the next start', async (how, failure, damage) => {
  const files = new DiskFiles(join(directory, 'data'));
  const start = async () => {
    await files.unlock();
    await files.lock([]);
    archive = new EventArchive(
      () => files.database,
      pino({ level: 'silent' }),
      {},
      () => files.discardDatabase(),
    );
    await archive.open();
  };
  await start();
  add(1, 1_000);
  await archive.store();
  await start();
  const folder = join(directory, 'data/history');
  const table = join(folder, readdirSync(folder).find((name) => name.endsWith('.ldb')) ?? '');
  writeFileSync(table, damage(readFileSync(table)));
  // A start would find the altered table. Without one, the truncated table would end this process.
  if (how === 'a truncated') await start();
  // A compaction finds the damage. From then on, LevelDB refuses all writes.
  await files.database.del('0000000000000002');
  await (files.database as unknown as { compactRange(from: string, to: string): Promise<void> }).compactRange('', 'z');
  add(1_001, 1_005);
  await archive.store();
  expect(archive.failure).toContain(failure);
  await start();
  expect(await files.database.keys().all()).toEqual([]);
  await archive.close();
  await files.unlock();
});

// Members copied one or two changes per request.
test('another member gets a full page, even if 100 events are a little too large for one', async () => {
  const instance = {
    ...listed('billing', 'i', 1),
    registration: registration('billing', 'i', { text: 'x'.repeat(2_000) }),
  };
  const large = (revision: number): RegistryEvent => ({
    type: 'registered',
    instance,
    previous: null,
    revision,
    atMs: 1,
  });
  const fitting = Math.floor(maxPageBytes / memoryOfEvents([large(1)]));
  expect(fitting).toBeLessThan(100);
  for (let revision = 1; revision <= fitting + 1; revision++) archive.add(large(revision));
  await archive.store();
  const page = await archive.pageUpTo(fitting + 1, 'member b');
  expect(page?.map(({ revision }) => revision)).toEqual(Array.from({ length: fitting }, (_, at) => at + 2));
});

test('a database that fails ends the archive and nothing else', async () => {
  add(1, 5);
  await database.close();
  await archive.store();
  expect(logged.join()).toContain('the history cannot be stored');
  expect(archive.failure).toContain('not open');
  add(6, 10);
  expect(await archive.around(7)).toBeNull();
});

// 1,000 resumed watches of one client delayed those of all others by more than 20 seconds.
test('clients take turns to read', async () => {
  archive.continueFrom({ revision: 0, wallMs: 5 });
  add(1, 1_000);
  const finished: string[] = [];
  const read = async (revision: number, client: string) => {
    await archive.around(revision, client);
    finished.push(client);
  };
  await Promise.all([...Array.from({ length: 10 }, (_, page) => read(page * 100 + 1, 'many')), read(950, 'one')]);
  expect(finished.indexOf('one')).toBeLessThan(3);
});

test('keeps as many pages in memory as its limit allows', async () => {
  await restart({ recentBytes: maxPageBytes });
  for (let revision = 1; revision <= 200; revision++) archive.add(event(revision));
  await archive.store();
  const first = await archive.around(1);
  expect(await archive.around(1)).toBe(first);
  await archive.around(200);
  expect(await archive.around(1)).not.toBe(first);
});

test('a postponed archive waits a whole second again before it writes', async () => {
  const store = vi.spyOn(archive, 'store');
  vi.useFakeTimers();
  try {
    add(1, 1);
    for (let i = 0; i < 5; i++) {
      vi.advanceTimersByTime(900);
      archive.postpone();
    }
    expect(store).not.toHaveBeenCalled();
    vi.advanceTimersByTime(1_000);
    expect(store).toHaveBeenCalledOnce();
  } finally {
    vi.useRealTimers();
  }
});

test('many changes of status are stored over several rounds, more slowly at a busy member, and can be read meanwhile', async () => {
  let isBusy = true;
  await restart({ statusEventsPerRound: 50, isBusy: () => isBusy });
  const store = vi.spyOn(archive, 'store');
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  // Every fourth event is a change of status.
  archive.continueFrom({ revision: 2, wallMs: 0 });
  add(3, 502);
  const round = async () => {
    vi.advanceTimersByTime(1_000);
    await store.mock.results.at(-1)?.value;
    return store.mock.lastCall?.[0]?.count;
  };
  expect(await round()).toBe(20);
  isBusy = false;
  expect(await readAll(3)).toEqual(events(3, 502));
  // The first round has filled its page of 100 events.
  expect([await round(), await round()]).toEqual([200, 200]);
  vi.useRealTimers();
  await restart();
  expect(archive.lastRevision).toBe(502);
});
