import { expect, onTestFinished, test } from 'vitest';
import { useVirtualTime } from '../../../virtual-time.ts';
import { startWithRegions } from '../dns/region-member.ts';
import { grpcInstance, serveXds } from './xds-client.ts';

useVirtualTime();

async function start() {
  const running = await startWithRegions();
  const xds = await serveXds(running.member);
  onTestFinished(() => xds.close());
  return {
    ...running,
    xds,
    add: (name: string, port: number, more?: object) =>
      running.member.registry.register(grpcInstance(name, port, more)),
    addCopy: (region: 'us' | 'asia', name: string, port: number, more?: object) =>
      running.copy(region, name, String(port), `10.0.0.1:${port}`, more),
  };
}

test("regions are priorities, and the client's region orders only the local instances", async () => {
  const { xds, add, addCopy, member, setDistance } = await start();
  await add('billing', 1, { metadata: { region: 'west' } });
  await add('billing', 2, { metadata: { region: 'east' } });
  await addCopy('us', 'billing', 3, { metadata: { region: 'east' } });
  await addCopy('asia', 'billing', 4, { metadata: { region: 'west' } });
  await addCopy('us', 'billing', 5, { status: 'unknown' });
  await add('billing', 6);
  await member.registry.setMaintenance({ name: 'billing', id: 'at-6', draining: true });
  await addCopy('us', 'billing', 7, { draining: true });
  await addCopy('us', 'billing', 8, { status: 'unhealthy' });
  // These two addresses are in a better group already.
  await addCopy('us', 'billing', 1);
  await addCopy('asia', 'billing', 3);
  const stream = xds.open({ locality: { region: 'west' } }).ask('assignment', ['billing']);
  const groups = (await stream.next()).resources.billing ?? [];
  expect(groups.map(({ priority, addresses }) => [priority, ...addresses])).toEqual(
    [1, 2, 3, 4, 5, 6, 7].map((port) => [port - 1, `10.0.0.1 ${port}`]),
  );
  await setDistance('us', 30);
  // The address with the port 3 now belongs to `asia`, as the one with the port 4 does.
  expect((await stream.next()).resources.billing?.map(({ priority }) => priority)).toEqual([0, 1, 2, 2, 3, 4, 5]);
});

test('a name can select one region, and a leader is always local', async () => {
  const { xds, add, addCopy, removeCopy } = await start();
  await add('billing', 1);
  await addCopy('us', 'billing', 2, { metadata: { tags: ['leader'] } });
  await addCopy('asia', 'billing', 3);
  const expected = {
    'billing.service.manifest': [[1], [2], [3]],
    'billing.query.consul:80': [[1], [2], [3]],
    'billing.service.local.manifest': [[1]],
    'billing.service.dc1.consul': [[1]],
    'billing.service.us.manifest': [[2]],
    'billing.service.mars.manifest': [],
    'leader.billing': [],
  };
  expect(await xds.open().ask('assignment', Object.keys(expected)).nextPorts()).toEqual(expected);
  const stream = xds.open().ask('assignment', ['billing']);
  await stream.next();
  await removeCopy('us', 'billing', '2');
  expect(await stream.nextPorts()).toEqual({ billing: [[1], [3]] });
});

test('after a loss of data, copies replace only endpoints that were all in other regions', async () => {
  const names = ['billing', 'abroad', 'billing.service.us.manifest'];
  const before = await start();
  await before.add('billing', 1);
  await before.addCopy('us', 'abroad', 2);
  const { version } = await before.xds.open().ask('assignment', names).next();

  const { xds, add, addCopy, clock } = await start();
  await clock.advance(12_000);
  await addCopy('us', 'billing', 3);
  await addCopy('us', 'abroad', 4);
  const stream = xds.open().ask('assignment', names, { version_info: version.replace(/^\d+/, '1000') });
  expect(await stream.nextPorts()).toEqual({ abroad: [[4]], 'billing.service.us.manifest': [[3]] });
  await add('billing', 1);
  expect(await stream.nextPorts()).toEqual({ billing: [[1], [3]] });
});
