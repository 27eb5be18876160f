import { expect, onTestFinished, test } from 'vitest';
import { ManifestClient } from '../../../../src/client/index.ts';
import { serveXds } from '../xds/xds-client.ts';
import { serveDns } from './dns-member.ts';
import { startWithRegions } from './region-member.ts';

const hosts = [1, 2, 3, 4, 5];
const local = hosts.map((host) => `10.0.0.${host}`);

test('in a mass silence, a working copy gets the traffic until a local instance is back', async () => {
  const { member, clock, url, register, copy, removeCopy } = await startWithRegions();
  const [dns, xds, client] = [await serveDns(member), await serveXds(member), new ManifestClient(url)];
  onTestFinished(async () => {
    client.close();
    await dns.close();
    await xds.close();
  });
  const ttl = { heartbeat_interval: 1, unhealthy_after: 3, remove_after: 6 };
  for (const host of hosts)
    await register('web', `w${host}`, '', { interfaces: { gRPC: `10.0.0.${host}:${host}` }, permanent: false, ttl });
  await clock.advance(100);
  for (const host of hosts) await member.registry.heartbeat({ name: 'web', id: `w${host}` });
  const view = await client.follow({ services: ['web'], datacenter: 'nearest' });
  await clock.advance(8_000);
  const chosen = async () => {
    const { web = [] } = await xds.open().ask('assignment', ['web']).nextPorts();
    return { dns: await dns.find('web.query.manifest'), xds: web.map((ports) => ports.toSorted()) };
  };
  const inView = () => view.get('web').length;
  expect(await chosen()).toEqual({ dns: local, xds: [hosts] });

  await copy('us', 'web', 'a', '10.1.0.1:9');
  expect(await chosen()).toEqual({ dns: ['10.1.0.1'], xds: [[9], hosts] });
  expect(await dns.find('web.service.manifest')).toEqual(local);
  await expect.poll(inView).toBe(1);

  await copy('us', 'web', 'a', '10.1.0.1:9', { status: 'unknown' });
  expect(await chosen()).toEqual({ dns: local, xds: [hosts, [9]] });

  await removeCopy('us', 'web', 'a');
  await copy('us', 'web', 'b', '10.1.0.1:9');
  await member.registry.heartbeat({ name: 'web', id: 'w1' });
  expect(await chosen()).toEqual({ dns: local, xds: [hosts, [9]] });
  await expect.poll(inView).toBe(5);
});
