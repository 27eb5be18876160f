import { describe, expect, onTestFinished, test, vi } from 'vitest';
import type { HostEnvironment, LookupEnvironment } from '../../../src/agent/host-environment.ts';
import { call } from '../../harness/rest.ts';
import { patienceMs } from '../../harness/wait-for.ts';
import { queryOf, startMember } from '../../server/api/dns/dns-member.ts';
import { useVirtualTime } from '../../virtual-time.ts';
import { askDns, startForwarder } from '../forward/bench.ts';
import { mortal, startRelayed } from './relayed-member.ts';

useVirtualTime();

type Agent = Awaited<ReturnType<typeof startForwarder>>;

const preview = 'pr-12-on-staging';
const passing = '/v1/health/service/web?passing';
const hostIn = (ofLookups: LookupEnvironment | undefined): HostEnvironment => ({ ofLookups });
const labelled = (environment: string | undefined) => ({ metadata: { environment } });
const digitsIn = (text: string) => [...new Set(text.match(/(?<=10\.0\.0\.)\d/g))].sort().join('');

/** Returns the last digits of the addresses that HTTP and DNS give, if they agree. */
async function seenBy({ time, send, dnsPort }: Agent, label = ''): Promise<string> {
  const overHttp = await time.until(send(passing + (label && `&tag=${label}`)));
  const overDns = await time.until(askDns(dnsPort, queryOf(`${label && `${label}.`}web.service.consul`)));
  return [...new Set([overHttp.text, JSON.stringify(overDns)].map(digitsIn))].join(' or ');
}

async function startWithBoth(environment: LookupEnvironment | undefined) {
  const agent = await startRelayed(hostIn(environment));
  await agent.real.register('web', 'web-1', '10.0.0.1:80');
  await agent.real.register('web', 'web-2', '10.0.0.2:80', labelled('staging'));
  return agent;
}

test.each([
  [undefined, undefined, '1', '1'],
  ['staging', 'staging', '2', '2'],
  [undefined, 'staging', '', '2'],
  ['staging', undefined, '', '1'],
  ['all', 'production', '', '1'],
] as const)('an agent in %s that restarts in %s during an outage gives "%s"', async (from, to, during, after) => {
  const first = await startWithBoth(from);
  const { relay, path, dataDirectory } = first;
  await seenBy(first);
  await first.stop();
  path.isCut = true;
  // The first of these restarts saves the answers again.
  await (await startForwarder([relay], { dataDirectory, environment: hostIn(to) })).stop();
  const next = await startForwarder([relay], { dataDirectory, environment: hostIn(to) });
  expect(await seenBy(next)).toBe(during);

  // The agent asks the saved questions again by itself, and so is ready for the next outage.
  path.isCut = false;
  await next.time.pass(150_000);
  path.isCut = true;
  expect(await seenBy(next)).toBe(after);
});

test.each(['x-manifest-environment', 'x-manifest-own-environment'])(
  "a caller's header %s neither changes nor gets a remembered answer",
  async (name) => {
    const agent = await startWithBoth(undefined);
    const inStaging = () => agent.time.until(agent.send(passing, { headers: { [name]: 'staging' } }));
    await seenBy(agent);
    expect(digitsIn((await inStaging()).text)).toBe('2');
    agent.path.isCut = true;
    expect([await seenBy(agent), (await inStaging()).status]).toEqual(['1', 500]);
  },
);

test.each([
  ['a host without an environment', undefined, {}, '', undefined, 'staging'],
  ['a host in staging', 'staging', {}, '', 'staging', 'production'],
  ['a label', undefined, {}, 'staging', 'staging', 'production'],
  ['a default environment', undefined, { 'default-environment': 'staging' }, '', 'staging', 'development'],
] as const)('after a cut, %s keeps its silent instance', async (_, ofHost, flags, label, own, other) => {
  const agent = await startRelayed(hostIn(ofHost), flags);
  await agent.real.register('web', 'web-1', '10.0.0.1:80', { ...mortal, ...labelled(own) });
  await agent.real.register('web', 'web-2', '10.0.0.2:80', { ...mortal, ...labelled(other) });
  await agent.real.register('web', 'web-3', '10.0.0.3:80', labelled('development-ann'));
  await seenBy(agent, label);
  await agent.cutUntilExpiry(30_000);
  expect(await seenBy(agent, label)).toBe('1');
});

test.each([
  ['production', undefined, ''],
  [preview, preview, ''],
  [preview, undefined, `${preview}.or-base`],
] as const)("after a cut, staging's silent instance gives way to the claim of %s", async (claimant, ofHost, label) => {
  const agent = await startRelayed(hostIn(ofHost));
  await agent.real.register('web', 'web-1', '10.0.0.1:80', { ...mortal, ...labelled('staging') });
  expect(await seenBy(agent, label)).toBe('1');
  const failing = { permanent: false, ttl: { ...mortal.ttl, remove_after: 600 } };
  await agent.real.register('web', 'web-2', '10.0.0.2:80', { ...failing, ...labelled(claimant) });
  await agent.cutUntilExpiry(30_000);
  expect(await seenBy(agent, label)).toBe('');
});

test('after a cut, the agent does not keep a silent instance that has moved to staging', async () => {
  const agent = await startRelayed();
  await agent.real.register('web', 'web-1', '10.0.0.1:80', mortal);
  await agent.real.register('web', 'web-2', '10.0.0.2:80');
  expect(await seenBy(agent)).toBe('12');
  await agent.real.register('web', 'web-1', '10.0.0.1:80', { ...mortal, ...labelled('staging') });
  await agent.cutUntilExpiry(30_000);
  expect(await seenBy(agent)).toBe('2');
});

describe('after a cut, in DNS, an instance of staging on the same host', () => {
  const silent = { permanent: false, ttl: { ...mortal.ttl, remove_after: 600 } };

  test('does not end the wait for a silent instance that the history lacks', async () => {
    const agent = await startRelayed();
    const { registry } = agent.real.member;
    await agent.real.register('web', 'web-1', '10.0.0.1:80', silent);
    await agent.real.register('web', 'web-2', '10.0.0.1:81', labelled('staging'));
    await seenBy(agent);
    await agent.cutUntilExpiry(30_000);
    await registry.deregister({ name: 'web', id: 'web-2' });
    const readHistory = registry.history;
    vi.spyOn(registry, 'history').mockImplementation((query, options) => readHistory({ ...query, limit: 1 }, options));
    expect(await seenBy(agent)).toBe('1');
    agent.time.nowMs += 15_000;
    expect(await seenBy(agent)).toBe('');
  });

  test.each([
    ['does not end the wait for an expired instance', 81, '1'],
    ['ends the wait for an expired instance whose port it has taken', 80, ''],
  ])('%s', async (_, port, expected) => {
    const agent = await startRelayed();
    await agent.real.register('web', 'web-1', '10.0.0.1:80', { ...mortal, ...labelled('production') });
    expect(await seenBy(agent, 'production')).toBe('1');
    await agent.cutUntilExpiry(30_000);
    await agent.real.register('web', 'web-2', `10.0.0.1:${port}`, labelled('staging'));
    expect(await seenBy(agent, 'production')).toBe(expected);
  });

  test('does not bring back a drained instance by its own silence', async () => {
    const agent = await startRelayed();
    await agent.real.register('web', 'web-1', '10.0.0.1:80');
    await agent.real.register('web', 'web-2', '10.0.0.1:81', { ...silent, ...labelled('staging') });
    await agent.real.register('web', 'web-3', '10.0.0.3:80');
    expect(await seenBy(agent)).toBe('13');
    await call(agent.real.url, 'PATCH', '/v1/services/web/web-1/maintenance', { draining: true });
    await agent.cutUntilExpiry(30_000);
    expect(await seenBy(agent)).toBe('3');
  });
});

test("after a loss of data, production's return does not end the remembered answers of staging", async () => {
  const agent = await startWithBoth('staging');
  expect(await seenBy(agent)).toBe('2');
  const empty = await startMember();
  onTestFinished(empty.stop);
  await empty.register('web', 'web-1', '10.0.0.1:80');
  agent.path.url = empty.url;
  agent.relay.identity = 'second';
  expect(await seenBy(agent)).toBe('2');
  await empty.register('web', 'web-3', '10.0.0.3:80', labelled('staging'));
  expect(await seenBy(agent)).toBe('3');
});

test("the end of a preview's claim ends a blocking query, and changes the remembered answer", async () => {
  const agent = await startWithBoth(preview);
  const { real, relay, time, send, path } = agent;
  await real.register('web', 'web-3', '10.0.0.3:80', { ...mortal, ...labelled(preview) });
  await agent.cutUntilExpiry(0);
  const { headers, text } = await send(passing);
  expect(text).toBe('[]');
  const watching = send(`${passing}&index=${headers['x-consul-index']}`);
  await vi.waitFor(() => expect(relay.requests.at(-1)?.url).toContain('index='), patienceMs);
  await real.member.registry.expect({ name: 'web', count: 0, environment: preview });
  expect(digitsIn((await watching).text)).toBe('2');
  path.isCut = true;
  expect(digitsIn((await time.until(send(passing))).text)).toBe('2');
});
