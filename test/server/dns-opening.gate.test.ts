import { createSocket } from 'node:dgram';
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../harness/cluster.ts';
import { type Flags, peersOf, placeOf, serving, start } from './security/started-members.ts';

const billing = { name: 'billing', version: '1.0.0', permanent: true, interfaces: { TCP: '192.0.2.1:80' } };

/** Returns the flags of two members, each of which needs the other for a majority. The first one serves DNS. */
async function planMembers() {
  const [port = 0] = await freePorts(1);
  const places = [await placeOf('a'), await placeOf('b')];
  const [first, second] = places.map((place): Flags => ({ ...place, ...peersOf(...places) }));
  const find = (): Promise<unknown> => {
    const resolver = new Resolver({ timeout: 10_000, tries: 1 });
    resolver.setServers([`127.0.0.1:${port}`]);
    return resolver.resolve4('billing.service.manifest').catch(({ code }) => code);
  };
  return { port, first: { ...first, 'dns-port': `${port}` }, second: { ...second }, find };
}

test('a member takes no DNS query before it can answer, and answers as soon as it is ready', async () => {
  const { port, first, second, find } = await planMembers();
  const { member } = await start(first);
  expect(await find()).toBe('ECONNREFUSED');
  expect(await connect(port, '127.0.0.1').toArray()).toEqual([]);
  await start(second);
  await expect.poll(() => member.cluster.health(), { interval: 1 }).toMatchObject({ status: 'healthy' });
  expect(await find()).toBe('ENOTFOUND');
});

test('a member without a majority opens its DNS port when it serves from its disk', async () => {
  const { first, second, find } = await planMembers();
  const [one, other] = await Promise.all([serving(first), serving(second)]);
  await one.member.registry.register(billing);
  // The disk learns of a commit with the next entry.
  await one.member.registry.register({ ...billing, name: 'other' });
  await one.stop();
  await other.stop();
  await start(first);
  const answers = new Set<unknown>();
  await expect.poll(async () => answers.add(String(await find()))).toEqual(new Set(['ECONNREFUSED', '192.0.2.1']));
});

test('a member does not start with the DNS port of a member that cannot answer yet', async () => {
  const { port, first } = await planMembers();
  await start(first);
  await expect(start(await placeOf('c'), { 'dns-port': `${port}` })).rejects.toMatchObject({
    code: 'EADDRINUSE',
    port,
  });
});

test('a member fails if another program has taken its UDP port during the start', async () => {
  const { port, first, second } = await planMembers();
  const { failed } = await start(first);
  const socket = createSocket('udp4').bind(port, '127.0.0.1');
  onTestFinished(() => void socket.close());
  await once(socket, 'listening');
  await start(second);
  expect((await failed).message).toMatch(/^cannot open the DNS port .*EADDRINUSE.* --dns-port$/);
});
