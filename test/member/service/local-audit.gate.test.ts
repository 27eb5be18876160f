import { expect, onTestFinished, test } from 'vitest';
import type { MemberSettings } from '../../../src/member/context/settings.ts';
import { queueLimits, various } from '../../../src/member/service/audit-queue.ts';
import { gatherMs } from '../../../src/member/service/local-audit.ts';
import type { AuditQuery } from '../../../src/shared/model/access/audit-service.ts';
import type { AuditNote } from '../../../src/shared/replicated/access/audit.ts';
import { HandClock } from '../hand-clock.ts';
import { ids, MemoryCluster } from '../memory-cluster.ts';

const change: AuditNote = { operation: 'drain', target: 'a', identity: 'ops', address: '10.0.0.1', result: 'done' };
const refusal: AuditNote = { ...change, result: 'refused', error: 'forbidden' };

async function started(settingsOfC: Partial<MemberSettings> = {}) {
  const clock = new HandClock();
  const cluster = new MemoryCluster({}, clock);
  cluster.settingsOf.set('c', settingsOfC);
  await clock.during(cluster.start(), 'the start');
  onTestFinished(() => clock.during(cluster.stop(), 'the stop'));
  await clock.until(() => cluster.leading !== undefined, 'a leader');
  const leader = cluster.leading ?? '';
  const follower = ids.find((id) => id !== leader && id !== 'c') ?? '';
  const read = (id = leader, query: AuditQuery = {}) => clock.during(cluster.member(id).audit.read(query), 'a read');
  const record = (id: string, note: AuditNote, isRead = false) =>
    clock.during(cluster.member(id).audit.record(note, isRead), 'an entry');
  await clock.during(cluster.member(follower).registry.catchUp(), 'the follower');
  return { clock, cluster, leader, follower, read, record };
}

test('every member reads the entries of all members, in pages, with the latest first', async () => {
  const { clock, read, record } = await started();
  await record('a', { ...change, target: `\u001b[2J\u202e${'x'.repeat(999)}` });
  await clock.pass(5);
  for (const id of ['b', 'c']) await record(id, change);
  const first = await read('a', { limit: 2 });
  expect(first).toEqual({
    entries: [
      { ...change, number: 3, member: 'c', count: 1, at: expect.any(String) },
      { ...change, number: 2, member: 'b', count: 1, at: expect.any(String) },
    ],
    next: 2,
  });
  expect(await read('b', { before: first.next, limit: 1 })).toEqual({
    entries: [expect.objectContaining({ target: `\ufffd[2J\ufffd${'x'.repeat(195)}` })],
  });
  expect((await read('c', { since: first.entries[1]?.at })).entries).toEqual(first.entries);
});

test('a flood of reads and refusals takes few entries of the log, and none is left uncounted', async () => {
  const { clock, cluster, leader, read, record } = await started();
  const { lastIndex } = cluster.member(leader).status();
  for (let round = 0; round < 50; round++) {
    for (let each = 0; each < 20; each++) {
      void cluster.member(leader).audit.record({ ...change, operation: 'backup' }, true);
      void cluster.member(leader).audit.record({ ...refusal, address: `10.0.${round}.${each}` }, false);
    }
    await clock.pass(5);
  }
  await record(leader, change);
  await record(leader, { ...change, operation: 'backup' }, true);
  await clock.pass(gatherMs + 100, 25);
  expect(cluster.member(leader).status().lastIndex - lastIndex).toBeLessThan(10);
  const { entries } = await read(leader, { limit: 1_000 });
  const refused = entries.filter(({ result }) => result === 'refused');
  expect(refused.length).toBeLessThan(3 * queueLimits.refusal);
  expect(refused.reduce((sum, { count }) => sum + count, 0)).toBe(1_000);
  expect(refused.map(({ address }) => address)).toContain(various);
  expect(entries.filter(({ result }) => result === 'done')).toMatchObject([change, { count: 1_001 }]);
});

test('a member that is cut off does not hold up the operation, and writes the entry once when it returns', async () => {
  const { clock, cluster, leader, follower, read, record } = await started();
  // The leader gets the entry, but the member does not learn that.
  cluster.network.deliveryRule = (_from, to) => (to === follower ? [] : [0]);
  await record(follower, change);
  await record(follower, { ...change, target: 'b' });
  cluster.network.deliveryRule = () => [0];
  await clock.pass(2_000, 25);
  expect((await read(leader)).entries.map(({ target }) => target)).toEqual(['b', 'a']);
});

test('a leader that stops writes what it has counted', async () => {
  const { clock, cluster, leader, follower, read, record } = await started();
  for (const _ of [1, 2, 3]) await record(leader, refusal);
  await clock.during(cluster.stop(leader), 'the stop');
  expect((await read(follower)).entries).toMatchObject([{ ...refusal, count: 3 }]);
});

test('a program that deletes many folders takes few entries of the log, and hides no other caller', async () => {
  const { clock, cluster, leader, read } = await started();
  const { audit } = cluster.member(leader);
  const { lastIndex } = cluster.member(leader).status();
  const deletion = { ...change, operation: 'delete-keys' };
  for (let at = 0; at < 1_000; at++) {
    void audit.record({ ...deletion, identity: 'vault', target: `vault/${at}/` }, false);
    if (at % 20 === 0) await clock.pass(5);
  }
  void audit.record({ ...deletion, target: 'config/' }, false);
  await clock.pass(gatherMs + 100, 25);
  expect(cluster.member(leader).status().lastIndex - lastIndex).toBeLessThan(5);
  const [latest, ...ofVault] = (await read()).entries;
  expect(latest).toMatchObject({ identity: 'ops', target: 'config/' });
  expect(ofVault[0]).toMatchObject({ identity: 'vault', target: various });
  expect(ofVault.reduce((sum, { count }) => sum + count, 0)).toBe(1_000);
});
