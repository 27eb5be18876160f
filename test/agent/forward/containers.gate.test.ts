import { expect, onTestFinished, test } from 'vitest';
import { isOnEngineBridge } from '../../../src/agent/forward/bridge-routes.ts';
import { HttpFront } from '../../../src/agent/forward/http-front.ts';
import { agentLimits } from '../../../src/agent/forward/limits.ts';
import { scriptedMember, send, startForwarder } from './bench.ts';

const routes = `Iface Destination Gateway Flags RefCnt Use Metric Mask
eth0 00000000 0100000A 0003 0 0 0 00000000
br0 0000000A 00000000 0001 0 0 0 00FFFFFF
docker0 000011AC 00000000 0001 0 0 0 0000FFFF
tun0 000911AC 00000000 0001 0 0 0 00FFFFFF
br-0123456789ab 000012AC 00000000 0001 0 0 0 0000FFFF
podman1 0000590A 00000000 0001 0 0 0 00FFFFFF
docker0 0000630A 020011AC 0003 0 0 0 00FFFFFF
`;

test('only a caller on a bridge of an engine counts as a container', () => {
  const containers = ['172.17.0.2', '172.18.3.200', '10.89.0.4'];
  const others = ['10.0.0.2', '172.17.9.2', '10.99.0.2', '192.0.2.1', '::1', ''];
  expect([...containers, ...others].filter((each) => isOnEngineBridge(each, routes))).toEqual(containers);
});

test("a container gets neither the agent's token, nor its routes, nor its remembered answers", async () => {
  const member = await scriptedMember();
  const agent = await startForwarder([member], { defaultToken: () => 'lent', agentToken: () => 'lent' });
  let isAdmitted = true;
  const front = new HttpFront({
    serve: (request) => agent.containerHttp.forwardLookup(request),
    admits: () => isAdmitted,
    allowedHosts: [],
    limits: agentLimits,
    log: { info() {}, warn() {}, error() {} },
  });
  onTestFinished(() => front.close());
  const [port, path] = [await front.listen('127.0.0.1', 0), '/v1/health/service/web'];
  await agent.send(path);
  await send(port, path);
  await send(port, path, { headers: { authorization: 'Bearer own' } });
  for (const write of ['/v1/agent/leave', '/v1/agent/service/register', '/v1/session/create'])
    expect((await send(port, write, { method: 'PUT' })).status).toBe(403);
  expect((await send(port, '/v1/%61gent/services')).status).toBe(403);
  expect(member.requests.map(({ headers }) => headers.authorization)).toEqual(['Bearer lent', undefined, 'Bearer own']);

  member.stop();
  expect((await agent.time.until(agent.send(path))).status).toBe(200);
  expect((await agent.time.until(send(port, path))).status).toBe(500);
  isAdmitted = false;
  await expect(send(port, '/v1/agent/services')).rejects.toThrow();
});
