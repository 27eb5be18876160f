import { randomUUID } from 'node:crypto';
import { status as grpcStatus } from '@grpc/grpc-js';
import { pino } from 'pino';
import { beforeAll, describe, expect, test } from 'vitest';
import { createRestServer } from '../../../../src/server/api/rest/server.ts';
import { waitFor } from '../../../harness/wait-for.ts';
import { bearer, type MemberApis, startMemberApis } from './member-apis.ts';

let apis: MemberApis;
let expiresAtMs = Number.POSITIVE_INFINITY;

beforeAll(async () => {
  const workload = {
    write: ['*'],
    get expiresAtMs() {
      return expiresAtMs;
    },
    isIssuerDown: () => true,
  };
  apis = await startMemberApis({
    billing: { write: ['billing-*'] },
    staging: { write: ['*'], environments: ['staging'] },
    workload,
  });
  return () => apis.stop();
});

const waiters = (count: number) =>
  waitFor(() => apis.secured.member.watchers === count || undefined, { what: `${count} waiters` });

describe.each([
  ['a member', () => apis.url],
  ['a gateway', () => apis.gateway],
])('locks at %s', (_, urlOf) => {
  async function ask(method: string, path: string, body?: unknown, token = 'all-services', signal?: AbortSignal) {
    const headers = { ...bearer(token), ...(body !== undefined && { 'content-type': 'application/json' }) };
    const sent = { method, headers, body: JSON.stringify(body) ?? null, signal: signal ?? null };
    const response = await fetch(`${urlOf()}/v1/locks${path}`, sent);
    return { status: response.status, ...((await response.json()) as Record<string, unknown>) } as Record<
      string,
      unknown
    >;
  }
  const newClaim = (name: string) => `/${name}/claims/${randomUUID()}`;

  test('a lock goes from its holder to the waiter', async () => {
    const name = randomUUID();
    const [first, second] = [newClaim(name), newClaim(name)];
    const held = { status: 200, name, state: 'held', fencing_token: expect.any(Number), ahead: 0 };
    expect(await ask('PUT', first, { owner: 'Zoë <1>', ttl: 20 })).toEqual({ ...held, holder: 'Zoë <1>', ttl: 20 });
    expect(await ask('PUT', second)).toMatchObject({ state: 'waiting', ahead: 1, ttl: 15 });
    expect(await ask('GET', second)).toMatchObject({ state: 'waiting' });
    const granted = ask('GET', `${second}?wait=30`);
    await waiters(1);
    const holder = { owner: 'Zoë <1>', fencing_token: expect.any(Number), since: expect.any(String), ttl: 20 };
    const lock = { name, holder, waiting: 1, next: ['127.0.0.1'] };
    expect(await ask('GET', `?name=${name}`)).toEqual({ status: 200, locks: [lock], total: 1, next: null });
    expect(await ask('POST', `/${name}/revoke`)).toEqual({
      status: 200,
      ...lock,
      holder: { ...holder, revoked: true },
    });
    expect(await ask('DELETE', first)).toEqual({ status: 200, released: true });
    expect(await granted).toMatchObject(held);
    expect(await ask('PUT', `${second}/heartbeat`)).toMatchObject(held);
    expect(await ask('PUT', `${first}/heartbeat`)).toMatchObject({ status: 404, error: 'not_found' });
    expect(apis.secured.lines.join()).not.toContain(first.split('/').at(-1));
  });

  test('the list is sorted by name and environment, and has pages', async () => {
    const name = randomUUID();
    for (const environment of ['staging', undefined, 'production']) await ask('PUT', newClaim(name), { environment });
    const page = await ask('GET', `?name=${name}&limit=2`);
    expect(page).toMatchObject({ total: 3, locks: [{ name }, { environment: 'production' }] });
    const rest = { next: null, locks: [{ environment: 'staging' }] };
    expect(await ask('GET', `?name=${name}&limit=2&cursor=${page.next}`)).toMatchObject({ total: 3, ...rest });
    expect(await ask('GET', `?name=${name}&environment=staging`)).toMatchObject({ total: 1, ...rest });
  });

  const claim = '/bad/claims/0123456789abcdef';
  test.each([
    ['PUT', '/Bad/claims/0123456789abcdef', undefined, 'name'],
    ['PUT', '/bad/claims/short', undefined, 'claim_id'],
    ['PUT', claim, { claim_id: 'another-id-of-a-claim' }, 'claim_id'],
    ['PUT', claim, { ttl: 1 }, 'ttl'],
    ['PUT', claim, { ttl: 3_601 }, 'ttl'],
    ['PUT', claim, { ttl: 2.5 }, 'ttl'],
    ['PUT', claim, { ttl: '15' }, 'ttl'],
    ['PUT', claim, { owner: 'x'.repeat(201) }, 'owner'],
    ['PUT', claim, { owner: 'a\nb' }, 'owner'],
    ['PUT', claim, { owner: '\ud800' }, 'owner'],
    ['PUT', claim, { queue: 'false' }, 'queue'],
    ['PUT', claim, { environment: 'qa' }, 'environment'],
    ['PUT', claim, { enviroment: 'staging' }, 'enviroment'],
    ['PUT', claim, [], undefined],
    ['PUT', `${claim}?environment=staging`, undefined, 'environment'],
    ['PUT', `${claim}/heartbeat`, { ttl: 60 }, 'ttl'],
    ['GET', `${claim}?wait=301`, undefined, 'wait'],
    ['GET', `${claim}?state=revoked`, undefined, 'state'],
    ['POST', '/bad/revoke', { environment: '' }, 'environment'],
    ['GET', '?limit=0', undefined, 'limit'],
    ['GET', '?cursor=%21', undefined, 'cursor'],
    ['GET', '?name=a&name=b', undefined, 'name'],
    ['GET', '?index=1', undefined, 'index'],
  ])('%s %s with %j is refused', async (method, path, body, field) => {
    const response = await ask(method, path, body);
    expect([response.status, response.field]).toEqual([400, field]);
    expect(await ask('GET', '?name=bad')).toMatchObject({ total: 0 });
  });

  test('a token may touch only the locks of its patterns and environments', async () => {
    expect(await ask('PUT', newClaim('billing-report'), {}, 'billing')).toMatchObject({ status: 200 });
    expect(await ask('PUT', newClaim('orders'), {}, 'billing')).toMatchObject({
      status: 403,
      message: expect.stringContaining('may not change this lock'),
    });
    const name = randomUUID();
    for (const environment of [undefined, 'production']) {
      const foreign = newClaim(name);
      await ask('PUT', foreign, { environment });
      const attempts = [
        ask('PUT', newClaim(name), { environment }, 'staging'),
        ask('PUT', foreign, { environment: 'staging' }, 'staging'),
        ask('PUT', `${foreign}/heartbeat`, undefined, 'staging'),
        ask('DELETE', foreign, undefined, 'staging'),
        ask('POST', `/${name}/revoke`, { environment }, 'staging'),
      ];
      expect((await Promise.all(attempts)).map(({ status }) => status)).toEqual([403, 400, 403, 403, 403]);
      expect(await ask('GET', foreign)).toMatchObject({ state: 'held' });
    }
    const own = newClaim(name);
    expect(await ask('PUT', own, { environment: 'staging' }, 'staging')).toMatchObject({
      holder: 'staging (127.0.0.1)',
    });
    expect(await ask('PUT', `${own}/heartbeat`, undefined, 'staging')).toMatchObject({ state: 'held' });
    expect(await ask('DELETE', own, undefined, 'staging')).toMatchObject({ released: true });
  });

  test('an expired JWT whose issuer is down renews a claim, and does nothing else', async () => {
    const path = newClaim(randomUUID());
    await ask('PUT', path);
    expiresAtMs = Date.now() - 1;
    expect(await ask('PUT', `${path}/heartbeat`, undefined, 'workload')).toMatchObject({ state: 'held' });
    for (const method of ['PUT', 'GET', 'DELETE'])
      expect((await ask(method, path, undefined, 'workload')).status).toBe(401);
  });

  test('a wait ends when its token is deleted, and when its client leaves', async () => {
    const path = newClaim(randomUUID());
    await ask('PUT', path);
    const name = randomUUID();
    const ended = ask('GET', `${path}?state=held&wait=30`, undefined, await apis.secured.create(name));
    const leaving = new AbortController();
    ask('GET', `${path}?state=held&wait=30`, undefined, undefined, leaving.signal).catch(() => {});
    await waiters(2);
    await apis.secured.remove(name);
    expect(await ended).toMatchObject({ status: 401 });
    leaving.abort();
    await waiters(0);
  });
});

test('a server that stops sends its waiters to another member', async () => {
  const { registry, cluster, locks } = apis.secured.member;
  const server = createRestServer({
    registry,
    cluster,
    locks,
    authToken: null,
    passTokenOn: false,
    logger: pino({ level: 'silent' }),
  });
  const url = await server.listen({ host: '127.0.0.1', port: 0 });
  const claim = { name: 'stopping', claim_id: randomUUID() };
  await locks.claim(claim);
  const response = fetch(`${url}/v1/locks/stopping/claims/${claim.claim_id}?state=held&wait=30`);
  await waiters(1);
  await server.close();
  expect((await response).status).toBe(503);
});

test.each([
  ['ListLocks', { name: 'Bad' }, 'name'],
  ['ListLocks', { environment: 'qa' }, 'environment'],
  ['Claim', { name: 'bad', claim_id: '0123456789abcdef', ttl: -1 }, 'ttl'],
  ['AwaitClaim', { name: 'bad', claim_id: '0123456789abcdef', state: 'refused' }, 'state'],
  ['AwaitClaim', { name: 'bad', claim_id: '0123456789abcdef', wait: 301 }, 'wait'],
  ['ReleaseClaim', { name: 'bad' }, 'claim_id'],
])('gRPC %s with %j names the field of the message', async (method, request, field) => {
  const response = await apis.client.call(`manifest.v1.Locks/${method}`, request, bearer('all-services'));
  expect(response).toMatchObject({ code: grpcStatus.INVALID_ARGUMENT, error: { field } });
});
