import { expect, onTestFinished, test } from 'vitest';
import { run } from '../../../cli/command-line.ts';
import { call } from '../../../harness/rest.ts';
import { useVirtualTime } from '../../../virtual-time.ts';
import { serveXds } from '../xds/xds-client.ts';
import { serveDns } from './dns-member.ts';
import { startWithRegions } from './region-member.ts';

useVirtualTime();

const hosts = [1, 2, 3, 4, 5];
const addresses = hosts.map((host) => `10.0.0.${host}`);
const ttl = { heartbeat_interval: 1, unhealthy_after: 3, remove_after: 6 };

/** Each host runs an instance of `web`, whose port is the number of the host. All have sent their last heartbeat. */
async function startFleet(more: Readonly<Record<number, object>> = {}) {
  const running = await startWithRegions({ 'mass-silence-grace': '20' });
  const { member, clock } = running;
  const [dns, xds] = [await serveDns(member), await serveXds(member)];
  onTestFinished(async () => {
    await dns.close();
    await xds.close();
  });
  const start = (name: string, host: number, fields: object = {}) => {
    const interfaces = { gRPC: `10.0.0.${host}:${host}` };
    return running.register(name, `i${host}`, '', { interfaces, permanent: false, ttl, ...fields });
  };
  for (const host of hosts) await start('web', host, more[host]);
  await clock.advance(100);
  for (const host of hosts) await member.registry.heartbeat({ name: 'web', id: `i${host}` });
  const portsIn = ({ web = [] }: Readonly<Record<string, number[][]>>) => web.flat().toSorted();
  const stream = xds.open().ask('assignment', ['web']);
  await stream.nextPorts();
  return {
    ...running,
    start,
    async find(name = 'web.service') {
      const found = await dns.find(`${name}.manifest`);
      return found === 'NXDOMAIN' || found === 'NOERROR' ? [] : found;
    },
    assigned: async (name = 'web') =>
      portsIn({ web: Object.values(await xds.open().ask('assignment', [name]).nextPorts()).flat() }),
    /** Reads the next assignment of a stream that has been open since before the silence. */
    pushed: async () => portsIn(await stream.nextPorts()),
  };
}

test('only DNS and xDS keep the addresses of a silent fleet, until the grace ends', async () => {
  const { clock, url, find, assigned, pushed } = await startFleet();
  const shown = async () => {
    const get = async (path: string) => (await call(url, 'GET', `/v1/${path}`)).body;
    return {
      rest: (await get('services?name=web')).map(({ status }: { status: string }) => status),
      serving: (await get('services?name=web&status=serving')).length,
      passing: (await get('health/service/web?passing')).length,
      dns: await find(),
      xds: await assigned(),
    };
  };
  const kept = { serving: 0, passing: 0, dns: addresses, xds: hosts };
  await clock.advance(3_500);
  expect(await shown()).toEqual({ rest: Array(5).fill('unhealthy'), ...kept });
  await clock.advance(3_000);
  expect(await shown()).toEqual({ rest: [], ...kept });
  await clock.advance(15_000);
  expect(await shown()).toEqual({ rest: [], ...kept });
  await clock.advance(4_000);
  expect([await find(), await assigned()]).toEqual([[], []]);
  // The open stream has got nothing since its first assignment.
  expect(await pushed()).toEqual([]);
});

test('any other instance comes before the last addresses', async () => {
  const { clock, start, copy, find, assigned } = await startFleet();
  await clock.advance(7_000);
  await copy('us', 'web', 'a', '10.1.0.1:9', { status: 'unknown' });
  expect([await find('web.query'), await assigned(), await find()]).toEqual([['10.1.0.1'], [9], addresses]);
  await start('web', 7, { permanent: true, ttl: undefined });
  expect([await find('web.query'), await find()]).toEqual([['10.0.0.7'], ['10.0.0.7']]);
});

test('a drained, a deregistered and a leading instance are no last addresses of their names', async () => {
  const { member, clock, url, find, assigned } = await startFleet({ 1: { candidate: true } });
  expect([await find('leader.web.service'), await assigned('leader.web')]).toEqual([['10.0.0.1'], [1]]);
  const drain = async (id: string) =>
    expect((await call(url, 'PATCH', `/v1/services/web/${id}/maintenance`, { draining: true })).status).toBe(200);
  await drain('i2');
  await clock.advance(3_500);
  await drain('i3');
  await member.registry.deregister({ name: 'web', id: 'i4' });
  await clock.advance(3_000);
  expect([await find(), await assigned()]).toEqual([
    ['10.0.0.1', '10.0.0.5'],
    [1, 5],
  ]);
  expect([await find('leader.web.service'), await assigned('leader.web')]).toEqual([[], []]);
});

test('the last addresses stay in their environments, until an operator retires the service there', async () => {
  const inEnvironment = (environment: string) => ({ metadata: { environment } });
  const { clock, url, find } = await startFleet({
    1: inEnvironment('staging'),
    2: inEnvironment('pr-1-on-staging'),
    3: inEnvironment('production'),
    4: inEnvironment('production'),
    5: inEnvironment('production'),
  });
  const names = ['web.service', 'staging.web.service', 'pr-1-on-staging.web.service', 'development.web.service'];
  const found = () => Promise.all(names.map((name) => find(name)));
  const before = [addresses.slice(2), ['10.0.0.1'], ['10.0.0.2'], []];
  expect(await found()).toEqual(before);
  await clock.advance(7_000);
  expect(await found()).toEqual(before);

  expect(await run(['expect', 'web', '0', '--environment', 'staging', '--url', url])).toMatchObject({ code: 0 });
  expect(await found()).toEqual(before.with(1, []));
});

test('an only instance that dies before the others leaves DNS for good', async () => {
  const { member, clock, start, find } = await startFleet();
  await start('alone', 9);
  for (let second = 0; second < 4; second++) {
    await clock.advance(1_000);
    for (const host of hosts) await member.registry.heartbeat({ name: 'web', id: `i${host}` });
  }
  expect(await find('alone.service')).toEqual([]);
  await clock.advance(7_000);
  expect([await find('alone.service'), await find()]).toEqual([[], addresses]);
});
