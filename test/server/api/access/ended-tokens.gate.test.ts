import { beforeAll, expect, test } from 'vitest';
import { send } from '../http.ts';
import { bearer, type MemberApis, startMemberApis } from './member-apis.ts';

let apis: MemberApis;

beforeAll(async () => {
  apis = await startMemberApis({
    expired: { write: ['web'], expiresAtMs: Date.now() - 3_600_000, isIssuerDown: () => true },
  });
  return () => apis.stop();
});

test('while its issuer is down, an expired JWT keeps a check passing, and changes no check', async () => {
  const put = async (token: string, path: string, json?: unknown) =>
    (await send(apis.url, { method: 'PUT', path: `/v1/agent/${path}`, json, headers: bearer(token) })).status;
  const status = async () => (await apis.registry.getInstances('web', {})).value[0]?.status;
  await put('all-services', 'service/register', { Name: 'web', Port: 1, Check: { TTL: '1h', Status: 'passing' } });
  expect(await put('expired', 'check/pass/service:web')).toBe(200);
  expect(await put('expired', 'check/update/service:web', { Status: 'passing' })).toBe(200);
  expect(await put('expired', 'check/fail/service:web')).toBe(403);
  expect(await put('expired', 'check/warn/service:web')).toBe(403);
  expect(await put('expired', 'check/update/service:web', { Status: 'critical' })).toBe(403);
  expect(await status()).toBe('up');

  await put('all-services', 'check/fail/service:web');
  expect(await put('expired', 'check/pass/service:web')).toBe(403);
  expect(await status()).toBe('unhealthy');
});

test.each([
  { base: 'url', path: '/v1/services?name=none&', status: 401 },
  { base: 'gateway', path: '/v1/services?name=none&', status: 401 },
  { base: 'url', path: '/v1/health/service/none?', status: 403 },
] as const)(
  'a long poll of $path at the $base ends with $status when its token is deleted',
  async ({ base, path, status }) => {
    const name = `${base}-${status}`;
    const headers = bearer(await apis.secured.create(name));
    const first = await send(apis[base], { path: `${path}wait=1s`, headers });
    const index = first.headers['x-consul-index'] ?? first.headers['x-manifest-index'];
    const poll = send(apis[base], { path: `${path}wait=60s&index=${index}`, headers });
    await expect.poll(() => apis.secured.member.watchers).toBe(1);
    await apis.secured.remove(name);
    expect(await poll).toMatchObject({ status, text: expect.stringContaining('The token was deleted') });
  },
);
