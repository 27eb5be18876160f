import { expect, onTestFinished, test, vi } from 'vitest';
import { Budget } from '../../../../src/server/api/admission/budget.ts';
import { Connections } from '../../../../src/server/api/admission/connections.ts';
import { startInFront, type TestServerSettings } from '../servers.ts';

async function gateway(settings: TestServerSettings = {}) {
  const server = await startInFront({ authToken: 'right', ...settings });
  onTestFinished(() => server.close());
  await server.fake.register({ name: 'web', id: 'web-1', version: '1.0.0', interfaces: { CLI: 'web' } });
  return server;
}

const bearer = (token: string) => ({ authorization: `Bearer ${token}` });

test('watches with long tokens do not take the places of a gateway at its member', async () => {
  // Room for the six at the gateway, and for six without a token at the member, which has the same budget and client here.
  const { url } = await gateway({ budget: new Budget({ watch: { places: 30, bytes: 30 * 16 * 1024 } }) });
  const end = new AbortController();
  onTestFinished(() => end.abort());
  for (let i = 0; i < 6; i++) {
    const watch = await fetch(`${url}/v1/watch`, { headers: bearer('a'.repeat(4_000)), signal: end.signal });
    expect(watch.status).toBe(200);
  }
});

test.each(['authorization', 'idempotency-key'])(
  'a gateway rejects a header %s that is too long for its member, and does not blame the member',
  async (field) => {
    const { url } = await gateway();
    const headers = { [field]: `Bearer ${'a'.repeat(16_100)}` };
    const response = await fetch(`${url}/v1/services/web/web-1`, { method: 'DELETE', headers });
    expect(await response.json()).toMatchObject({ error: 'validation_error', field });
  },
);

test('heartbeats without the token do not protect a connection to a gateway from the guard of the heap', async () => {
  const { url, metrics } = await gateway();
  const noted = vi.spyOn(Connections.prototype, 'hasHeartbeats');
  onTestFinished(() => noted.mockRestore());
  const protectedAfter = async (token: string, status: number) => {
    await (await fetch(`${url}/v1/services/web/web-1/heartbeat`, { method: 'PUT', headers: bearer(token) })).text();
    await expect.poll(() => metrics.render()).toContain(`status="${status}"`);
    return noted.mock.calls.some(([{ localPort }]) => String(localPort) === new URL(url).port);
  };
  expect(await protectedAfter('wrong', 401)).toBe(false);
  expect(await protectedAfter('right', 204)).toBe(true);
});
