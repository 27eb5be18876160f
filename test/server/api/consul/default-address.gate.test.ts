import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { createRestServer } from '../../../../src/server/api/rest/server.ts';
import { readOptions } from '../../../../src/server/config/options.ts';
import { compatOf } from '../../../../src/server/serve-member.ts';
import { call } from '../../../harness/rest.ts';
import { apisOf, startMember } from '../dns/dns-member.ts';

const onNetwork = { 'rest-address': 'http://10.0.0.7:8500' };

test.each([
  [{}, '', '127.0.0.1'],
  [onNetwork, '127.0.0.1', '127.0.0.1'],
  [onNetwork, '', '10.0.0.7'],
  [{ 'rest-address': 'http://balancer.test:8500', peers: 'node-1=10.0.0.8:8503' }, '', '10.0.0.8'],
])('with %j, a registration from loopback with the address "%s" gets %s', async (flags, Address, host) => {
  const { member, stop } = await startMember();
  const rest = createRestServer({
    ...apisOf(member),
    compat: compatOf(member, readOptions({ flags, environment: {} })),
  });
  onTestFinished(async () => {
    await rest.close();
    await stop();
  });
  await rest.listen({ host: '127.0.0.1', port: 0 });
  const url = `http://127.0.0.1:${(rest.server.address() as AddressInfo).port}`;
  await call(url, 'PUT', '/v1/agent/service/register', { Name: 'web', Port: 9000, Address });
  const { value } = await member.registry.getInstances('web', {}, { consistency: 'stale' });
  expect(value.map(({ interfaces }) => Object.values(interfaces))).toEqual([[expect.stringContaining(`${host}:9000`)]]);
});
