import { afterEach, expect, test } from 'vitest';
import { latestLevel, levelFor } from '../../../src/shared/replicated/feature-levels.ts';
import { HandClock } from '../hand-clock.ts';
import { ids, MemoryCluster, MemoryDisk } from '../memory-cluster.ts';

const older = latestLevel;
const newer = latestLevel + 1;

const clock = new HandClock();
let cluster = new MemoryCluster({}, clock);
const done = <T>(work: Promise<T>) => clock.during(work, 'the step');

afterEach(async () => {
  await done(cluster.stop());
  cluster = new MemoryCluster({}, clock);
});

/** Starts members of a release that supports this level. */
async function start(featureLevel: number, ...which: readonly string[]): Promise<void> {
  for (const id of which) cluster.settingsOf.set(id, { ...cluster.settingsOf.get(id), featureLevel });
  await done(cluster.start(...which));
}

async function write(count: number): Promise<void> {
  await clock.until(() => cluster.leading !== undefined, 'a leader');
  const { registry } = cluster.member(cluster.leading ?? '');
  for (let i = 0; i < count; i++) {
    await done(registry.register({ name: 'svc', id: `i${i}`, version: '1.0.0', interfaces: { CLI: 'x' } }));
  }
}

const levels = () => [...cluster.members.values()].map(({ featureLevel }) => featureLevel);
const haveLevel = (level: number) => clock.until(() => levels().every((each) => each === level), `level ${level}`);

test('a new cluster has the level of its founders from the first entry on', async () => {
  await start(newer, ...ids);
  await clock.until(() => cluster.leading !== undefined, 'a leader');
  expect(cluster.member(cluster.leading ?? '').featureLevel).toBe(newer);
});

test('the level rises when the last member was upgraded, and not while it is stopped', async () => {
  await start(newer, 'a', 'b');
  await start(older, 'c');
  await write(1);
  await clock.pass(5_000);
  expect(levels()).toEqual([older, older, older]);
  await done(cluster.stop('c'));
  await clock.pass(5_000);
  expect(levels()).toEqual([older, older]);
  await start(newer, 'c');
  await haveLevel(newer);
});

test('a member whose release is too old for the log stops, explains what to do, and continues after the upgrade', async () => {
  await start(newer, ...ids);
  await write(1);
  await done(cluster.stop('c'));
  await start(older, 'c');
  const failure = await done(cluster.member('c').failed);
  expect(failure.message).toBe(
    `The cluster has feature level ${newer}, and this release supports levels up to ${older}. Install the release that the ` +
      'other members run, and start this member again. It keeps its data.',
  );
  await write(3);
  await done(cluster.stop('c'));
  await start(newer, 'c');
  await haveLevel(newer);
  const { value } = await done(Promise.resolve(cluster.member('c').registry.getInstances('svc', {})));
  expect(value).toHaveLength(3);
});

test('an older member that joins does not take a snapshot that it cannot read', async () => {
  cluster = new MemoryCluster({ snapshotEveryEntries: 20, keepEntries: 1 }, clock);
  for (const id of ['a', 'b']) cluster.settingsOf.set(id, { featureLevel: newer });
  await done(cluster.startWith(['a', 'b'], 'a', 'b'));
  await write(50);
  cluster.disks.set('c', new MemoryDisk());
  cluster.settingsOf.set('c', { featureLevel: older, joins: true });
  await done(cluster.startWith(ids, 'c'));
  expect((await done(cluster.member('c').failed)).message).toContain('Install the release that the other members run');
  expect([...(cluster.disks.get('c')?.copy().keys() ?? [])].filter((path) => /^snapshots\/\d/.test(path))).toEqual([]);
  await done(cluster.stop('c'));
  cluster.settingsOf.set('c', { featureLevel: newer, joins: true });
  await done(cluster.startWith(ids, 'c'));
  await haveLevel(newer);
});

test('an older member that joins a cluster of one gets no vote until it is upgraded, because the cluster would stop', async () => {
  // Within the election timeout, the leader does not notice that the member stopped.
  cluster = new MemoryCluster({ electionTimeoutMs: 2_000 }, clock);
  cluster.settingsOf.set('a', { featureLevel: newer });
  await done(cluster.startWith(['a'], 'a'));
  await write(1);
  cluster.settingsOf.set('b', { featureLevel: older, joins: true });
  await done(cluster.startWith(['a', 'b'], 'b'));
  await done(cluster.member('b').failed);
  await clock.pass(5_000);
  await write(1);
  await done(cluster.stop('b'));
  cluster.settingsOf.set('b', { featureLevel: newer, joins: true });
  await done(cluster.startWith(['a', 'b'], 'b'));
  await clock.until(() => cluster.member('a').status().membership.voters.length === 2, 'the vote of b');
});

test('a member refuses a command above the level of its cluster, and names the members that lack that level', async () => {
  await start(levelFor.expectations - 1, ...ids);
  await write(1);
  await expect(done(cluster.member('a').registry.expect({ name: 'svc', count: 2 }))).rejects.toMatchObject({
    code: 'service_unavailable',
    message: 'This feature works when all members run a release that has it. Upgrade and start a, b and c.',
  });
});
