/** An agent without defaults must behave as that of the latest release. */

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { bundle } from '../../../../scripts/bundle.ts';
import { type HostedInstance, hostedPath } from '../../../../src/shared/model/nodes/hosted.ts';
import { fastProgram } from '../../../harness/cluster.ts';
import { buildRelease, latestRelease } from '../../../harness/released-programs.ts';
import { call } from '../../../harness/rest.ts';
import { LoopbackHost, startMember } from './hosts.ts';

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

test('an agent without defaults sends the registrations of the latest release', async () => {
  const released = await registrationsOf(await buildRelease(latestRelease, bundle));
  expect(released.length).toBeGreaterThan(services.length);
  expect(await registrationsOf(fastProgram())).toEqual(released);
});
