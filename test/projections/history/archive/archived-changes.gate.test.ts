import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Level } from 'level';
import { pino } from 'pino';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { EventArchive } from '../../../../src/projections/history/archive/event-archive.ts';
import { History } from '../../../../src/projections/history/history.ts';
import { Scheduler } from '../../../../src/shared/base/runtime/scheduler.ts';
import { systemClock } from '../../../../src/shared/base/runtime/system-facilities.ts';
import type { HistoryQuery } from '../../../../src/shared/model/history.ts';
import { MachineDriver, registration } from '../../../harness/machine-driver.ts';

const logger = pino({ level: 'silent' });
let directory: string;
let database: Level<string, Buffer>;
let archive: EventArchive;
let history: History;
let machine: MachineDriver;

/** 400 registrations of two services, of which the latest ten are in memory. The archive begins after the first 50. */
beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'manifest-history-'));
  database = new Level(directory, { valueEncoding: 'buffer' });
  await database.open();
  archive = new EventArchive(() => database, logger);
  await archive.open();
  machine = new MachineDriver();
  machine.openTerm(1, false);
  history = new History({ revision: 0, wallMs: 0 }, new Scheduler(systemClock), { historyEvents: 10 }, archive);
  for (let i = 1; i <= 400; i++) {
    if (i === 51) history.reset(machine.state.position);
    machine.wallMs += 10;
    const changed = registration(i % 2 === 0 ? 'web' : 'billing', `i-${i}`);
    const { events } = machine.apply({ type: 'register', registration: changed, validateDependencies: false });
    for (const event of i > 50 ? events : []) history.append(event);
    if (i === 350) await archive.store();
  }
});

afterEach(async () => {
  await archive.close();
  await database.close();
  rmSync(directory, { recursive: true });
});

async function revisions(query: HistoryQuery): Promise<number[]> {
  const found: number[] = [];
  for (let before: number | null | undefined; before !== null;) {
    const { page } = await history.search({ ...query, before });
    expect(page.begins_after).toBe(390);
    found.push(...page.changes.map(({ revision }) => revision));
    expect(page.next === null || page.changes.every(({ first_at }) => page.searched_back_to <= first_at)).toBe(true);
    before = page.next;
  }
  return found;
}

const downTo = (last: number, from: number, step: number) =>
  Array.from({ length: (from - last) / step + 1 }, (_, i) => from - i * step);

test.each([7, 100, 1_000])('pages of %d continue with the changes on disk', async (limit) => {
  expect(await revisions({ limit })).toEqual(downTo(51, 400, 1));
  expect(await revisions({ limit, services: ['web'] })).toEqual(downTo(52, 400, 2));
});

test('changes that match only on disk are on the first page', async () => {
  const { page } = await history.search({ name: 'web', types: ['registered'], before: 60 });
  expect(page.changes.map(({ revision }) => revision)).toEqual([58, 56, 54, 52]);
  expect(page).toMatchObject({ next: null, total: 5 });
});

test('a page that ends at a damaged page does not claim the time before it', async () => {
  await database.put('0000000000000151', Buffer.from('damaged'));
  const { page: readable } = await history.search({ before: 391, limit: 1_000 });
  expect(readable.changes.at(-1)).toMatchObject({ revision: 251, at: readable.searched_back_to });
  const { page } = await history.search({ before: 251 });
  expect(page).toMatchObject({ changes: [], next: 151, searched_back_to: page.begins_at });
});

test.each<[string, () => Promise<unknown>]>([
  ['is damaged', () => database.put('0000000000000151', Buffer.from('damaged'))],
  ['is missing', () => database.del('0000000000000151')],
  ['is missing with its row', () => Promise.all(['', '!'].map((sign) => database.del(`${sign}0000000000000151`)))],
])('a search finds the changes before a page that %s, and the log names the gap once', async (_, harm) => {
  const warned = vi.spyOn(logger, 'warn').mockClear();
  await harm();
  expect(await revisions({ limit: 1_000 })).toEqual([...downTo(251, 400, 1), ...downTo(51, 150, 1)]);
  expect(await revisions({ limit: 7, services: ['web'] })).toEqual([...downTo(252, 400, 2), ...downTo(52, 150, 2)]);
  expect(warned.mock.calls.filter(([, text]) => text?.includes('has a gap'))).toMatchObject([
    [{ fromRevision: 151 }, expect.any(String)],
  ]);
  expect(archive.missingRevision).toBe(250);
});

const timeOf = (revision: number) => new Date(machine.wallMs - 10 * (400 - revision)).toISOString();

test.each([7, 1_000])('pages of %d have the changes between two times, in memory and on disk', async (limit) => {
  expect(await revisions({ limit, since: timeOf(120), until: timeOf(395) })).toEqual(downTo(120, 394, 1));
  expect(await revisions({ limit, since: timeOf(151), until: timeOf(251), services: ['web'] })).toEqual(
    downTo(152, 250, 2),
  );
  expect(await revisions({ limit, since: timeOf(398) })).toEqual([400, 399, 398]);
  expect(await revisions({ limit, until: timeOf(51) })).toEqual([]);
});

test.each<[string, () => HistoryQuery, number[]]>([
  ['an instance', () => ({ instance_id: 'i-170' }), [170]],
  ['a service without changes', () => ({ services: ['other'] }), []],
  ['a time', () => ({ since: timeOf(160), until: timeOf(162) }), [161, 160]],
])('a search for %s reads only the pages that can match', async (_what, query, found) => {
  const reads = [vi.spyOn(archive, 'pageOf'), vi.spyOn(archive, 'around')];
  const { page } = await history.search({ ...query(), before: 351 });
  expect([page.changes.map(({ revision }) => revision), page.next]).toEqual([found, null]);
  // One more read may find the beginning of the archive.
  expect(reads.map(({ mock }) => mock.calls.length)).toEqual([
    Math.min(1, found.length),
    expect.toSatisfy((count) => count <= 1),
  ]);
});

test('a repeated search reads only the pages that are new, or that have a match', async () => {
  const [without, withOne] = [{ types: ['deregistered'] }, { since: timeOf(60), until: timeOf(61) }] as const;
  const first = await history.search(without);
  expect(first.page).toMatchObject({ changes: [], next: null });
  const reads = vi.spyOn(archive, 'around');
  await storeSingly(1);
  expect((await history.search(without)).page.searched_back_to).toBe(first.page.searched_back_to);
  // The second read finds the beginning of the archive.
  expect(reads.mock.calls.map(([revision]) => revision)).toEqual([391, 50]);
  for (const _search of [1, 2]) expect((await history.search(withOne)).page.changes).toMatchObject([{ revision: 60 }]);
});

test('a repeated search finds a match that has moved from the memory to the disk since', async () => {
  const query = { types: ['deregistered'] } as const;
  expect((await history.search(query)).page.changes).toEqual([]);
  for (const event of machine.apply({ type: 'deregister', name: 'web', id: 'i-2', leaseId: null }).events)
    history.append(event);
  await storeSingly(20);
  for (const _search of [1, 2]) expect((await history.search(query)).page.changes).toMatchObject([{ revision: 401 }]);
});

test.each(['missing', 'damaged'])('a search finds everything if a row of the index is %s', async (how) => {
  const key = '!0000000000000151';
  expect(await database.get(key)).toBeDefined();
  await (how === 'missing' ? database.del(key) : database.put(key, Buffer.from('damaged')));
  expect(await revisions({ services: ['web'] })).toEqual(downTo(52, 400, 2));
});

/** Each change is stored alone, as in a quiet registry. */
async function storeSingly(count: number): Promise<void> {
  await archive.store();
  for (let i = 0; i < count; i++) {
    const changed = registration('web', `single-${archive.lastRevision}`);
    const { events } = machine.apply({ type: 'register', registration: changed, validateDependencies: false });
    for (const event of events) history.append(event);
    await archive.store();
  }
}

test('short pages are joined, so that a search in a quiet registry reads as few as in a busy one', async () => {
  await storeSingly(52);
  const rows = await archive.index(453, 100);
  expect(rows.map(({ firstRevision }) => firstRevision)).toEqual([452, 451, 351, 251, 151, 51]);
  expect(await database.keys({ gte: '!' }).all()).toHaveLength(2 * rows.length);
});

test.each([440, 441])('a search before %d finds each change once while short pages are joined', async (before) => {
  await storeSingly(49);
  const rows = await archive.index(440, 100);
  await storeSingly(1);
  vi.spyOn(archive, 'index').mockResolvedValue(rows);
  const { page } = await history.search({ before, services: ['web'], limit: 1_000 });
  const expected = [...downTo(401, before - 1, 1), ...downTo(52, 400, 2)];
  expect(page.changes.map(({ revision }) => revision)).toEqual(expected);
});

test('changes on disk are combined, too', async () => {
  const { page } = await history.search({ grouped: true, before: 391 });
  expect(page.changes.map(({ count, record }) => [record.name, count])).toEqual([
    ['web', 170],
    ['billing', 170],
  ]);
  expect(page.next).toBeNull();
});

test('memory is reserved before changes are read from disk, so that many readers at once take turns', async () => {
  const reserved: number[] = [];
  const never = new Promise<void>(() => {});
  const reserve = (bytes: number) => {
    reserved.push(bytes);
    return never;
  };
  void history.search({ before: 200 }, { reserve });
  await expect.poll(() => reserved).toEqual([expect.any(Number)]);
  await history.search({ before: 395, limit: 2 }, { reserve });
  expect(reserved).toHaveLength(1);
});

test('a member that starts with a snapshot has the latest changes before it in memory', async () => {
  history = new History(machine.state.position, new Scheduler(systemClock), {}, archive);
  expect([...history.recent.ofService('web')]).toEqual([]);
  await history.recall(0);
  expect([...history.recent.ofService('web')].map(({ revision }) => revision)).toEqual(downTo(52, 400, 2));
  expect([history.recent.startRevision, history.recent.lastRevision]).toEqual([50, 400]);
});

function appendRegistration(id: string): void {
  const command = { type: 'register', registration: registration('web', id), validateDependencies: false } as const;
  for (const event of machine.apply(command).events) history.append(event);
}

test('changes that are recalled late reach repeated searches, and a paused reader still gets new changes', async () => {
  history = new History(machine.state.position, new Scheduler(systemClock), {}, archive);
  appendRegistration('early');
  const held = history.recent;
  expect((await history.search({})).page.total).toBe(1);
  await history.recall(0, { mayHaveReaders: true });
  expect((await history.search({})).page.total).toBe(351);
  appendRegistration('late');
  expect([history.recent.startRevision, history.recent.lastRevision, held.lastRevision]).toEqual([50, 402, 402]);
});

test('nothing is recalled after new changes have filled the memory', async () => {
  history = new History(machine.state.position, new Scheduler(systemClock), { historyEvents: 2 }, archive);
  for (const id of ['a', 'b', 'c']) appendRegistration(id);
  const read = vi.spyOn(archive, 'around');
  await history.recall(0);
  expect(read).not.toHaveBeenCalled();
});

test('a member that starts reads no more changes from disk than its memory keeps', async () => {
  const list = Array(3_000).fill({});
  for (let i = 0; i < 50; i++) {
    const large = registration('web', 'large', { list, i });
    const { events } = machine.apply({ type: 'register', registration: large, validateDependencies: false });
    for (const event of events) archive.add(event);
  }
  await archive.store();
  const read = vi.spyOn(archive, 'around');
  history = new History(machine.state.position, new Scheduler(systemClock), { historyBytes: 2 * 1024 ** 2 }, archive);
  await history.recall(0);
  const kept = history.recent.lastRevision - history.recent.startRevision;
  expect(kept).toBeGreaterThan(1);
  // Each of these events has a page of its own.
  expect(read.mock.calls.length).toBeLessThanOrEqual(kept + 1);
});

test.each([0, 1])('the disk is not searched for a client that went away after %d reads', async (reads) => {
  const around = vi.spyOn(archive, 'around');
  const check = () => {
    if (around.mock.calls.length >= reads) throw new Error('gone');
  };
  await expect(history.search({ before: 391, limit: 1_000 }, { check })).rejects.toThrow('gone');
  expect(around).toHaveBeenCalledTimes(reads);
});
