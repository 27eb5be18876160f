import { afterEach, beforeEach, expect, test } from 'vitest';
import { waitFor } from '../../harness/wait-for.ts';
import { ids, MemoryCluster, MemoryDisk } from '../memory-cluster.ts';

const record = (id: string) => ({ name: 'svc', id, version: '1.0.0', interfaces: { CLI: 'svc' } });

let cluster: MemoryCluster;
beforeEach(() => {
  cluster = new MemoryCluster();
});
afterEach(() => cluster.stop());

test('a member with an older copy of its data directory stops, and does not start again without its peers either', async () => {
  await cluster.start();
  const leader = await cluster.leader();
  const replaced = ids.find((id) => id !== leader) ?? '';
  await cluster.member(replaced).registry.register(record('one'));
  const disk = cluster.disks.get(replaced);
  const copy = disk?.copy() ?? new Map();
  await cluster.member(replaced).registry.register(record('two'));
  await cluster.stop(replaced);
  disk?.replaceBy(copy);

  await cluster.start(replaced);
  const failure = await cluster.member(replaced).failed;
  expect(failure.message).toMatch(/is damaged or out of date: this member told .* that it stored log entry/);
  // It can be what a member left behind that moved. Removing that member would stop it.
  expect(failure.message).toContain('If this member now runs on another machine, delete this directory');
  await cluster.member(leader).registry.register(record('three'));
  await cluster.stop();
  await expect(cluster.start(replaced)).rejects.toThrow(failure.message);
});

test('a member with a new data directory shows which members take part in the cluster', async () => {
  await cluster.start();
  const leader = await cluster.leader();
  const replaced = ids.find((id) => id !== leader) ?? '';
  await cluster.stop(replaced);
  cluster.disks.set(replaced, new MemoryDisk());
  await cluster.start(replaced);
  const expected = ids.map((id) => (id === replaced ? 'waiting' : id === leader ? 'leader' : 'follower'));
  await waitFor(
    async () => {
      const { members } = await cluster.member(replaced).cluster.status();
      return members.every(({ role }, position) => role === expected[position]) || undefined;
    },
    { what: 'the roles of all members' },
  );
});
