import { expect, test, vi } from 'vitest';
import { call } from '../../harness/rest.ts';
import { queryOf } from '../../server/api/dns/dns-member.ts';
import { useVirtualTime } from '../../virtual-time.ts';
import { askDns, startForwarder } from '../forward/bench.ts';
import { mortal, startRelayed } from './relayed-member.ts';

useVirtualTime();

const passing = '/v1/health/service/web?passing';
const lists = [
  passing,
  '/v1/health/service/web',
  '/v1/health/checks/web',
  '/v1/catalog/service/web',
  '/v1/services/web/instances?consistency=stale',
  '/v1/services/web/instances?consistency=stale&status=serving',
  '/v1/services?consistency=stale',
  '/v1/sd/prometheus?consistency=stale',
];

async function start() {
  const agent = await startRelayed();
  return {
    ...agent,
    /** Returns the last digits of the addresses or ids in each kind of answer. */
    async seen() {
      const texts: string[] = [];
      for (const list of lists) texts.push((await agent.send(list)).text);
      for (const type of ['A', 'SRV'])
        texts.push(JSON.stringify(await askDns(agent.dnsPort, queryOf('web.service.consul', type))));
      return new Set(texts.map((text) => [...new Set(text.match(/(?<=10\.0\.0\.|web-)\d/g))].sort().join('')));
    },
  };
}

test('after its own cut, the agent waits for silent instances, and applies all other changes', async () => {
  const { real, time, send, seen, cutUntilExpiry } = await start();
  await real.register('web', 'web-1', '10.0.0.1:80', { ...mortal, candidate: true });
  for (const at of [2, 3]) await real.register('web', `web-${at}`, `10.0.0.${at}:80`);
  expect(await seen()).toEqual(new Set(['123']));
  await real.member.registry.deregister({ name: 'web', id: 'web-2' });
  await real.register('web', 'web-4', '10.0.0.4:80');
  await cutUntilExpiry(30_000);
  expect(await seen()).toEqual(new Set(['134']));

  const { headers, text } = await send(passing);
  expect(JSON.parse(text)[0].Service).toMatchObject({ ID: 'web-1', Tags: [] });
  // The index of another cluster gets its response while the instance is still awaited.
  expect((await time.until(send(`${passing}&index=${2 ** 50}`))).text).toContain('web-1');
  const watched = await time.until(send(`${passing}&index=${headers['x-consul-index']}`));
  expect(watched.text).not.toContain('web-1');
  expect(time.nowMs).toBeGreaterThanOrEqual(45_000);
  expect(time.nowMs).toBeLessThan(60_000);
  time.nowMs = 60_000;
  expect(await seen()).toEqual(new Set(['34']));
});

test.each([
  ['stays after a cut', 30_000, false, '1'],
  ['leaves after a short interruption', 1_000, false, ''],
  ['does not appear beside its successor', 30_000, true, '2'],
])('a silent sole instance %s', async (_, cutMs, hasSuccessor, expected) => {
  const { real, seen, cutUntilExpiry } = await start();
  await real.register('web', 'web-1', '10.0.0.1:80', mortal);
  await seen();
  if (hasSuccessor) await real.register('web', 'web-2', '10.0.0.2:80');
  await cutUntilExpiry(cutMs);
  expect(await seen()).toEqual(new Set([expected]));
});

test('a history that lacks a part of the cut ends the wait only for the instances that it mentions', async () => {
  const { real, time, seen, cutUntilExpiry } = await start();
  const { registry } = real.member;
  await real.register('web', 'web-1', '10.0.0.1:80', mortal);
  for (const at of [2, 3]) await real.register('web', `web-${at}`, `10.0.0.${at}:80`);
  await seen();
  await cutUntilExpiry(30_000);
  await registry.deregister({ name: 'web', id: 'web-2' });
  const readHistory = registry.history;
  vi.spyOn(registry, 'history').mockImplementation((query, options) => readHistory({ ...query, limit: 1 }, options));
  expect(await seen()).toEqual(new Set(['13']));
  time.nowMs += 15_000;
  expect(await seen()).toEqual(new Set(['3']));
});

test('a node that was first seen after the cut leaves at once, although the history begins during the cut', async () => {
  const { real, time, send, cutUntilExpiry } = await start();
  const { registry } = real.member;
  await cutUntilExpiry(30_000);
  const searched_back_to = new Date(1e12 + time.nowMs - 1_000).toISOString();
  const readHistory = registry.history;
  vi.spyOn(registry, 'history').mockImplementation(async (query, options) => {
    const read = await readHistory(query, options);
    return { ...read, value: { ...read.value, searched_back_to } };
  });
  await call(real.url, 'PUT', '/v1/catalog/register', { Node: 'rds', Address: '10.0.0.9' });
  expect((await send('/v1/catalog/node/rds')).text).toContain('10.0.0.9');
  await call(real.url, 'PUT', '/v1/catalog/deregister', { Node: 'rds' });
  expect(JSON.parse((await send('/v1/catalog/node/rds')).text)).toBeNull();
});

test.each([
  ['still waits for a silent instance', 1_000, true],
  ['does not wait anew when the time is over', 25_000, false],
  ['does not wait if the clock was set back', -10_000, false],
])('an agent that restarts after its cut %s', async (_, stoppedMs, isKept) => {
  const { real, relay, time, dataDirectory, send, stop, cutUntilExpiry } = await start();
  await real.register('web', 'web-1', '10.0.0.1:80', mortal);
  await send(passing);
  await cutUntilExpiry(30_000);
  await stop();
  const next = await startForwarder([relay], { dataDirectory, wallMs: () => 1e12 + time.nowMs + stoppedMs });
  expect((await next.send(passing)).text.includes('web-1')).toBe(isKept);
});

test.each([
  ['keeps the pods if all have become unhealthy', ['up', 'up'], ['unhealthy', 'unhealthy'], '12'],
  ['drops an unhealthy pod beside one that serves', ['up', 'up'], ['unhealthy', 'up'], '2'],
  ['drops a former primary', ['up', 'unhealthy'], ['unhealthy', 'up'], '2'],
] as const)('after its own cut, the agent %s', async (_, before, after, expected) => {
  const { real, send, dnsPort, cutUntilExpiry } = await start();
  const { sources } = real.member;
  const report = async (statuses: readonly ('up' | 'unhealthy')[]) => {
    const { lease_id } = await sources.open({ name: 'pods', kind: 'kubernetes', holder_id: '0123456789abcdef' });
    const put = statuses.map((status, at) => {
      const interfaces = { REST: `http://10.0.0.${at + 1}:80` };
      return { name: 'web', id: `pods-${at}`, version: '1.0.0', interfaces, status };
    });
    await sources.change({ name: 'pods', lease_id, put, in_sync: true });
  };
  const healthy = async () => {
    const entries: unknown[] = JSON.parse((await send('/v1/health/service/web')).text);
    const texts = [
      (await send(passing)).text,
      JSON.stringify(entries.filter((each) => !JSON.stringify(each).includes('critical'))),
      JSON.stringify(await askDns(dnsPort, queryOf('web.service.consul', 'A'))),
    ];
    return texts.map((text) => [...new Set(text.match(/(?<=10\.0\.0\.)\d/g))].sort().join(''));
  };
  await report(before);
  await healthy();
  await cutUntilExpiry(30_000);
  await report(after);
  expect(await healthy()).toEqual([expected, expected, expected]);
});

test('a drained instance does not take the place of the silent ones in DNS', async () => {
  const { real, dnsPort, cutUntilExpiry } = await start();
  const addresses = async () =>
    JSON.stringify(await askDns(dnsPort, queryOf('web.service.consul', 'A'))).match(/10\.0\.0\.\d/g);
  await real.register('web', 'web-1', '10.0.0.1:80', mortal);
  await real.register('web', 'web-2', '10.0.0.2:80');
  await real.member.registry.setMaintenance({ name: 'web', id: 'web-2', draining: true });
  expect(await addresses()).toEqual(['10.0.0.1']);
  await cutUntilExpiry(30_000);
  expect(await addresses()).toEqual(['10.0.0.1']);
});

test('no remembered answer names a leader, and a watch learns of that and of the return', async () => {
  const { real, path, time, send } = await start();
  const leadership = /"leader"[,\]]|leader":"?true|leader_token/;
  await real.register('web', 'web-1', '10.0.0.1:80', { ...mortal, candidate: true });
  const all = [...lists, '/v1/services/web?consistency=stale', '/v1/catalog/node/10.0.0.1'];
  for (const each of all) expect((await send(each)).text, each).toMatch(leadership);
  const before = await send(passing);
  path.isCut = true;
  for (const each of all) {
    const { text } = await time.until(send(each));
    expect([text.includes('web-1'), leadership.test(text)], each).toEqual([true, false]);
  }
  const beganMs = time.nowMs;
  const during = await time.until(send(`${passing}&index=${before.headers['x-consul-index']}`));
  expect([leadership.test(during.text), time.nowMs - beganMs < 10_000]).toEqual([false, true]);
  path.isCut = false;
  expect((await send(`${passing}&index=${during.headers['x-consul-index']}`)).text).toMatch(leadership);
});
