import { buffer } from 'node:stream/consumers';
import { afterEach, expect, test } from 'vitest';
import { restoreInto } from '../../../src/member/backup/backup-files.ts';
import type { ListingView } from '../../../src/shared/model/consul/compat-service.ts';
import { HandClock } from '../hand-clock.ts';
import { ids, MemoryCluster, type MemoryDisk } from '../memory-cluster.ts';

const clock = new HandClock();
const run = <T>(work: Promise<T>): Promise<T> => clock.during(work, 'a step of the test');
const colour = { key: 'colour', flags: '0' };
const view: ListingView<number> = {
  key: 'count',
  *make(instances) {
    yield;
    return instances.length;
  },
  bytesOf: () => 8,
};

let cluster: MemoryCluster;
afterEach(() => run(cluster.stop()));

async function found(featureLevel?: number): Promise<void> {
  cluster = new MemoryCluster({}, clock);
  for (const id of ids) cluster.settingsOf.set(id, { featureLevel });
  await run(cluster.start());
}

/** Returns the index of the key and that of the service. With `seen`, both reads are blocking queries. */
function indexes(seen: readonly number[] = [], id = 'a'): Promise<number[]> {
  const { keys, registry } = cluster.member(id);
  const [ofKey = {}, ofService = {}] = seen.map((after) => ({ longPoll: { after, waitMs: 600_000 } }));
  const reads = [
    keys.read({ key: colour.key, isPrefix: false }, ofKey),
    registry.compat.listing({ of: 'service', name: 'web' }, view, ofService),
  ];
  return run(Promise.all(reads.map(async (read) => (await read).index)));
}

async function change(text: string): Promise<number[]> {
  const { keys, registry } = cluster.member('a');
  await run(keys.transact([{ verb: 'set', ...colour, value: Buffer.from(text) }]));
  await run(registry.register({ name: 'web', id: text, version: '1.0.0', interfaces: { CLI: 'web' } }));
  return indexes();
}

const backUp = (): Promise<Buffer> => run(cluster.member('a').backUp().then(buffer));

async function restore(backup: Buffer): Promise<void> {
  await run(cluster.stop());
  clock.pause(5_000);
  cluster = new MemoryCluster({}, clock);
  const file = { path: 'backup', read: async (at: number, size: number) => backup.subarray(at, at + size) };
  await run(restoreInto(cluster.disks.get('b') as MemoryDisk, file, clock.wallMs()));
  await run(cluster.start());
}

async function expectToBeOutdated(seen: readonly number[]): Promise<number[]> {
  const beganMs = clock.monotonicMs();
  const current = await indexes(seen);
  expect(clock.monotonicMs() - beganMs).toBeLessThan(10_000);
  const cas = { verb: 'cas', ...colour, value: Buffer.from('late'), index: seen[0] ?? 0 } as const;
  expect(await run(cluster.member('a').keys.transact([cas]))).toMatchObject({ isApplied: false });
  return current;
}

test('indexes fit into 32 bits, and each restore of one backup passes all that clients have seen', async () => {
  await found();
  await change('blue');
  const backup = await backUp();
  for (const text of ['red', 'green', 'grey']) {
    const seen = await change(text);
    await restore(backup);
    const current = await expectToBeOutdated(seen);
    expect(Math.min(...current)).toBeGreaterThan(Math.max(...seen));
    expect(Math.max(...current)).toBeLessThan(2 ** 31);
    expect(await indexes([], 'c')).toEqual(current);
  }
});

test('a new cluster responds at once to the indexes of its predecessor, and to higher ones', async () => {
  await found();
  const seen = await change('blue');
  await run(cluster.stop());
  await found();
  await change('red');
  await expectToBeOutdated(seen);
  await expectToBeOutdated([2 ** 40, 2 ** 40]);
});

test('the indexes of an existing cluster fall neither in an upgrade nor in a restore', async () => {
  const foundedAtMs = clock.wallMs();
  await found(10);
  let seen = await change('blue');
  expect(Math.min(...seen)).toBeGreaterThan(foundedAtMs);
  const older = await backUp();
  await run(cluster.stop());
  cluster.settingsOf.clear();
  await run(cluster.start());
  await clock.until(() => cluster.member('a').featureLevel > 10, 'the next feature level');
  for (const [at, index] of (await indexes()).entries()) expect(index).toBeGreaterThanOrEqual(seen[at] as number);
  for (const backup of [await backUp(), older]) {
    seen = await change('red');
    await restore(backup);
    expect(Math.min(...(await expectToBeOutdated(seen)))).toBeGreaterThan(Math.max(...seen));
  }
});
