import { expect, test } from 'vitest';
import { timeoutMs } from '../../programs/program.ts';
import { expectSafeRestart, follow, guide, installDefaults, startApplication, steps, untilPassing } from './guide.ts';
import { startMember } from './hosts.ts';

test('the guide has at most 900 words', () => {
  expect(guide.split(/\s+/).length).toBeLessThanOrEqual(900);
});

test('programs for Consul get true reports and a safe restart by the guide', { timeout: 2 * timeoutMs }, async () => {
  const application = await startApplication(await startMember());
  const { hosts, request } = application;
  const [first, second] = hosts;
  const [unchecked, dryRun, restartAgent, get, whyCaller, whyCause, restart, ...others] = steps;
  expect(others).toEqual([]);

  // Without defaults, the killed service keeps its traffic, and every report says that nothing checks it.
  const killRate = () => Promise.all(hosts.map((host) => host.stop('rate', 'SIGKILL')));
  await killRate();
  expect([await request(), (await second.passing('rate')).length]).toEqual([expect.stringContaining('failed'), 2]);
  await follow(first, unchecked);
  for (const command of ['get rate', 'status', 'doctor'])
    expect((await first.shell(`chora-manifest ${command}`)).output, command).toMatch(/not checked/);

  for (const host of hosts) installDefaults(host);
  await follow(first, dryRun && { ...dryRun, line: `MANIFEST_URL=${first.agent.memberUrl} ${dryRun.line}` });
  await Promise.all(hosts.map((host) => follow(host, restartAgent)));
  await Promise.all(hosts.map((host) => host.restart('rate')));
  await untilPassing(second, 2);
  await follow(first, get);
  await expectSafeRestart(application, () => follow(first, restart));
  // The replaced ids are not missed.
  expect((await first.shell('chora-manifest why rate')).output).toMatch(/^rate is up[^.]*: 2 instances are serving/);

  // The process of the first host is now the only one.
  await second.stop('rate', 'SIGKILL');
  await untilPassing(second, 1);
  const only = await request();
  const refused = await first.shell(restart?.line.replace(/ --wait \S+/, '') ?? '');
  expect([refused.code, await request()], refused.output).toEqual([9, only]);

  await killRate();
  await untilPassing(second, 0);
  await follow(first, whyCaller);
  await follow(first, whyCause);
});
