import { describe, expect, test } from 'vitest';
import type { Member } from '../../../src/member/member.ts';
import { parseService } from '../../../src/shared/consul/definitions.ts';
import { toRegistration } from '../../../src/shared/consul/mapping.ts';
import { type Host, Hosts } from '../../simulation/hosts.ts';
import { SimulatedRandom } from '../../simulation/random.ts';
import { scenarioOf, withLongTicks } from '../../simulation/scenario.ts';
import { SimulatedWorld } from '../../simulation/world.ts';

const ids = ['a', 'b', 'c'];
const hangingMs = 600_000;
const target = { name: 'web', id: 'one' };
const web = { ...target, version: '1.0.0', interfaces: { CLI: 'x' } };
const session = {
  ...{ id: '00000000-0000-4000-8000-000000000001', name: '', node: 'a', creator: '' },
  ...{ ttlText: '10s', lifeMs: 10_000, lockDelayNs: 0, behavior: 'release' as const, nodeChecks: [], checks: [] },
};

/** Starts three simulated members, and gives the follower `slow` a disk that needs `latencyMs` for each write. */
async function cluster(latencyMs: number) {
  const scenario = withLongTicks(scenarioOf(1));
  const limits = { maxPendingWrites: 1_000, requestTimeoutMs: 5_000, snapshotEveryEntries: 10 };
  const settings = { ...scenario.settings, ...limits };
  const world = new SimulatedWorld(null);
  const operated = new Hosts(world, new SimulatedRandom('slow'), { ...scenario, settings });
  const hosts = ids.map((id) => operated.add(id));
  for (const host of hosts) operated.start(host, ids);
  await operated.expectToServe(hosts, 'after the founding');
  await operated.pass(3);
  const first = hosts.find(({ member }) => member?.status().role === 'leader') as Host;
  const [slow, third] = hosts.filter((host) => host !== first) as [Host, Host];
  const at = async <Result>({ member }: Host, operation: (member: Member) => Promise<Result>): Promise<Result> => {
    let isDone = false;
    const result = operation(member as Member);
    void Promise.allSettled([result]).then(() => {
      isDone = true;
    });
    await operated.pass(20, () => isDone);
    return result;
  };
  const setLatency = (ms: number) => Object.assign(slow.disk.condition, { minLatencyMs: ms, maxLatencyMs: ms });
  const write = async (count: number): Promise<void> => {
    for (let patch = 0; patch < count; patch++)
      await at(first, ({ registry }) => registry.register({ ...web, version: `1.0.${patch}` }));
  };
  setLatency(latencyMs);
  await write(1);
  const changeLeader = () => at(third, (member) => member.transferLeader(third.id));
  return { world, operated, first, slow, third, at, setLatency, write, changeLeader };
}

describe.each([
  { disk: 'is slow', latencyMs: 6_000, isNewTerm: false },
  { disk: 'hangs', latencyMs: hangingMs, isNewTerm: false },
  { disk: 'has hung since an earlier term', latencyMs: hangingMs, isNewTerm: true },
])('a follower whose disk $disk', ({ latencyMs, isNewTerm }) => {
  test('renews every kind of new lease, and knows the current tokens', async () => {
    const { operated, first, slow, at, write, changeLeader } = await cluster(latencyMs);
    if (isNewTerm) await changeLeader();
    // These are more appends than a leader sends without a response.
    await write(70);
    await operated.pass(5);

    await at(first, ({ registry }) => registry.register({ ...web, id: 'new' }));
    const added = { ...target, id: 'new' };
    expect(await at(slow, ({ registry }) => registry.heartbeat(added))).toMatchObject({ status: 'up' });
    const [askAgainMs] = await at(slow, ({ registry }) =>
      registry.extendLeases([{ ...added, silent_ms: 0, delay_ms: 0 }]),
    );
    expect(askAgainMs).toBeGreaterThan(0);
    await at(first, ({ registry }) => registry.deregister(added));
    await expect(at(slow, ({ registry }) => registry.heartbeat(added))).rejects.toMatchObject({ code: 'service_gone' });

    const { body, compat } = toRegistration(parseService({ Name: 'db', Port: 80, Check: { TTL: '10s' } }, 'h', 'h'));
    await at(first, ({ registry }) => registry.compat.register(body, compat, {}));
    const check = { name: 'db', id: body.id, check: 'service:db', status: 'passing', output: 'fine' } as const;
    await at(slow, ({ registry }) => registry.compat.setCheck(check, {}));
    const { value } = await at(slow, async ({ registry }) => registry.getInstances('db', {}));
    expect(value).toMatchObject([{ status: 'up' }]);

    const [held, waiting] = ['a', 'b'].map((letter) => ({ name: 'job', claim_id: letter.repeat(32) }));
    for (const claim of [held, waiting]) await at(first, ({ locks }) => locks.claim(claim));
    await at(first, ({ locks }) => locks.release(held));
    expect(await at(slow, ({ locks }) => locks.renew(waiting))).toMatchObject({ state: 'held' });

    await at(first, ({ sessions }) => sessions.create(session));
    expect(await at(slow, ({ sessions }) => sessions.renew(session.id, () => {}))).toMatchObject({ id: session.id });

    const hash = 'a'.repeat(64);
    await at(first, ({ registry }) =>
      registry.tokens.create({ name: 'ci', write: ['web'], admin: false }, hash, 'ops'),
    );
    await operated.pass(0.5);
    expect(slow.member?.registry.tokens.find(hash)).toMatchObject({ name: 'ci' });
    await at(first, ({ registry }) => registry.tokens.delete('ci', 'ops'));
    await operated.pass(0.5);
    expect(slow.member?.registry.tokens.find(hash)).toBeUndefined();
  });
});

describe('a follower that runs ahead of its disk', () => {
  test('is no part of a majority, and the status reports that', async () => {
    const { operated, first, third, at, write } = await cluster(hangingMs);
    await operated.pass(6);
    expect(await at(first, async ({ cluster }) => cluster.status())).toMatchObject({ failures_tolerated: 0 });
    operated.kill(third);
    await expect(write(2)).rejects.toMatchObject({ code: 'outcome_unknown' });
  });

  test('keeps its share of the probes in the view of every member', async () => {
    const { operated, first, slow } = await cluster(hangingMs);
    await operated.pass(12);
    for (const { member } of [first, slow]) expect(member?.cluster.workingMembers).toHaveLength(3);
  });

  test('returns after a crash that loses its term and its entries', async () => {
    const { world, operated, slow, at, setLatency, write, changeLeader } = await cluster(hangingMs);
    await changeLeader();
    await write(5);
    await operated.pass(2);
    operated.kill(slow);
    setLatency(1);
    operated.start(slow, ids);
    await operated.expectToServe([slow], 'after the crash');
    expect(world.violation).toBeNull();
    const { value } = await at(slow, async ({ registry }) => registry.getInstances('web', {}));
    expect(value).toMatchObject([{ version: '1.0.4' }]);
  });

  test('takes its snapshot when the log on disk has caught up', async () => {
    const { world, operated, slow, setLatency, write } = await cluster(10_000);
    setLatency(1);
    await write(60);
    await operated.pass(12);
    expect(world.violation).toBeNull();
    expect(slow.member?.status().snapshotIndex).toBeGreaterThan(0);
  });
});
