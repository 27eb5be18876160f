import { once } from 'node:events';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import os from 'node:os';
import { afterAll, afterEach, beforeAll, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { ManifestClient } from '../../../src/client/index.ts';
import { followAddress } from '../../../src/client/serve/moving.ts';
import { RegistryError } from '../../../src/shared/replicated/errors.ts';
import type { RegistrationBody } from '../../../src/shared/replicated/records.ts';
import { startTestRegistry, type TestRegistry } from '../../../src/testing/index.ts';

const [old, next] = ['198.51.100.2', '198.51.100.3'];
let registry: TestRegistry;
let client: ManifestClient;

beforeAll(async () => {
  registry = await startTestRegistry();
});
afterAll(() => registry.close());
beforeEach(() => {
  client = new ManifestClient(registry.url);
  vi.spyOn(process, 'emitWarning').mockReturnValue();
});
afterEach(async () => {
  // A closed client leaves its instances listed, and the next test's lookups would choose among them.
  for (const { name, id } of await client.getInstances('shop')) await client.deregister({ name, id });
  await client[Symbol.asyncDispose]();
  vi.restoreAllMocks();
});

function giveMachine(...addresses: string[]) {
  const eth0 = addresses.map((address) => ({ address }) as os.NetworkInterfaceInfo);
  return vi.spyOn(os, 'networkInterfaces').mockReturnValue({ eth0 });
}

async function follow(
  findHost: () => Promise<string>,
  more: Partial<RegistrationBody> = {},
  askMember = async () => {},
) {
  const interfaces = { REST: `http://${old}:80/v1`, gRPC: `${old}:8080` };
  const instance = await client.keepRegistered({ name: 'shop', version: '1.0.0', interfaces, ...more });
  followAddress({ instance, host: old, port: 80, findHost, askMember, signal: new AbortController().signal }, 5);
  return instance;
}

const listed = () => client.getService('shop');

test.each([
  ['keeps its address beside a new route', [old, next], next],
  ['has lost its network', [], '127.0.0.1'],
])('an instance stays if its machine %s', async (_title, addresses, found) => {
  const looks = giveMachine(...addresses);
  await follow(async () => found);
  await expect.poll(() => looks.mock.calls.length).toBeGreaterThan(3);
  expect((await listed()).interfaces.REST).toContain(old);
});

test('an instance stays if the members respond only when its tunnel is back', async () => {
  const looks = giveMachine();
  let route = next;
  const restoreTunnel = vi.fn(async () => {
    giveMachine(old, next).mockClear();
    route = old;
  });
  const instance = await follow(async () => route, {}, restoreTunnel);
  const move = vi.spyOn(instance, 'move');
  await expect.poll(() => looks.mock.calls.length).toBeGreaterThan(5);
  expect(move).not.toHaveBeenCalled();
  expect(restoreTunnel).toHaveBeenCalledOnce();
});

test('an instance moves only after a response, which may be a refusal', async () => {
  giveMachine(next);
  const askMember = vi.fn().mockRejectedValue(new RegistryError('service_unavailable', 'No member responds.'));
  await follow(async () => next, {}, askMember);
  await expect.poll(() => askMember.mock.calls.length).toBeGreaterThan(3);
  expect((await listed()).interfaces.REST).toContain(old);
  askMember.mockRejectedValue(new RegistryError('forbidden', 'The token may not read shop.'));
  await expect.poll(async () => (await listed()).interfaces.REST).toContain(next);
});

test('an instance returns when its lost address is the route again, and then follows no other route', async () => {
  giveMachine(next);
  let route = next;
  await follow(async () => route);
  await expect.poll(async () => (await listed()).interfaces.REST).toContain(next);
  const looks = giveMachine(old, next);
  route = old;
  await expect.poll(async () => (await listed()).interfaces.REST).toContain(old);
  route = next;
  looks.mockClear();
  await expect.poll(() => looks.mock.calls.length).toBeGreaterThan(3);
  expect((await listed()).interfaces.REST).toContain(old);
});

test('a move waits for a route, and keeps the lease, the drain and the updates of the program', async () => {
  giveMachine(old);
  const findHost = vi.fn(async () => next).mockRejectedValueOnce(new Error('No route leads to a member.'));
  const instance = await follow(findHost, { metadata: { manifest_server: `web/7/${old}:80` } });
  const { lease_id } = await instance.update({ metadata: { owner: 'sales' } });
  await client.setMaintenance({ name: 'shop', id: instance.id, draining: true });
  giveMachine(next);
  await expect.poll(listed).toMatchObject({
    interfaces: { REST: `http://${next}:80/v1`, gRPC: `${old}:8080` },
    metadata: { owner: 'sales', manifest_server: `web/7/${next}:80` },
    draining: true,
    lease_id,
  });
});

test('a move takes the checks along, with the lease as its fence', async () => {
  giveMachine(old);
  // The registry for tests cannot probe, so it does not get the checks.
  const register = client.calls.register.bind(client.calls);
  const sent = vi
    .spyOn(client.calls, 'register')
    .mockImplementation((body, options) => register({ ...Object(body), checks: undefined }, options));
  const { leaseId } = await follow(async () => next, {
    checks: [{ type: 'http' }, { type: 'tcp', target: `${old}:80` }],
  });
  giveMachine(next);
  await expect.poll(async () => (await listed()).interfaces.REST).toContain(next);
  expect(sent.mock.lastCall?.[0]).toMatchObject({
    checks: [{ type: 'http' }, { type: 'tcp', target: `${next}:80` }],
    lease_id: leaseId,
  });
});

test('serve follows the address of its host agent', async () => {
  let Addr = old;
  const agent = createServer((incoming, response) => {
    const { url, method, headers } = incoming;
    if (url === '/v1/agent/self')
      return void response.end(JSON.stringify({ Config: { Server: false }, Member: { Addr } }));
    const forwarded = request(`${registry.url}${url}`, { method, headers }, (answer) =>
      answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers)),
    );
    incoming.pipe(forwarded);
  });
  await once(agent.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void agent.close());
  giveMachine();
  await using behindAgent = new ManifestClient(`http://127.0.0.1:${(agent.address() as AddressInfo).port}`);
  const service = await behindAgent.serve({ name: 'shop', version: '1.0.0', server: createServer().listen(0) });
  Addr = next;
  await expect.poll(async () => (await listed()).interfaces.REST).toContain(next);
  await service.stop();
});
