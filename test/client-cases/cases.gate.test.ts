import { afterEach, describe, expect, test } from 'vitest';
import { waitFor } from '../harness/wait-for.ts';
import { clientNames, Driver, type Task } from './drivers.ts';
import {
  event,
  record,
  refusal,
  registered,
  type Script,
  ScriptedMembers,
  type SeenRequest,
} from './scripted-members.ts';

/**
 * Each test is a rule of docs/failures-reference.md or docs/internals/writing-a-client.md. Rules that take minutes are in
 * `test/simulation/client-hours.ts`.
 */

const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).toReversed()) await cleanup();
});

/** The time limit of a call leaves room for a busy machine, but is shorter than the longest `Retry-After` that clients obey. */
const patientSeconds = 50;

const empty = { status: 200, body: [], headers: { 'x-total-count': '0' } };
const until = <T>(what: string, look: () => T | undefined | false): Promise<T> =>
  waitFor(() => look() || undefined, { what });

describe.each(clientNames)('the %s client', (name) => {
  const begin = async (
    task: Task,
    count: number,
    script: Script,
    {
      timeoutSeconds = patientSeconds,
      given = count,
      clusterOf = undefined as Parameters<typeof ScriptedMembers.start>[2],
    } = {},
  ) => {
    const members = await ScriptedMembers.start(count, script, clusterOf);
    cleanups.push(() => members.close());
    const driver = new Driver(name, task, members.urls.slice(0, given), timeoutSeconds);
    cleanups.push(() => driver.stop());
    return { members, driver };
  };
  const at = (seen: readonly SeenRequest[], member: number) => seen.filter((request) => request.member === member);

  test('spreads over all members, and ignores http_proxy', async () => {
    const { members, driver } = await begin('many', 3, () => empty);
    await driver.prints('done');
    expect([0, 1, 2].map((member) => at(members.seen, member).length > 0)).toEqual([true, true, true]);
  });

  test('skips draining instances, and chooses the others in proportion to their weights', async () => {
    const instances = [record('a'), record('b', { weight: 300 }), record('c', { draining: true, weight: 1_000 })];
    const { driver } = await begin('choose', 1, () => ({ status: 200, body: instances }));
    const ids = (await driver.prints('the choices')) as string[];
    expect(new Set(ids)).toEqual(new Set(['a', 'b']));
    // 150 of 200 on average. It is outside of this range once in a million runs.
    const chosen = ids.filter((id) => id === 'b').length;
    expect(chosen).toBeGreaterThan(115);
    expect(chosen).toBeLessThan(185);
  });

  test('asks the next member if one breaks the connection', async () => {
    const { members, driver } = await begin('list', 3, (_, earlier) => (earlier.length < 2 ? 'reset' : empty));
    expect(await driver.prints('the list')).toEqual([]);
    expect(new Set(members.seen.map(({ member }) => member)).size).toBe(3);
  });

  test.each([404, 502, 503])('asks the next member if a proxy responds with %i and JSON', async (status) => {
    const foreign = { status, body: { status, error: 'No upstream', message: 'Try again.' } };
    const { driver } = await begin('list', 2, (_, earlier) => (earlier.length === 0 ? foreign : empty));
    expect(await driver.prints('the list')).toEqual([]);
  });

  test('returns to its own member after an outage', async () => {
    const isHeartbeat = ({ path }: SeenRequest) => path.includes('heartbeat');
    const script: Script = (request, earlier) => {
      if (!isHeartbeat(request)) return registered();
      // Clients try again at the same member if an open connection breaks.
      const failures = at(earlier, request.member).filter(isHeartbeat).length;
      return request.member === earlier[0]?.member && failures < 3 ? 'reset' : renewed(request);
    };
    const { members } = await begin('keep', 2, script, { clusterOf });
    await until('a heartbeat at the own member after one at the other', () => {
      const [own, ...others] = members.seen.map(({ member }) => member);
      const away = others.findIndex((member) => member !== own);
      return away >= 0 && others.includes(own ?? -1, away);
    });
  });

  test.each([
    ['asks the next member', 2],
    ['asks the only member again', 1],
  ])('%s if one is silent for half of the time', async (_, count) => {
    const script: Script = (_, earlier) => (earlier.length === 0 ? 'hang' : empty);
    // Before the client's timer starts. The first request can arrive much later on a busy machine.
    const startMs = performance.now();
    const { members, driver } = await begin('list', count, script, { timeoutSeconds: 8 });
    // The second attempt has succeeded within the timeout.
    expect(await driver.prints('the list')).toEqual([]);
    expect((members.seen[1]?.atMs ?? 0) - startMs).toBeGreaterThan(4_000);
  });

  const overloaded = () => refusal(503, 'service_unavailable', { 'retry-after': '1' });

  test('waits as long as Retry-After specifies before each retry at the only member', async () => {
    const { members, driver } = await begin('list', 1, overloaded);
    expect(await driver.prints('the error')).toEqual({ error: 'service_unavailable' });
    const times = members.seen.map(({ atMs }) => atMs);
    // Timers can fire a little early.
    expect(times.slice(1).map((atMs, i) => atMs - (times[i] ?? 0) > 950)).toEqual([true, true, true]);
  });

  test('keeps its retry budget', async () => {
    const { members, driver } = await begin('burst', 1, overloaded);
    expect(await driver.prints('the errors')).toEqual(Array(30).fill({ error: 'service_unavailable' }));
    expect(members.seen).toHaveLength(30 + 10);
  });

  test('asks nobody else if the registry rejects the request', async () => {
    const { members, driver } = await begin('register', 3, () => refusal(400, 'validation_error'));
    expect(await driver.prints('the error')).toEqual({ error: 'validation_error' });
    expect(members.seen).toHaveLength(1);
  });

  test('asks another member if one rejects the token', async () => {
    const { members, driver } = await begin('register', 3, (_, earlier) =>
      earlier.length === 0 ? refusal(401, 'unauthorized') : registered(),
    );
    expect(await driver.prints('the id')).toMatch(/^web-/);
    expect(new Set(members.seen.map(({ member }) => member)).size).toBe(2);
  });

  test('fails if all members reject the token', async () => {
    const { members, driver } = await begin('register', 3, () => refusal(401, 'unauthorized'));
    expect(await driver.prints('the error')).toEqual({ error: 'unauthorized' });
    expect([0, 1, 2].map((member) => at(members.seen, member).length)).toEqual([1, 1, 1]);
  });

  test('reports the rejected token, and no outage, if the other members do not serve', async () => {
    const { driver } = await begin('register', 3, (_, earlier) =>
      earlier.length === 0
        ? refusal(401, 'unauthorized')
        : refusal(503, 'service_unavailable', { 'retry-after': '60' }),
    );
    expect(await driver.prints('the error')).toEqual({ error: 'unauthorized' });
  });

  test('fails at once if a quota is reached', async () => {
    const { members, driver } = await begin('register', 3, () =>
      refusal(429, 'rate_limit_exceeded', { 'retry-after': '10' }),
    );
    expect(await driver.prints('the error')).toEqual({ error: 'rate_limit_exceeded' });
    expect(members.seen).toHaveLength(1);
  });

  test.each([
    [404, 'not_found'],
    [401, 'unauthorized'],
    [429, 'rate_limit_exceeded'],
  ])('reports an unknown outcome if the repetition of an unconfirmed write gets %i', async (status, code) => {
    const { driver } = await begin('register', 1, (_, earlier) =>
      earlier.length === 0 ? { status: 502 } : refusal(status, code),
    );
    expect(await driver.prints('the error')).toMatchObject({ error: 'outcome_unknown' });
  });

  test.each([
    ['outcome_unknown', {}],
    ['service_unavailable', { 'retry-after': '60' }],
  ])('reports %s if a write gets the 503 of a proxy with the headers %j', async (error, headers) => {
    const { driver } = await begin('register', 1, () => ({ status: 503, headers }));
    expect(await driver.prints('the error')).toMatchObject({ error });
  });

  test('asks another member if one is overloaded', async () => {
    const { members, driver } = await begin('list', 3, (_, earlier) =>
      earlier.length === 0 ? refusal(503, 'service_unavailable', { 'retry-after': '5' }) : empty,
    );
    expect(await driver.prints('the list')).toEqual([]);
    expect(members.seen).toHaveLength(2);
  });

  test.each([
    ['as long as overloaded members ask', '2', 2_000],
    // Only proxies send a date.
    ['a second if they name a date', 'Wed, 23 Dec 2026 12:00:00 GMT', 1_000],
  ])('waits %s', async (_title, retryAfter, minMs) => {
    const { members, driver } = await begin('list', 3, ({ member }, earlier) =>
      at(earlier, member).length === 0 ? refusal(503, 'service_unavailable', { 'retry-after': retryAfter }) : empty,
    );
    expect(await driver.prints('the list')).toEqual([]);
    const accepted = members.seen.at(-1) as SeenRequest;
    const refused = at(members.seen, accepted.member)[0] as SeenRequest;
    expect(accepted.atMs - refused.atMs).toBeGreaterThanOrEqual(minMs);
  });

  test('fails without a second attempt if all members ask for more time than the call has', async () => {
    const overloaded = refusal(503, 'service_unavailable', { 'retry-after': '60' });
    const { members, driver } = await begin('list', 3, () => overloaded);
    expect(await driver.prints('the error')).toEqual({ error: 'service_unavailable' });
    expect(members.seen.map(({ member }) => member).sort()).toEqual([0, 1, 2]);
  });

  test('repeats a registration without a response under the same id', async () => {
    const { members, driver } = await begin('register', 2, (_, earlier) =>
      earlier.length === 0 ? 'reset' : registered(),
    );
    await driver.prints('the id');
    const [first, second] = members.seen.map(({ body }) => (body as { readonly id: string }).id);
    expect(first).toMatch(/^web-[0-9a-f]{8}$/);
    expect(second).toBe(first);
  });

  test('reports a write that no member confirmed as unknown', async () => {
    const { driver } = await begin('register', 1, () => 'reset');
    expect(await driver.prints('the error')).toEqual({ error: 'outcome_unknown' });
  });

  test('reports that it is closed', async () => {
    const { members, driver } = await begin('closed', 1, () => empty);
    expect(await driver.prints('the error')).toEqual({ error: 'client_closed' });
    expect(members.seen).toEqual([]);
  });

  test('registers again if the registry lost the instance, and deregisters at the end with its lease', async () => {
    const isHeartbeat = ({ path }: SeenRequest) => path.includes('heartbeat');
    const { members, driver } = await begin('keep', 1, (request, earlier) => {
      const registrations = earlier.filter(({ method, path }) => method === 'POST' && path === '/v1/services').length;
      if (request.method === 'DELETE') return { status: 200, body: { message: '', deregistered_at: '' } };
      if (!isHeartbeat(request)) return registered(registrations + 1);
      if (registrations > 1) return renewed(request);
      return lost(request);
    });
    await driver.prints('registered', (line) => line === 'registered web-1');
    await until('two heartbeats after the second registration', () => {
      const again = members.seen.findLastIndex(({ path }) => path === '/v1/services');
      return again > 0 && members.seen.slice(again).filter(isHeartbeat).length >= 2;
    });
    await driver.stop();
    expect(members.seen.at(-1)).toMatchObject({ method: 'DELETE', path: '/v1/services/web/web-1?lease_id=2' });
  });

  test('repeats the first registration of a program that keeps trying', async () => {
    const { members, driver } = await begin('keep', 1, (request, earlier) => {
      if (earlier.length === 0) return refusal(429, 'rate_limit_exceeded');
      return request.path.includes('heartbeat') ? renewed(request) : registered();
    });
    await driver.prints('registered', (line) => line === 'registered web-1');
    expect(members.seen.filter(({ path }) => path === '/v1/services')).toHaveLength(2);
  });

  test('tries a deregistration only once after another one found that no member responds', async () => {
    const script: Script = ({ method, body }) =>
      method === 'POST' ? registered(1, 10, (body as { readonly id: string }).id) : 'hang';
    const { members, driver } = await begin('several', 1, script);
    await driver.prints('registered');
    await driver.stop();
    const attempts = members.seen.filter(({ method }) => method === 'DELETE').map(({ path }) => path);
    const others = attempts.filter((path) => !path.includes('web-1'));
    expect(others).toEqual(['web-2', 'web-3'].map((id) => `/v1/services/web/${id}?lease_id=1`));
  });

  test('registers an updated instance again in another cluster, whose backup may lack the update', async () => {
    let hasLooked = false;
    let isRestored = false;
    const script: Script = (request) => {
      if (request.method === 'PATCH') return { status: 200, body: record('web-1', { version: '2.0.0' }) };
      if (!request.path.includes('heartbeat')) return registered(isRestored ? 2 : 1);
      if (isRestored || !hasLooked || !members.seen.some(({ method }) => method === 'PATCH')) return renewed(request);
      isRestored = true;
      return refusal(503, 'service_unavailable');
    };
    const { members, driver } = await begin('update', 1, script, {
      clusterOf(member, urls) {
        hasLooked = true;
        return { ...clusterOf(member, urls), cluster_identity: isRestored ? 'restored' : 'first' };
      },
    });
    const registrations = () => members.seen.filter(({ path }) => path === '/v1/services');
    const again = await until('the second registration', () => registrations()[1]);
    expect(again.body).toMatchObject({ version: '2.0.0', lease_id: 1 });
    await until('more heartbeats', () => members.seen.length > members.seen.indexOf(again) + 3);
    await driver.stop();
    expect(registrations()).toHaveLength(2);
  });

  test('leaves an instance alone that another process registered', async () => {
    const { members, driver } = await begin('keep', 1, (request, earlier) =>
      request.path.includes('heartbeat') || earlier.length > 0 ? mismatch(request) : registered(),
    );
    await driver.prints('superseded', (line) => line === 'superseded');
    await driver.stop();
    const methods = members.seen.map(({ method, path }) => `${method} ${path.replace(/\?.*/, '')}`);
    expect(methods.filter((each) => each.includes('heartbeat'))).toHaveLength(1);
    expect(methods.some((each) => each.startsWith('DELETE'))).toBe(false);
  });

  test('resumes a watch after the last event at another member', async () => {
    const state = [event('current', null, record('a')), event('synced', 7, { revision: 7 })];
    const added = event('registered', 8, record('b', { revision: 8 }));
    const { members, driver } = await begin('follow', 2, (request, earlier) => {
      if (!request.path.startsWith('/v1/watch')) return { status: 200, body: [record('a')] };
      if (!earlier.some(({ path }) => path.startsWith('/v1/watch'))) return { events: state, afterwards: 'break' };
      return { events: [added], afterwards: 'stay open' };
    });
    await driver.prints('both instances', (line) => JSON.stringify(line) === '["a","b"]');
    const [first, second] = members.seen.filter(({ path }) => path.startsWith('/v1/watch'));
    expect(second?.member).not.toBe(first?.member);
    expect(second?.path).toContain('from=7');
  });

  test.each([404, 429, 520])('continues a watch after a proxy responded with %i', async (status) => {
    const state = [event('current', null, record('a')), event('synced', 7, { revision: 7 })];
    const added = event('registered', 8, record('b', { revision: 8 }));
    const { driver } = await begin('follow', 1, ({ path }, earlier) => {
      if (!path.startsWith('/v1/watch')) return { status: 200, body: [record('a')] };
      const watches = earlier.filter((request) => request.path.startsWith('/v1/watch')).length;
      if (watches === 0) return { events: state, afterwards: 'break' };
      return watches === 1 ? { status } : { events: [added], afterwards: 'stay open' };
    });
    await driver.prints('both instances', (line) => JSON.stringify(line) === '["a","b"]');
  });

  test('gives up at once at the port of another protocol', async () => {
    const { members, driver } = await begin('register', 1, () => 'another protocol');
    expect(await driver.prints('the error')).toEqual({ error: 'not_found' });
    expect(members.seen).toHaveLength(1);
  });

  test('accepts no response of another server for a registration', async () => {
    const { driver } = await begin('register', 1, () => ({ status: 200, body: {} }));
    expect(await driver.prints('the error')).toEqual({ error: 'not_found' });
  });

  test('removes what no longer meets the filter, and replaces its state after "compacted"', async () => {
    const { driver } = await begin('follow', 1, (request) => {
      if (!request.path.startsWith('/v1/watch')) return { status: 200, body: [record('a'), record('b')] };
      return {
        events: [
          ...['a', 'b'].map((id) => event('current', null, record(id))),
          event('synced', 7, { revision: 7 }),
          event('updated', 8, record('b', { revision: 8, changed: ['metadata'], matches: false })),
          event('compacted', null, { revision: 900 }),
          event('current', null, record('c', { revision: 899 })),
          event('synced', 900, { revision: 900 }),
        ],
        afterwards: 'stay open',
      };
    });
    await driver.prints('the new state', (line) => JSON.stringify(line) === '["c"]');
    expect(driver.lines).not.toContainEqual([]);
  });

  test.each([
    ['removes a service at once if the registry no longer lists it', {}, [], []],
    ['keeps a service until it registers again if the registry lost its data', { new_cluster: true }, [], ['b']],
    ['does not show instances of a restored backup that have ended since', { new_cluster: true }, ['ended'], ['b']],
  ])('%s', async (_, facts, restored, last) => {
    const states = [
      [event('current', null, record('a')), event('synced', 7, { revision: 7 })],
      [
        event('compacted', null, { revision: 900, ...facts }),
        ...restored.map((id) => event('current', null, record(id, { status: 'unknown' }))),
        event('synced', 900, { revision: 900 }),
      ],
    ];
    const registrations = last.map((id) => event('registered', 901, record(id, { revision: 901 })));
    const { driver, members } = await begin('follow', 1, ({ path }, earlier) => {
      if (!path.startsWith('/v1/watch')) return { status: 200, body: [record('a')] };
      const events = states[earlier.filter((request) => request.path.startsWith('/v1/watch')).length];
      return events ? { events, afterwards: 'break' } : { events: registrations, afterwards: 'stay open' };
    });
    await driver.prints('the last instances', (line) => JSON.stringify(line) === JSON.stringify(last));
    if (last.length > 0) expect(driver.lines).not.toContainEqual([]);
    expect(driver.lines).not.toContainEqual(['ended']);
    expect(members.seen.filter(({ path }) => path.includes('from=7'))).toHaveLength(1);
  });

  test('finds the other members through one, but only those of the same cluster', async () => {
    const { members, driver } = await begin(
      'keep',
      3,
      (request) => (request.path.includes('heartbeat') ? renewed(request) : registered()),
      { given: 1, clusterOf },
    );
    await driver.prints('registered');
    await until('a heartbeat', () => members.seen.length > 3);
    members.kill(0);
    await until('heartbeats at the discovered member', () => at(members.seen, 1).length > 3);
    expect(at(members.seen, 2)).toEqual([]);
  });

  test.each(['keep', 'follow'] as const)('does not use a discovered address of another cluster: %s', async (task) => {
    // The second member is discovered, and then another cluster has its address.
    let looks = 0;
    let failedAt: number | undefined;
    const script: Script = (request, earlier) => {
      if (looks > 0) {
        failedAt ??= earlier.length;
        return 'reset';
      }
      const events = [event('progress', 1, { revision: 1 })];
      if (request.path.startsWith('/v1/watch')) return { events, afterwards: 'break' };
      if (request.method === 'GET') return empty;
      return request.path.includes('heartbeat') ? renewed(request) : registered();
    };
    const { members } = await begin(task, 2, script, {
      given: 1,
      clusterOf(member, urls) {
        const isTaken = member === 1 && ++looks > 1;
        return { ...clusterOf(member, urls), ...(isTaken ? { cluster_identity: 'another' } : {}) };
      },
    });
    const afterFailure = () => members.seen.slice(failedAt ?? Number.POSITIVE_INFINITY);
    await until('several failures', () => afterFailure().length > 4);
    // Requests can be in progress when the first one fails.
    expect(at(afterFailure().slice(2), 1)).toEqual([]);
  });
});

/** The last of three members belongs to another cluster. */
function clusterOf(member: number, urls: readonly string[]) {
  return {
    cluster_identity: member === 2 ? 'another' : 'same',
    node: `node-${member}`,
    leader: 'node-0',
    members: urls.map((rest_address, id) => ({ id: `node-${id}`, rest_address, reachable: true })),
  };
}

/** Heartbeats come one by one or in batches, as the client prefers. */
function isBatch({ path }: SeenRequest): boolean {
  return path.startsWith('/v1/heartbeats');
}

function renewed(request: SeenRequest) {
  const body = isBatch(request) ? { renewed: 1, failed: [] } : { status: 'up', ttl_remaining: 30, lease_renewed: true };
  return { status: 200, body };
}

function lost(request: SeenRequest) {
  return failed(request, 410, 'service_gone');
}

function mismatch(request: SeenRequest) {
  return failed(request, 409, 'lease_mismatch');
}

function failed(request: SeenRequest, status: number, error: string) {
  if (!isBatch(request)) return refusal(status, error);
  return { status: 200, body: { renewed: 0, failed: [{ name: 'web', id: 'web-1', error, message: error }] } };
}
