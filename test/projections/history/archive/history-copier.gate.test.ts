import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Level } from 'level';
import { pino } from 'pino';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { PeerMessage } from '../../../../src/consensus/transport/transport.ts';
import { type ArchiveLimits, minFreeBytes } from '../../../../src/projections/history/archive/archive-limits.ts';
import { sized } from '../../../../src/projections/history/archive/archive-pages.ts';
import { EventArchive } from '../../../../src/projections/history/archive/event-archive.ts';
import { askNextMemberMs, HistoryCopier } from '../../../../src/projections/history/archive/history-copier.ts';
import { encodePage } from '../../../../src/projections/history/event-page.ts';
import type { RegistryEvent } from '../../../../src/shared/replicated/machine.ts';
import { patienceMs, waitFor } from '../../../harness/wait-for.ts';
import { listed } from '../../../state/registry/instances.ts';

const minutes = 60_000;

/** One per minute. */
const events = (from: number, to: number): RegistryEvent[] =>
  Array.from({ length: to - from + 1 }, (_, i) => from + i).map((revision) => ({
    type: 'registered',
    revision,
    atMs: revision * minutes,
    instance: listed('billing', `i-${revision}`, revision),
    previous: null,
  }));

/** A member that has the events after `start`, up to 1,000. */
async function member(start: number, limits: Partial<ArchiveLimits> = {}) {
  const directory = mkdtempSync(join(tmpdir(), 'manifest-copier-'));
  const database = new Level<string, Buffer>(directory, { valueEncoding: 'buffer' });
  await database.open();
  const open = async () => {
    const opened = new EventArchive(() => database, pino({ level: 'silent' }), limits);
    await opened.open();
    return opened;
  };
  const archive = await open();
  onTestFinished(async () => {
    await archive.close();
    await database.close();
    rmSync(directory, { recursive: true });
  });
  archive.continueFrom({ revision: start, wallMs: start * minutes });
  for (const event of events(start + 1, 1_000)) archive.add(event);
  await archive.store();
  const host = { send: vi.fn<(to: string, message: PeerMessage) => void>(), dropped: vi.fn() };
  return { archive, database, open, host, copier: new HistoryCopier(archive, host) };
}

type TestMember = Awaited<ReturnType<typeof member>>;

/** Ticks until the condition holds. Time passes only for requests that get no response. */
async function copy(own: TestMember, peers: Record<string, TestMember>, isDone: () => boolean): Promise<void> {
  let nowMs = 0;
  own.host.send.mockImplementation((to, message) => {
    if (message.type !== 'history-request') return;
    peers[to]?.copier.receive('own', message);
    if (message.revision <= (peers[to]?.archive.startRevision ?? 0)) nowMs += askNextMemberMs;
  });
  for (const [id, { host }] of Object.entries(peers)) {
    host.send.mockImplementation((_to, message) => message.type === 'history-page' && own.copier.receive(id, message));
  }
  const tick = () => {
    own.copier.tick(nowMs, () => Object.keys(peers));
    return isDone() || undefined;
  };
  await waitFor(tick, { what: 'the copy', everyMs: 1 });
}

test('earlier events are copied from the members that have them, with their index, and survive a restart', async () => {
  const own = await member(950);
  await copy(own, { b: await member(720), c: await member(30) }, () => own.archive.startRevision === 30);
  const restarted = await own.open();
  const found: RegistryEvent[] = [];
  for (const row of await restarted.index(1_001, 100)) found.unshift(...((await restarted.pageOf(row, [])) ?? []));
  expect(found).toEqual(events(31, 1_000));
  expect([restarted.startRevision, own.archive.startMs]).toEqual([30, 31 * minutes]);
});

test.each(['damaged', 'missing'])('pages that a search finds %s are copied again', async (how) => {
  const own = await member(0);
  for (const key of ['0000000000000301', '0000000000000401']) {
    await (how === 'missing' ? own.database.del(key) : own.database.put(key, Buffer.from('damaged')));
  }
  expect(await own.archive.around(500)).toBeNull();
  const other = await member(30);
  await copy(own, { b: other }, () => own.archive.missingRevision === null);
  const restarted = await own.open();
  const found: RegistryEvent[] = [];
  for (const row of await restarted.index(1_001, 100)) found.unshift(...((await restarted.pageOf(row, [])) ?? []));
  expect(found).toEqual(events(1, 1_000));
});

test.each(['damaged', 'missing'])('a page that a watch finds %s is copied up to its end', async (how) => {
  const own = await member(0);
  const key = '0000000000000301';
  await (how === 'missing' ? own.database.del(key) : own.database.put(key, Buffer.from('damaged')));
  expect(await own.archive.around(301)).toBeNull();
  await copy(own, { b: await member(0) }, () => own.archive.missingRevision === null);
  expect(await own.archive.around(302)).toEqual(events(301, 400));
});

test('events that are too old are not copied, so members do not return them to each other', async () => {
  const own = await member(900, { maxAgeMs: 250 * minutes });
  await copy(own, { b: await member(0) }, () => own.archive.missingRevision === null);
  expect(own.archive.startRevision).toBe(700);
});

test('no events are copied into an archive that is almost as large as it may be', async () => {
  const own = await member(900);
  const size = vi.spyOn(Level.prototype as unknown as { approximateSize(): Promise<number> }, 'approximateSize');
  onTestFinished(() => size.mockRestore());
  size.mockResolvedValue(0.9 * 1024 ** 3);
  await own.archive.prepend(events(801, 900));
  expect([own.archive.startRevision, own.archive.missingRevision]).toEqual([900, null]);
});

test('deleted events take no space, so a member with a full history copies it after a snapshot', async () => {
  const own = await member(0, { maxBytes: 1_000_000 });
  await own.database.put('0000000000000002', randomBytes(850_000));
  // Only tables count.
  await sized(own.database).compactRange('0', '9');
  own.archive.continueFrom({ revision: 2_000, wallMs: 2_000 * minutes });
  await own.archive.store();
  await own.archive.prepend(events(1_901, 2_000));
  expect([own.archive.startRevision, own.archive.missingRevision]).toEqual([1_900, 1_900]);
});

test('no events are copied to a full disk', async () => {
  const { archive } = await member(900, { freeBytes: async () => minFreeBytes });
  await archive.prepend(events(801, 900));
  expect([archive.startRevision, archive.missingRevision]).toEqual([900, 900]);
});

test('a late page is not stored, because events after it would be missing (lost watch event)', async () => {
  const { archive } = await member(900);
  const storing = archive.prepend(events(801, 900));
  archive.continueFrom({ revision: 2_000, wallMs: 2_000 * minutes });
  await storing;
  expect([archive.startRevision, await archive.around(850)]).toEqual([2_000, null]);
});

test('nothing is copied after the log has continued with other events', async () => {
  const { archive } = await member(900);
  for (const event of events(1_000, 1_000)) archive.add(Object.assign(event, { atMs: 1 }));
  expect([archive.startRevision, archive.missingRevision]).toEqual([1_000, null]);
});

test.each([
  ['no events', ''],
  ['other text', 'a\nb\n'],
  ['a gap', encodePage([...events(890, 895), ...events(897, 900)])],
  ['too many events', encodePage(events(700, 900))],
])('a page with %s is ignored', async (_what, text) => {
  const { archive, copier, host } = await member(900);
  copier.receive('b', { type: 'history-page', data: Buffer.from(text) });
  await vi.waitFor(() => expect(host.dropped).toHaveBeenCalledOnce(), patienceMs);
  expect([archive.startRevision, archive.failure]).toEqual([900, null]);
});

test('a member that floods another one with requests gets one page at a time', async () => {
  const { archive, copier, host } = await member(0);
  const reads = vi.spyOn(archive, 'pageUpTo');
  for (let revision = 1; revision <= 1_000; revision++) copier.receive('b', { type: 'history-request', revision });
  await vi.waitFor(() => expect(host.send).toHaveBeenCalledOnce(), patienceMs);
  expect(reads).toHaveBeenCalledOnce();
});

test('if nobody has earlier events, the members are asked in turn, and finally once per minute', async () => {
  const { copier, host } = await member(900);
  const tickUntil = (fromMs: number, untilMs: number) => {
    host.send.mockClear();
    for (let nowMs = fromMs; nowMs < untilMs; nowMs += 50) copier.tick(nowMs, () => ['b', 'c']);
    return host.send.mock.calls.map(([to]) => to);
  };
  expect(tickUntil(0, 10_000)).toEqual(['b', 'c', 'b']);
  tickUntil(10_000, 30 * minutes);
  expect(tickUntil(30 * minutes, 40 * minutes)).toHaveLength(10);
});

test('the short pages of a quiet registry are copied together', async () => {
  const { archive } = await member(1_000);
  for (const event of events(1_001, 1_030)) {
    archive.add(event);
    await archive.store();
  }
  expect(await archive.pageUpTo(1_025, 'member b')).toEqual(events(1_001, 1_025));
});
