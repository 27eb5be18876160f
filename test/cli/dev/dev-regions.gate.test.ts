import { join } from 'node:path';
import { expect, test } from 'vitest';
import { planCluster } from '../../../src/cli/dev/dev-plan.ts';
import { planFollowers, planRegions, refuseSecuredRegions } from '../../../src/cli/dev/dev-regions.ts';
import { memberOptionsFrom } from '../../../src/cli/options/member-flags.ts';
import { run } from '../command-line.ts';

test('one region is an ordinary development cluster without followers', () => {
  const regions = planRegions(1, 3, 8500, 'data');
  expect(regions).toEqual([{ name: null, directory: 'data', members: planCluster(3, 8500, 'data') }]);
  expect(planFollowers(regions)).toEqual([]);
});

test('regions share no port and no directory, and each has its own datacenter', () => {
  const members = planRegions(3, 7, 8500, 'data').flatMap((region) => region.members);
  const used = members.flatMap((each) => [
    each.restPort,
    each.grpcPort,
    each.peerPort,
    each.restPort + 100,
    each.dataDirectory,
  ]);
  expect(new Set(used).size).toBe(21 * 5);
  const names = new Set(members.map(({ serveArguments }) => serveArguments.slice(-2).join(' ')));
  expect([...names]).toEqual(['--datacenter eu', '--datacenter us', '--datacenter asia']);
});

test('each region follows every other region', () => {
  expect(planFollowers(planRegions(2, 1, 8500, 'data'))).toMatchObject([
    {
      logFile: join('data', 'eu', 'follower-us.log'),
      commandLine: ['sync', 'manifest', 'http://localhost:9500', '--url', 'http://localhost:8500'],
    },
    { commandLine: ['sync', 'manifest', 'http://localhost:8500', '--url', 'http://localhost:9500'] },
  ]);
  expect(planFollowers(planRegions(3, 1, 8500, 'data'))).toHaveLength(6);
});

test.each([{ MANIFEST_SECURE: 'true' }, { MANIFEST_TLS: 'auto' }, { MANIFEST_AUTH_TOKEN: 'a'.repeat(32) }])(
  'refuses regions with %j',
  (environment) => {
    expect(() => refuseSecuredRegions(memberOptionsFrom({}, environment))).toThrow('require TLS or a token');
  },
);

test.each([
  [['--regions', '4'], '--regions must be from 1 to 3, not "4"'],
  [['--regions', '2', '--base-port', '65000'], '--base-port must be from 1 to 64512 for 3 members in each region'],
  [['--regions', '2', '--secure'], 'not with --regions'],
  [['--secure', 'true'], 'MANIFEST_SECURE=true'],
])('refuses dev %j', async (flags, message) => {
  expect(await run(['dev', ...flags])).toMatchObject({ code: 2, err: expect.stringContaining(message) });
});
