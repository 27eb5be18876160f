/** The copy of an instance that was registered through Consul's API has the same weight in DNS as its original. */

import { expect, onTestFinished, test } from 'vitest';
import { copyOf, type RegionCopy } from '../../../../src/sync/regions/copies.ts';
import { call } from '../../../harness/rest.ts';
import { serveDns } from './dns-member.ts';
import { startWithRegions } from './region-member.ts';

test("with a warning, with an operator's weight, and with both", async () => {
  const running = await startWithRegions();
  const dns = await serveDns(running.member);
  onTestFinished(() => dns.close());
  const cases = [
    { Passing: 1, Warning: 1, Status: 'passing' },
    { Passing: 1, Warning: 0, Status: 'warning' },
    { Passing: 10, Warning: 1, Status: 'warning' },
    { Passing: 10, Warning: 1, Status: 'passing', weight: 100 },
    { Passing: 10, Warning: 1, Status: 'warning', weight: 100 },
  ];
  for (const [position, { Status, weight, ...Weights }] of cases.entries()) {
    const [ID, Port] = [`w${position}`, 80 + position];
    const service = { Name: 'web', ID, Address: '10.0.0.1', Port, Weights, Check: { TTL: '1h', Status } };
    await call(running.url, 'PUT', '/v1/agent/service/register', service);
    const { registry } = running.member;
    const { value } = await registry.getInstances('web', {});
    const id = value.find(({ interfaces }) => Object.values(interfaces).join().endsWith(`:${Port}`))?.id ?? '';
    if (weight) await registry.setMaintenance({ name: 'web', id, weight });
  }
  for await (const event of running.member.registry.watch({ services: ['web'], initial: true, consul: true })) {
    if (event.type !== 'current') break;
    const { name, id } = event.record;
    await running.copy('us', name, id, '', (copyOf(event.record, { name, id: `us-${id}` }) as RegionCopy).instance);
  }
  const weightsAndPorts = async (name: string) =>
    [await dns.find(name, 'SRV')].flat().map((record) => record.split(' ', 2).join(' '));
  const originals = await weightsAndPorts('web.service.consul');
  expect(originals.length).toBeGreaterThanOrEqual(4);
  expect(await weightsAndPorts('web.service.us.consul')).toEqual(originals);
});
