import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { networkInterfaces } from 'node:os';
import { describe, expect, onTestFinished, test } from 'vitest';
import { ManifestClient } from '../../../src/client/index.ts';
import { ScriptedMember, statusOf } from '../../cli/scripted-member.ts';

const machine = Object.values(networkInterfaces())
  .flat()
  .find((each) => each?.family === 'IPv4' && !each.internal)?.address;

/** Returns the host that `serve` registers. The member hides its status if it advertises no host. */
async function registeredHost(advertised: string | undefined, bound: string, passes: 'server' | 'port') {
  const member: ScriptedMember = await ScriptedMember.start(({ url, body }) => {
    if (url.pathname === '/v1/services')
      return { status: 201, body: { ...Object(body), lease_id: 1, heartbeat_interval: 10 } };
    if (url.pathname !== '/v1/cluster') return { body: { message: 'Done.', deregistered_at: '' } };
    if (!advertised) return { status: 403, body: { error: 'forbidden', message: 'Forbidden.' } };
    const rest_address = member.url.replace('127.0.0.1', advertised);
    return { body: { ...statusOf(), members: [{ id: 'node-1', rest_address }] } };
  });
  const [client, server] = [new ManifestClient(member.url), createServer().listen(0, bound)];
  onTestFinished(async () => {
    server.close();
    client.close();
    await member.stop();
  });
  await once(server, 'listening');
  const given = passes === 'server' ? { server } : { port: (server.address() as AddressInfo).port };
  await (await client.serve({ name: 'billing', version: '1.0.0', ...given })).stop();
  const { body } = member.requests.find(({ url }) => url.pathname === '/v1/services') ?? {};
  return new URL(Object(body).interfaces.REST).hostname;
}

describe.skipIf(!machine).each(['server', 'port'] as const)('through loopback, serve with a %s registers', (passes) => {
  test.each([
    ['loopback in a development cluster', 'localhost', '0.0.0.0', '127.0.0.1'],
    ['loopback if the server is bound to it', machine, '127.0.0.1', '127.0.0.1'],
    ['loopback if the status of the cluster is hidden', undefined, '0.0.0.0', '127.0.0.1'],
    ["the machine's address if the members advertise network addresses", machine, '0.0.0.0', machine],
  ])('%s', async (_, advertised, bound, host) => {
    expect(await registeredHost(advertised, bound, passes)).toBe(host);
  });
});
