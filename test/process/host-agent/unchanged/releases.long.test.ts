/** The defaults need no change of the members, and an agent without them must behave as the release before them did. */

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { bundle } from '../../../../scripts/bundle.ts';
import { type HostedInstance, hostedPath } from '../../../../src/shared/model/nodes/hosted.ts';
import { fastProgram } from '../../../harness/cluster.ts';
import { buildRelease, commitOfLevelFourteen } from '../../../harness/released-programs.ts';
import { call } from '../../../harness/rest.ts';
import { expectSafeRestart, follow, installDefaults, startApplication, steps, untilPassing } from './guide.ts';
import { LoopbackHost, startMember } from './hosts.ts';

const releaseWithoutDefaults = () => buildRelease(commitOfLevelFourteen, bundle);

test('the defaults work with a member of 0.7.0', async () => {
  const application = await startApplication(await startMember(await releaseWithoutDefaults()));
  const { hosts } = application;
  const [first, second] = hosts;
  const [whyCaller, , restart] = steps.slice(-3);
  for (const host of hosts) installDefaults(host);
  await Promise.all(hosts.map((host) => host.restart('chora-manifest-agent')));
  await expectSafeRestart(application, () => follow(first, restart));

  const drain = (flags: string) => first.shell(restart?.line.replace(/--wait.*/, flags) ?? '');
  expect(await drain('')).toMatchObject({ code: 0 });
  await first.restart('rate');
  expect(await second.passing('rate')).toHaveLength(1);
  expect(await drain('--undo')).toMatchObject({ code: 0 });
  await untilPassing(second, 2);

  await Promise.all(hosts.map((host) => host.stop('rate', 'SIGKILL')));
  await untilPassing(second, 0);
  // The member words the summary, and 0.7.0 has its sentences in another order than the guide.
  const { output } = await first.shell(whyCaller?.line ?? 'false');
  expect(output).toContain('Its dependency rate is down.');
});

const services = [
  { Name: 'plain' },
  { id: 'web-1', name: 'Web', port: 80, tags: ['a'], meta: { min_up: '1', dependencies: 'plain' } },
  { ID: 'web-2', Name: 'Web', Port: 82 },
  { Name: 'worker', Address: '127.0.0.99', Port: 81, Check: { TTL: '1h', Status: 'passing' } },
];

/** Returns the distinct registrations that an agent sends for `services`, without its claim and its version. */
async function registrationsOf(program: string): Promise<string[]> {
  const cluster = await startMember();
  const sent = new Set<string>();
  const proxy = createServer(async (request, response) => {
    const { method = 'GET', url = '' } = request;
    const text = String(await buffer(request));
    if (url === hostedPath) {
      const { claim: _, node, ...rest }: HostedInstance = JSON.parse(text);
      sent.add(JSON.stringify({ ...rest, node: { ...node, version: '' } }));
    }
    const headers = text ? { 'content-type': 'application/json' } : {};
    const forwarded = await fetch(cluster.url(0) + url, { method, headers, body: text || null }).catch(() => null);
    response.writeHead(forwarded?.status ?? 502, { 'content-type': 'application/json' }).end(await forwarded?.text());
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void proxy.close());
  const memberUrl = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const host = await LoopbackHost.start(cluster, 1, { program, memberUrl });
  for (const service of services) await call(host.url, 'PUT', '/v1/agent/service/register', service);
  await call(host.url, 'PUT', '/v1/agent/service/maintenance/worker?enable=true');
  await call(host.url, 'PUT', '/v1/agent/reload');
  return [...sent].sort();
}

test('an agent without defaults sends the registrations of 0.7.0', async () => {
  const released = await registrationsOf(await releaseWithoutDefaults());
  expect(released.length).toBeGreaterThan(services.length);
  expect(await registrationsOf(fastProgram())).toEqual(released);
});
