import type { ServerResponse } from 'node:http';
import { describe, expect, test, vi } from 'vitest';
import { lateLookupLimits } from '../../../src/agent/forward/late-lookups.ts';
import { laneSizes } from '../../../src/agent/forward/limits.ts';
import { NoMemberError } from '../../../src/agent/member-link.ts';
import { patienceMs } from '../../harness/wait-for.ts';
import { queryOf } from '../../server/api/dns/dns-member.ts';
import { askDns, open, scriptedMember, startForwarder } from './bench.ts';

const never = () => {};
const put = { method: 'PUT', body: '{}' };

describe('a forwarded request', () => {
  test('goes to the next member if the first is down, even if it is a write', async () => {
    const [down, up] = [await scriptedMember(), await scriptedMember()];
    down.stop();
    const agent = await startForwarder([down, up]);
    expect((await agent.send('/v1/session/create?hosted=other&dc=dc1', put)).status).toBe(200);
    expect(up.requests.map(({ url }) => url)).toEqual(['/v1/session/create?dc=dc1&hosted=web-4']);
  });

  test('leaves a silent member, and a blocking query keeps the rest of its wait', async () => {
    const [first, second] = [await scriptedMember(never), await scriptedMember()];
    const agent = await startForwarder([first, second]);
    const response = agent.send('/v1/health/service/web?index=7&wait=60s');
    await agent.time.pass(20_000);
    expect(second.requests).toEqual([]);
    first.state = 'silent';
    expect((await agent.time.until(response)).status).toBe(200);
    expect(second.requests[0]?.url).toBe('/v1/health/service/web?index=7&wait=34s');
  });

  test.each([1, 3, 5])('fails within the 10 s of a command if the host is cut off from %i members', async (length) => {
    const members = await Promise.all(Array.from({ length }, () => scriptedMember()));
    const agent = await startForwarder(members);
    for (const member of members) member.state = 'silent';
    const heartbeat = agent.link.call({ method: 'POST', path: '/v1/heartbeats', isUrgent: true });
    await expect(agent.time.until(heartbeat)).rejects.toThrow(NoMemberError);
    const beganMs = agent.time.nowMs;
    const { status, text } = await agent.time.until(agent.send('/v1/cluster'));
    expect(agent.time.nowMs - beganMs).toBeLessThan(9_500);
    expect(status).toBe(503);
    for (const { url } of members) expect(text).toContain(`${url}: it does not respond`);
  });

  test('is repeated after a lost response only if that is safe', async () => {
    const outcomeOf = async (path: string) => {
      const [first, second] = [await scriptedMember(({ socket }) => socket.destroy()), await scriptedMember()];
      const { status } = await (await startForwarder([first, second])).send(path, put);
      return { status, keys: [...first.requests, ...second.requests].map(({ headers }) => headers['idempotency-key']) };
    };
    expect(await outcomeOf('/v1/session/create')).toEqual({ status: 500, keys: [undefined] });
    expect(await outcomeOf('/v1/services')).toEqual({ status: 504, keys: [undefined] });
    expect(await outcomeOf('/v1/session/renew/1')).toEqual({ status: 200, keys: [undefined, undefined] });
    const { status, keys } = await outcomeOf('/v1/kv/a?cas=3');
    expect([status, keys]).toEqual([200, [expect.any(String), keys[0]]]);
  });

  test.each([
    [500, { 'x-manifest-outage': 'outcome_unknown' }],
    [504, {}],
  ])('is not repeated if its outcome is unknown, as after %i with %j', async (status, headers) => {
    const first = await scriptedMember((_, response) => response.writeHead(status, headers).end('Not confirmed.'));
    const second = await scriptedMember();
    const response = await (await startForwarder([first, second])).send('/v1/session/create', put);
    expect([response.status, first.requests.length, second.requests]).toEqual([500, 1, []]);
  });

  test('stays at the only member while that member is slow', async () => {
    const held: ServerResponse[] = [];
    const member = await scriptedMember((_, response) => held.push(response));
    const agent = await startForwarder([member]);
    const response = agent.send('/v1/services');
    await agent.time.pass(0);
    member.state = 'silent';
    await agent.time.pass(4_000);
    held[0]?.end('late');
    expect((await agent.time.until(response)).text).toBe('late');
  });

  test('outlasts an election', async () => {
    const member = await scriptedMember((_, response) => {
      response.writeHead(500, { 'x-manifest-outage': 'service_unavailable' }).end('No leader.');
    });
    const agent = await startForwarder([member]);
    const response = agent.send('/v1/session/create', put);
    await agent.time.pass(3_000);
    member.handle = (_, served) => served.end('{}');
    expect((await agent.time.until(response)).status).toBe(200);
  });

  test('streams a watch, and breaks it when its member is silent', async () => {
    const member = await scriptedMember((_, response) => {
      response.writeHead(200, { 'content-type': 'text/event-stream' }).write('data: 1\n\n');
    });
    const agent = await startForwarder([member]);
    const events = (await open(agent.port, '/v1/watch'))[Symbol.asyncIterator]();
    expect(String((await events.next()).value)).toBe('data: 1\n\n');
    member.state = 'silent';
    await expect(agent.time.until(events.next())).rejects.toThrow('aborted');
    expect(agent.time.nowMs).toBeLessThan(20_000);
  });

  test('gets the token of the agent only if it has none', async () => {
    const member = await scriptedMember();
    const agent = await startForwarder([member], { defaultToken: () => 'host' });
    await agent.send('/v1/kv/a');
    await agent.send('/v1/kv/a?token=own');
    await agent.send('/v1/kv/a', { headers: { 'x-consul-token': 'own' } });
    await agent.send('/v1/services', { headers: { authorization: 'Bearer own' } });
    const tokens = member.requests.map(({ headers }) => headers.authorization);
    expect(tokens).toEqual(['Bearer host', undefined, undefined, 'Bearer own']);
  });

  test.each([
    ['/v1/services', { host: 'rebound.example' }],
    ['/v1/services', { origin: 'http://other.example' }],
    ['/v1/services', { 'sec-fetch-site': 'cross-site', 'sec-fetch-mode': 'no-cors' }],
    ['/v1/%6bv/secret', { 'sec-fetch-site': 'cross-site', 'sec-fetch-mode': 'navigate' }],
  ])('to %s with %j never reaches a member', async (path, headers) => {
    const member = await scriptedMember();
    expect((await (await startForwarder([member])).send(path, { headers })).status).toBe(403);
    expect(member.requests).toEqual([]);
  });

  test('that comes back to the agent is refused', async () => {
    const member = await scriptedMember();
    const agent = await startForwarder([member]);
    member.handle = async ({ url = '', headers }, response) => {
      const { status = 0, text } = await agent.send(url, { headers });
      response.writeHead(status).end(text);
    };
    expect(await agent.send('/v1/kv/a')).toMatchObject({ status: 400, text: expect.stringContaining('MANIFEST_URL') });
  });
});

describe('a member that is late with remembered lookups', () => {
  type Agent = Awaited<ReturnType<typeof startForwarder>>;
  const askByDns = ({ dnsPort }: Agent) => askDns(dnsPort, queryOf('web.service.consul'));
  const askByHttp = (agent: Agent) => agent.send('/v1/health/service/web');

  /** The highest bit of the third byte marks a DNS message as a response. */
  const asResponse = (query: Buffer) => query.fill(0x80, 2, 3);

  /** The member gives one response, and then collects the requests that it has not answered. */
  async function startLateMember(ask: (agent: Agent) => Promise<unknown>) {
    const member = await scriptedMember(({ url = '' }, response) =>
      response.end(url.startsWith('/v1/dns-query') ? asResponse(queryOf('web.service.consul')) : '[]'),
    );
    const agent = await startForwarder([member]);
    await ask(agent);
    const late: ServerResponse[] = [];
    member.handle = (_, response) => late.push(response);
    return { member, agent, late };
  }

  async function startCrowdedMember() {
    const started = await startLateMember(askByHttp);
    const lookups = Array.from({ length: lateLookupLimits.count }, () => askByHttp(started.agent));
    await vi.waitFor(() => expect(started.late).toHaveLength(lookups.length), patienceMs);
    await started.agent.time.until(Promise.all(lookups));
    return started;
  }

  test.each<[string, (agent: Agent) => Promise<unknown>]>([
    ['DNS', askByDns],
    ['HTTP', askByHttp],
  ])('gets the next lookups over %s on the same connection', async (_, ask) => {
    const { member, agent, late } = await startLateMember(ask);
    for (let lookup = 0; lookup < 3; lookup++) {
      await agent.time.until(ask(agent));
      late.pop()?.end('[]');
      await agent.time.pass(100);
    }
    expect(member.requests).toHaveLength(4);
    expect(new Set(member.requests.map(({ socket }) => socket)).size).toBe(1);
  });

  test('gets no further connections for them, but one for a lookup that has no remembered answer', async () => {
    const { member, agent, late } = await startCrowdedMember();
    member.handle = (_, response) => response.end('["new"]');
    const waiting = askByHttp(agent);
    await agent.time.pass(1_000);
    expect(member.requests).toHaveLength(1 + late.length);
    expect((await agent.send('/v1/health/service/other')).text).toBe('["new"]');
    late[0]?.end('[]');
    expect((await waiting).text).toBe('["new"]');
  });

  test('gets new connections when the late lookups seem to be lost', async () => {
    const { member, agent } = await startCrowdedMember();
    member.handle = (_, response) => response.end('["new"]');
    await agent.time.pass(lateLookupLimits.keepMs);
    expect((await askByHttp(agent)).text).toBe('["new"]');
  });
});

describe('a flood', () => {
  test('waits in the agent, and delays neither heartbeats nor renewals', async () => {
    const held: ServerResponse[] = [];
    const member = await scriptedMember(({ method }, response) =>
      method === 'GET' ? held.push(response) : response.end(),
    );
    const agent = await startForwarder([member], { limits: { requests: 80 } });
    const flood = Array.from({ length: 81 }, () => agent.send('/v1/services'));
    expect(JSON.parse((await Promise.race(flood)).text)).toMatchObject({ error: 'rate_limit_exceeded' });
    await vi.waitFor(() => expect(held).toHaveLength(laneSizes.request), patienceMs);
    expect((await agent.link.call({ method: 'POST', path: '/v1/heartbeats', body: {}, isUrgent: true })).status).toBe(
      200,
    );
    expect((await agent.send('/v1/session/renew/1', put)).status).toBe(200);
    expect(held).toHaveLength(laneSizes.request);
    member.handle = (_, response) => response.end();
    for (const response of held) response.end();
    expect((await Promise.all(flood)).filter(({ status }) => status === 200)).toHaveLength(80);
  });

  test('of bytes is refused', async () => {
    const agent = await startForwarder([await scriptedMember()], { limits: { bodyBytes: 10 } });
    for (const headers of [{}, { 'transfer-encoding': 'chunked' }]) {
      expect((await agent.send('/v1/kv/a', { method: 'PUT', headers, body: 'x'.repeat(11) })).status).toBe(413);
    }
  });
});

test("the agent's own request leaves a silent member within 2.5 s, and fails when no member is left", async () => {
  const [first, second] = [await scriptedMember(), await scriptedMember()];
  const agent = await startForwarder([first, second], { agentToken: () => 'agent' });
  const beat = () => agent.time.until(agent.link.call({ method: 'POST', path: '/v1/heartbeats', isUrgent: true }));
  first.state = 'silent';
  expect((await beat()).body).toBe('[]');
  expect(agent.time.nowMs).toBeLessThanOrEqual(2_500);
  expect(second.requests[0]?.headers.authorization).toBe('Bearer agent');
  second.stop();
  await expect(beat()).rejects.toThrow(NoMemberError);
});

describe('the read of a lock', () => {
  async function hold() {
    const members = [await scriptedMember(never), await scriptedMember(never), await scriptedMember(never)] as const;
    const agent = await startForwarder(members);
    const read = agent.send('/v1/kv/lock?consistent&index=7');
    const ended = vi.fn();
    read.then(ended, ended);
    await agent.time.pass(21_900);
    const set = (state: (typeof members)[0]['state']) => {
      for (const member of members) member.state = state;
    };
    return { members, agent, read, ended, set };
  }

  test.each(['silent', 'leaderless'] as const)(
    'fails within 8 s if all members are %s, with a status that clients do not retry',
    async (state) => {
      const { agent, read, set } = await hold();
      set(state);
      expect((await agent.time.until(read)).status).toBe(503);
      expect(agent.time.nowMs - 21_900).toBeLessThanOrEqual(8_000);
    },
  );

  test('goes on through an election of 5 s', async () => {
    const { agent, ended, set } = await hold();
    set('leaderless');
    await agent.time.pass(5_000);
    set('ready');
    await agent.time.pass(30_000);
    expect(ended).not.toHaveBeenCalled();
  });

  test.each(['silent', 'leaderless'] as const)('moves away from one %s member', async (state) => {
    const { members, agent, ended } = await hold();
    members[0].state = state;
    await agent.time.pass(30_000);
    expect(ended).not.toHaveBeenCalled();
    expect(members.map(({ requests }) => requests.length)).toEqual([1, 1, 0]);
  });
});
