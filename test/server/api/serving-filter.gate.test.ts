/** The filter `status=serving` while instances change. `traffic.gate.test.ts` compares it with DNS in every state. */

import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { MemoryFiles } from '../../../src/consensus/storage/memory-files.ts';
import { call } from '../../harness/rest.ts';
import { useVirtualTime } from '../../virtual-time.ts';
import { bearer, type MemberApis, startMemberApis } from './access/member-apis.ts';
import { startMember } from './dns/dns-member.ts';
import { send } from './http.ts';

useVirtualTime();

let apis: MemberApis;

beforeAll(async () => {
  apis = await startMemberApis();
  return () => apis.stop();
});

// The gateway sends each request on over gRPC.
describe.each(['url', 'gateway'] as const)('at the %s of a member', (base) => {
  const get = (path: string, headers = {}) =>
    send(apis[base], { method: 'GET', path: `/v1${path}`, headers: { ...bearer('all-services'), ...headers } });

  test('a drain ends a long poll, changes the ETag and leaves the selection of the history', async () => {
    const name = `drained-${base}`;
    for (const [id, environment] of [
      ['a', 'production'],
      ['b', 'production'],
      ['c', 'staging'],
    ] as const)
      await apis.registry.register({
        name,
        id,
        version: '1.0.0',
        interfaces: { CLI: name },
        metadata: { environment },
      });
    const path = `/services/${name}/instances?status=serving&environment=production`;
    const first = await get(path);
    expect(first.body).toMatchObject([{ id: 'a' }, { id: 'b' }]);
    const condition = { 'if-none-match': first.headers.etag };
    expect((await get(path, condition)).status).toBe(304);
    const polling = get(`${path}&index=${apis.registry.position().revision}`);
    await apis.registry.setMaintenance({ name, id: 'a', draining: true });
    expect((await polling).body).toMatchObject([{ id: 'b' }]);
    expect((await get(path, condition)).body).toMatchObject([{ id: 'b' }]);
    expect((await get(`/history?service=${name}&status=serving&limit=1`)).body).toMatchObject({
      changes: [{ record: { id: 'a', matches: false } }],
    });
  });

  test('the catalog of services rejects the filter', async () => {
    expect(await get('/catalog?status=serving')).toMatchObject({
      status: 400,
      body: { field: 'status', message: expect.stringContaining('list instances instead') },
    });
  });
});

async function restartedWith(name: string) {
  const files = new MemoryFiles();
  const first = await startMember(undefined, files);
  await first.register(name, 'only', '10.0.0.1:80', { permanent: false });
  await first.stop();
  const running = await startMember(undefined, files);
  onTestFinished(running.stop);
  return running;
}

test("a watch loses a presumed instance when Consul's API does, although its status stays unknown", async () => {
  const { url, clock, member } = await restartedWith('web');
  const isPassing = async () => (await call(url, 'GET', '/v1/health/service/web?passing')).body.length > 0;
  const records = [];
  for await (const event of member.registry.watch({ status: 'serving', initial: true })) {
    if (!('record' in event)) continue;
    if (records.push(event.record) === 2) break;
    expect(await isPassing()).toBe(true);
    while (await isPassing()) await clock.advance(1_000);
  }
  expect(records).toMatchObject([
    { status: 'unknown', presumed: 'up' },
    { status: 'unknown', matches: false },
  ]);
});
