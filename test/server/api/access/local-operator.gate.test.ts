import { expect, onTestFinished, test } from 'vitest';
import { Access } from '../../../../src/server/api/access/access.ts';
import { send, startForwarder } from '../../../agent/forward/bench.ts';
import { RawClient } from '../grpc/grpc-calls.ts';
import { startGrpc, startInFront, startInside } from '../servers.ts';

const forwarding: readonly Record<string, string>[] = [
  { 'x-forwarded-for': '10.0.0.9' },
  { 'x-forwarded-for': '127.0.0.1' },
  { 'x-forwarded-for': '' },
  { forwarded: 'for="[2001:db8::9]"' },
  { 'x-real-ip': '10.0.0.9' },
  { 'x-forwarded-host': 'registry.example' },
  { 'x-forwarded-proto': 'https' },
  { 'cf-connecting-ip': '10.0.0.9' },
  { via: '1.1 varnish' },
];

async function backupStatus({ url }: { readonly url: string }, headers = {}) {
  return (await send(Number(new URL(url).port), '/v1/snapshot', { headers })).status;
}

test('a direct request from loopback is that of an operator', async () => {
  const member = await startInside();
  onTestFinished(member.close);
  expect(await backupStatus(member)).toBe(200);
});

test.each([[[]], [['127.0.0.1']]])(
  'no proxied request is that of an operator, with trusted proxies %j',
  async (trustedProxies) => {
    const member = await startInside({ trustedProxies });
    onTestFinished(member.close);
    for (const headers of forwarding) expect(await backupStatus(member, headers), JSON.stringify(headers)).toBe(403);
  },
);

test('no proxied gRPC call is that of an operator', async () => {
  const member = await startGrpc();
  const client = new RawClient(member.address);
  onTestFinished(() => member.close());
  onTestFinished(() => client.close());
  expect(await client.call('manifest.v1.Admin/ListInvitations', {})).toHaveProperty('response');
  for (const metadata of forwarding)
    expect(await client.call('manifest.v1.Admin/ListInvitations', {}, metadata)).toMatchObject({
      error: { code: 'forbidden' },
    });
});

test('no request through a host agent or a gateway is that of an operator', async () => {
  const [member, gateway] = [await startInside(), await startInFront()];
  onTestFinished(member.close);
  onTestFinished(gateway.close);
  expect((await (await startForwarder([member])).send('/v1/snapshot')).status).toBe(403);
  expect(await backupStatus(gateway)).not.toBe(200);
});

test.each([
  [{}, false],
  [{ via: '1.1 manifest-agent-0a1b2c3d' }, false],
  [{ via: '1.1 manifest-agent-0a1b2c3d (remote caller)' }, true],
  [{ via: '1.1 varnish, 1.1 manifest-agent-0a1b2c3d' }, true],
  [{ 'x-real-ip': '10.0.0.9' }, true],
])("the checks of a caller on loopback with %o lose the rights of the member's machine: %s", (headers, isProxy) => {
  const access = new Access({ authToken: null });
  const header = (name: string) => new Map(Object.entries(headers)).get(name);
  const caller = { socket: { remoteAddress: '::ffff:127.0.0.1' }, header, headerNames: () => Object.keys(headers) };
  expect(access.sourceOf(caller, access.anonymous).isProxy).toBe(isProxy);
});
