import { once } from 'node:events';
import { beforeAll, describe, expect, test } from 'vitest';
import type { WatchEvent } from '../../../src/shared/model/results.ts';
import { bearer, type MemberApis, startMemberApis } from './access/member-apis.ts';
import { definitionOf, metadataOf } from './grpc/grpc-calls.ts';
import { send } from './http.ts';

const headers = bearer('all-services');

let apis: MemberApis;

beforeAll(async () => {
  apis = await startMemberApis();
  return () => apis.stop();
});

const candidate = (name: string, id: string) => ({
  name,
  id,
  version: '1.0.0',
  interfaces: { CLI: name },
  metadata: { environment: 'production' },
  candidate: true,
  confirms_handover: true,
});

const leaseIds = new Map<string, number>();

/** Returns the heartbeat of a candidate that `elected` has registered. */
const heartbeatOf = (name: string, id: string) => ({ name, id, lease_id: leaseIds.get(`${name}/${id}`) });

/** Registers the candidates `a` and `b`, and returns the token with which `a` leads. */
async function elected(name: string): Promise<number> {
  for (const id of ['a', 'b'])
    leaseIds.set(`${name}/${id}`, (await apis.registry.register(candidate(name, id))).lease_id);
  const [leader] = (await apis.registry.getInstances(name, { leader: true })).value;
  return leader?.leader_token ?? 0;
}

describe.each(['url', 'gateway'] as const)('over REST at the %s of a member', (base) => {
  async function ask(method: string, path: string, json?: unknown, token = 'all-services') {
    const { status, body } = await send(apis[base], { method, path: `/v1${path}`, json, headers: bearer(token) });
    return { status, body: body || null };
  }

  test('only the heartbeat of the current leader has a token, and a handover waits for the confirmation', async () => {
    const name = `handover-${base}`;
    const leader_token = await elected(name);
    const beat = (id: string) => ask('PUT', `/services/${name}/${id}/heartbeat`, heartbeatOf(name, id));
    const none = { status: 204, body: null };
    expect(await Promise.all([beat('a'), beat('b')])).toMatchObject([{ status: 200, body: { leader_token } }, none]);
    await ask('PATCH', `/services/${name}/a/maintenance`, { draining: true });
    expect(await Promise.all([beat('a'), beat('b')])).toEqual([none, none]);
    expect((await ask('POST', `/services/${name}/a/resign`, { leader_token })).body).toEqual({ resigned: false });
    const resign = () => ask('POST', `/services/${name}/a/resign`, { leader_token, stopped: true });
    expect([(await resign()).body, (await resign()).body]).toEqual([{ resigned: true }, { resigned: false }]);
    expect(Object((await beat('b')).body).leader_token).toBeGreaterThan(leader_token);
    expect(await beat('a')).toEqual(none);
  });

  test('a heartbeat without lease_id is rejected, alone and in a batch', async () => {
    const name = `anonymous-${base}`;
    await elected(name);
    expect(await ask('PUT', `/services/${name}/a/heartbeat`)).toMatchObject({
      status: 400,
      body: { error: 'validation_error', field: 'lease_id' },
    });
    expect(await apis.registry.heartbeats([{ name, id: 'a' }, heartbeatOf(name, 'b')])).toMatchObject({
      renewed: 1,
      failed: [{ id: 'a', error: 'validation_error' }],
    });
  });

  test('lookups, lists, long polls and the history filter by leader', async () => {
    const name = `filter-${base}`;
    const leader_token = await elected(name);
    const path = `/services/${name}/instances`;
    expect((await ask('GET', `${path}?leader=true`)).body).toMatchObject([{ id: 'a', leader: true, leader_token }]);
    expect((await ask('GET', `/services?service=${name}&leader=false`)).body).toMatchObject([{ id: 'b' }]);
    const polling = ask('GET', `${path}?leader=true&index=${apis.registry.position().revision}`);
    await apis.registry.resign({ name, id: 'a', leader_token, stopped: true });
    expect((await polling).body).toMatchObject([{ id: 'b', leader: true }]);
    expect((await ask('GET', `/history?service=${name}&leader=true`)).body).toMatchObject({
      changes: [
        { reason: 'elected because a resigned', record: { id: 'b' } },
        { reason: 'resigned', record: { id: 'a', matches: false }, before: { leader: true } },
        { reason: 'elected because no other instance was the leader', record: { id: 'a' } },
      ],
    });
  });

  test('a token for another environment cannot make a leader resign', async () => {
    const name = `limited-${base}`;
    const leader_token = await elected(name);
    const staging = await apis.secured.create(name, { write: ['*'], environments: ['staging'] });
    expect((await ask('POST', `/services/${name}/a/resign`, { leader_token }, staging)).status).toBe(403);
  });

  test.each([
    ['/services/billing/a/resign', {}, 'leader_token'],
    ['/services/billing/a/resign', { lease_id: 7 }, 'lease_id'],
    ['/services/billing/a/resign', { lease_id: 7, leader_token: 8, stopped: true }, 'lease_id'],
    ['/services/billing/a/resign', { leader_token: '7' }, 'leader_token'],
    ['/services/billing/a/resign', { leader_token: 7, stopped: 'yes' }, 'stopped'],
    ['/services', { ...candidate('billing', 'a'), candidate: false }, 'confirms_handover'],
    ['/services', { ...candidate('billing', 'a'), permanent: true }, 'confirms_handover'],
    [
      '/services',
      { ...candidate('billing', 'a'), checks: [{ type: 'tcp', target: '127.0.0.1:1' }] },
      'confirms_handover',
    ],
  ])('POST %s rejects %j', async (path, json, field) => {
    expect(await ask('POST', path, json)).toMatchObject({ status: 400, body: { error: 'validation_error', field } });
  });
});

describe('over gRPC', () => {
  const call = (method: string, request: object) =>
    apis.client.call(`manifest.v1.Registry/${method}`, request, headers);

  test('a leader gets its token, is found by the filter, and resigns', async () => {
    const name = 'grpc';
    const leader_token = await elected(name);
    const idsWith = (leader: boolean) => call('GetService', { name, filter: { leader } });
    expect(await call('Heartbeat', heartbeatOf(name, 'a'))).toMatchObject({ response: { leader_token } });
    expect(await call('Heartbeat', { name, id: 'a' })).not.toHaveProperty('response.leader_token');
    expect(await idsWith(true)).toMatchObject({ response: { instances: [{ id: 'a', leader: true, leader_token }] } });
    expect(await call('Resign', { name, id: 'a', leader_token, stopped: true })).toMatchObject({
      response: { resigned: true },
    });
    expect(await idsWith(false)).toMatchObject({ response: { instances: [{ id: 'a' }] } });
    expect(await call('Heartbeat', heartbeatOf(name, 'a'))).not.toHaveProperty('response.leader_token');
  });

  test('a stream reports the token of each single heartbeat, also among other messages', async () => {
    const name = 'stream';
    const leader_token = await elected(name);
    const { path, requestSerialize, responseDeserialize } = definitionOf('manifest.v1.Registry/HeartbeatStream');
    const stream = apis.client.client.makeBidiStreamRequest(
      path,
      requestSerialize,
      responseDeserialize,
      metadataOf(headers),
    );
    const responses: Record<string, unknown>[] = [];
    stream.on('data', (response) => responses.push(response));
    const [a, b] = ['a', 'b'].map((id) => heartbeatOf(name, id));
    for (const request of [{ instances: [a] }, { single: a }, { single: b }, { single: a, instances: [b] }])
      stream.write(request);
    stream.end();
    await once(stream, 'end');
    expect(responses.map((response) => response.leader_token)).toEqual([undefined, leader_token, undefined, undefined]);
    expect(responses.map(({ renewed }) => renewed)).toEqual([1, 1, 1, 0]);
  });
});

test('a watch of the leaders drops the former leader before it gets the next one', async () => {
  const name = 'watched';
  const leader_token = await elected(name);
  const events: WatchEvent[] = [];
  for await (const event of apis.registry.watch({ services: [name], leader: true, initial: true })) {
    if (event.type === 'synced') await apis.registry.resign({ name, id: 'a', leader_token, stopped: true });
    else if (event.type !== 'progress' && events.push(event) === 3) break;
  }
  expect(events).toMatchObject([
    { type: 'current', record: { id: 'a', leader: true } },
    { type: 'updated', record: { id: 'a', matches: false, changed: ['leader'] } },
    { type: 'updated', record: { id: 'b', leader: true, changed: ['leader'] } },
  ]);
});
