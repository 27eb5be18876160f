import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pino } from 'pino';
import { expect, onTestFinished, test, vi } from 'vitest';
import { readConfiguration } from '../../src/agent/config/read-configuration.ts';
import { HostAgent } from '../../src/agent/host-agent.ts';
import { nodeCriticalSeconds } from '../../src/shared/model/nodes/node-times.ts';
import { run } from '../cli/command-line.ts';
import { freePorts } from '../harness/cluster.ts';
import { patienceMs } from '../harness/wait-for.ts';
import { startMember } from '../server/api/dns/dns-member.ts';
import { useVirtualTime } from '../virtual-time.ts';
import { scriptedMember, send, startForwarder, temporaryDirectory } from './forward/bench.ts';

useVirtualTime();

async function startAgent(url: string, address: string) {
  const [port = 0] = await freePorts(1);
  const directory = temporaryDirectory();
  const text = `node_name = "n1", advertise_addr = "${address}", ports { http = ${port}, dns = -1 }`;
  writeFileSync(join(directory, 'agent.hcl'), text);
  const readConfig = () => readConfiguration({ directories: [directory] });
  const [config, log] = [await readConfig(), pino({ level: 'silent' })];
  const agent = new HostAgent({ urls: [url], config, readConfig, dataDirectory: temporaryDirectory(), log });
  await agent.start();
  onTestFinished(() => agent.stop());
  const put = (path: string, body = '') => send(port, `/v1/${path}`, { method: 'PUT', body });
  await put('agent/service/register', '{"Name":"web"}');
  return { put, stop: () => agent.stop() };
}

const refusal = (cause: string) => ({ status: 500, text: expect.stringContaining(cause) });

test('an agent gets no session on the node of another machine', async () => {
  const member = await startMember();
  onTestFinished(member.stop);
  const first = await startAgent(member.url, '127.0.0.1');
  const second = await startAgent(member.url, '127.0.0.2');
  expect(await second.put('session/create')).toMatchObject(refusal('its own node name'));
  expect((await first.put('session/create')).status).toBe(200);
});

test('a refused session names the right that the token of the agent lacks', async () => {
  const member = await scriptedMember(({ url }, response) =>
    response.writeHead(url?.includes('session') ? 500 : 403).end('Refused.'),
  );
  const agent = await startAgent(member.url, '127.0.0.1');
  expect(await agent.put('session/create')).toMatchObject(refusal('write the service "manifest-agent"'));
});

test('force-leave removes a dead node with its services, and no other node', async () => {
  const member = await startMember();
  onTestFinished(member.stop);
  const port = Number(new URL(member.url).port);
  const forceLeave = (name: string) => send(port, `/v1/agent/force-leave/${name}`, { method: 'PUT' });
  await (await startAgent(member.url, '127.0.0.1')).stop();
  expect(await forceLeave('n1')).toMatchObject({ status: 400, text: expect.stringContaining('consul leave') });
  expect(await forceLeave('n2')).toMatchObject({ status: 400, text: expect.stringContaining('No host agent') });
  for (let second = 0; second <= nodeCriticalSeconds; second++) await member.clock.advance(1_000);
  expect((await forceLeave('N1')).status).toBe(200);
  for (const name of ['web', 'manifest-agent'])
    expect((await member.member.registry.getInstances(name, {})).value).toEqual([]);
});

test('"nodes remove" removes a dead node with its services', async () => {
  const member = await startMember();
  onTestFinished(member.stop);
  await (await startAgent(member.url, '127.0.0.1')).stop();
  for (let second = 0; second <= nodeCriticalSeconds; second++) await member.clock.advance(1_000);
  expect(await run(['nodes', 'remove', 'N1', '--url', member.url])).toMatchObject({ code: 0, err: '' });
  for (const name of ['web', 'manifest-agent'])
    expect((await member.member.registry.getInstances(name, {})).value).toEqual([]);
});

test('an agent with one URL finds the other members after a restart, but only those of that URL and cluster', async () => {
  const [given, other, gone] = [await scriptedMember(), await scriptedMember(), await scriptedMember()];
  given.members = [{ id: 'two', rest_address: other.url }];
  other.node = 'two';
  const first = await startForwarder([given]);
  await first.send('/v1/status/peers');
  const { dataDirectory } = first;
  await vi.waitFor(() => expect(existsSync(join(dataDirectory, 'members.json'))).toBe(true), patienceMs);
  await first.stop();
  given.stop();
  gone.stop();
  const reaches = async (member: { readonly url: string }) => {
    const agent = await startForwarder([member], { dataDirectory });
    const { status } = await agent.time.until(agent.send('/v1/status/peers'));
    await agent.stop();
    return status === 200;
  };
  expect([await reaches(given), await reaches(gone)]).toEqual([true, false]);
  other.identity = 'second';
  expect(await reaches(given)).toBe(false);
});
