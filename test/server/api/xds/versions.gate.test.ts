import { status } from '@grpc/grpc-js';
import { expect, onTestFinished, test } from 'vitest';
import type { Member } from '../../../../src/member/member.ts';
import { ids, MemoryCluster } from '../../../member/memory-cluster.ts';
import { useVirtualTime } from '../../../virtual-time.ts';
import { startMember } from '../dns/dns-member.ts';
import { grpcInstance, serveXds } from './xds-client.ts';

useVirtualTime();

async function serve(member: Member) {
  const xds = await serveXds(member);
  onTestFinished(() => xds.close());
  return xds;
}

async function newRegistry() {
  const running = await startMember();
  onTestFinished(() => running.stop());
  const add = (name: string, port: number) => running.member.registry.register(grpcInstance(name, port));
  return { ...running, add, xds: await serve(running.member) };
}

test.each([
  ['an earlier cluster', '1000'],
  ['a cluster with later revisions', '9000000000000000'],
])('a client from %s keeps its endpoints until each service has registered again', async (_, version_info) => {
  const { xds, add, clock } = await newRegistry();
  await clock.advance(12_000);
  await add('first', 1);
  const stream = xds.open().ask('assignment', ['first', 'second'], { version_info });
  const { version, resources } = await stream.next();
  expect(Object.keys(resources)).toEqual(['first']);
  // The client has no endpoints for a name that it adds later, so its calls must fail at once.
  expect(await stream.ask('assignment', ['first', 'second', 'new']).nextPorts()).toEqual({ new: [] });

  const reconnected = xds.open().ask('assignment', ['first', 'second'], { version_info: version });
  expect(await reconnected.nextPorts()).toEqual({ first: [[1]] });
  const { revision } = await add('second', 2);
  expect(await reconnected.next()).toMatchObject({ version: String(revision), resources: { second: [{}] } });
});

test('the first instance that returns does not get all calls', async () => {
  const { xds, add, clock } = await newRegistry();
  await add('billing', 1);
  const stream = xds.open().ask('assignment', ['billing'], { version_info: '1000' }).ask('cluster', ['billing']);
  expect((await stream.next()).type).toBe('cluster');
  await add('billing', 2);
  await clock.advance(12_000);
  expect(await stream.nextPorts()).toEqual({ billing: [[1, 2]] });
});

test('a service that has not returned after five minutes is emptied', async () => {
  const { xds, add, clock } = await newRegistry();
  const stream = xds.open().ask('assignment', ['gone', 'late'], { version_info: '1000' }).ask('cluster', ['gone']);
  expect((await stream.next()).type).toBe('cluster');
  await clock.advance(4.5 * 60_000);
  await add('late', 1);
  expect(await stream.nextPorts()).toEqual({ late: [[1]] });
  await clock.advance(30_000);
  expect(await stream.nextPorts()).toEqual({ gone: [] });
  expect(await xds.open().ask('assignment', ['gone'], { version_info: '1000' }).nextPorts()).toEqual({ gone: [] });
});

test('a client of this cluster learns at once that a service has no instance left', async () => {
  const { xds, add, member } = await newRegistry();
  const version_info = String((await add('billing', 1)).revision);
  await member.registry.deregister({ name: 'billing', id: 'at-1' });
  expect(await xds.open().ask('assignment', ['billing'], { version_info }).nextPorts()).toEqual({ billing: [] });
});

async function threeMembers() {
  const cluster = new MemoryCluster();
  onTestFinished(() => cluster.stop());
  await cluster.start();
  const leader = cluster.member(await cluster.leader());
  const id = ids.find((each) => cluster.member(each) !== leader) as string;
  await leader.registry.register(grpcInstance('billing', 1));
  await cluster.member(id).registry.getInstances('billing', {});
  return { cluster, leader, id };
}

test('a member without a leader serves its own state, but not to a client that has a newer state', async () => {
  const { cluster, leader, id } = await threeMembers();
  const xds = await serve(cluster.member(id));
  const connected = xds.open().ask('assignment', ['billing']);
  const { version } = await connected.next();
  for (const other of ids) {
    cluster.network.cut(id, other);
    cluster.network.cut(other, id);
  }
  const newer = String((await leader.registry.register(grpcInstance('billing', 2))).revision);
  const resume = (version_info: string) => xds.open().ask('assignment', ['billing'], { version_info });
  expect(await resume(newer).end()).toMatchObject({ code: status.UNAVAILABLE, responses: 0 });
  expect(await resume(version).nextPorts()).toEqual({ billing: [[1]] });
  cluster.network.heal();
  expect(await connected.nextPorts()).toEqual({ billing: [[1, 2]] });
});

test('a member that has not caught up since its start sends nothing', async () => {
  const { cluster, id } = await threeMembers();
  await cluster.stop();
  await cluster.start(id);
  const stream = (await serve(cluster.member(id))).open().ask('assignment', ['billing']);
  expect(await stream.end()).toMatchObject({ code: status.UNAVAILABLE, responses: 0 });
});

test('a drained member keeps serving its streams, and ends them when it stops', async () => {
  const { cluster, leader, id } = await threeMembers();
  const stream = (await serve(cluster.member(id))).open().ask('assignment', ['billing']);
  await stream.next();
  await expect.poll(() => cluster.member(id).drain(true)).toBeUndefined();
  await leader.registry.register(grpcInstance('billing', 2));
  expect(await stream.nextPorts()).toEqual({ billing: [[1, 2]] });
  await cluster.stop(id);
  expect(await stream.end()).toMatchObject({ code: status.UNAVAILABLE });
});
