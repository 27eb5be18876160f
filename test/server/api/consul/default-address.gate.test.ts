import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { CompatOptions } from '../../../../src/server/api/api-options.ts';
import { createRestServer } from '../../../../src/server/api/rest/server.ts';
import { readOptions } from '../../../../src/server/config/options.ts';
import { compatOf } from '../../../../src/server/serve-member.ts';
import { freePorts } from '../../../harness/cluster.ts';
import { apisOf, startMember } from '../dns/dns-member.ts';

async function start(flags: Record<string, string>, more: Partial<CompatOptions> = {}) {
  const { member, stop } = await startMember();
  const apis = apisOf(member);
  const rest = createRestServer({
    ...apis,
    compat: { ...compatOf(member, readOptions({ flags, environment: {} })), ...more },
  });
  onTestFinished(async () => {
    await rest.close();
    await stop();
  });
  await rest.listen({ host: '127.0.0.1', port: 0 });
  const url = `http://127.0.0.1:${(rest.server.address() as AddressInfo).port}/v1/agent/service/register`;
  const [Port = 0] = await freePorts(1);
  return {
    logger: apis.logger,
    /** Returns the hosts of the registered instances. */
    async register(Address: string, headers: Record<string, string> = {}) {
      await fetch(url, { method: 'PUT', headers, body: JSON.stringify({ Name: 'web', Port, Address }) });
      const { value } = await member.registry.getInstances('web', {}, { consistency: 'stale' });
      return value.flatMap(({ interfaces }) => Object.values(interfaces).map((each) => /[\d.]+(?=:)/.exec(each)?.[0]));
    },
    async listen(host: string) {
      const server = createServer((socket) => socket.destroy()).listen(Port, host);
      onTestFinished(() => void server.close());
      await once(server, 'listening');
    },
  };
}

const onNetwork = { 'rest-address': 'http://10.0.0.7:8500' };

test.each([
  [{}, '', '127.0.0.1'],
  [onNetwork, '127.0.0.1', '127.0.0.1'],
  [onNetwork, '', '10.0.0.7'],
  [{ 'rest-address': 'http://balancer.test:8500', peers: 'node-1=10.0.0.8:8503' }, '', '10.0.0.8'],
])('with %j, a registration from loopback with the address "%s" gets %s', async (flags, address, host) => {
  expect(await (await start(flags)).register(address)).toEqual([host]);
});

/** This second address of loopback stands for the network address of the member's machine. */
const networkHost = '127.0.0.2';

test.each([
  ['127.0.0.1', '', {}, '127.0.0.1'],
  ['0.0.0.0', '', {}, networkHost],
  ['127.0.0.1', networkHost, {}, networkHost],
  ['127.0.0.1', '', { via: '1.1 proxy' }, networkHost],
])('a service that listens on %s, names "%s" and sends %j gets %s', async (bound, address, headers, host) => {
  const { listen, register } = await start({}, { networkHost });
  await listen(bound);
  expect(await register(address, headers)).toEqual([host]);
});

test('the member warns of a service that opens its port after its registration, and only on loopback', async () => {
  const { listen, register, logger } = await start({}, { networkHost });
  const [timers, warn] = [vi.spyOn(globalThis, 'setTimeout'), vi.spyOn(logger, 'warn')];
  onTestFinished(() => void vi.restoreAllMocks());
  expect(await register('')).toEqual([networkHost]);
  await listen('127.0.0.1');
  for (const [due] of timers.mock.calls.filter(([{ name }]) => name === 'warnIfOnlyLocal')) due();
  await expect
    .poll(() => warn.mock.calls)
    .toEqual([[expect.objectContaining({ service: 'web' }), expect.stringContaining('Set its Address to 127.0.0.1')]]);
});
