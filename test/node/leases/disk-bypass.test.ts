import { describe, expect, test } from 'vitest';
import type { Member } from '../../../src/node/member.ts';
import { type Host, Hosts } from '../../simulation/hosts.ts';
import { SimulatedRandom } from '../../simulation/random.ts';
import { scenarioOf, withLongTicks } from '../../simulation/scenario.ts';
import { SimulatedWorld } from '../../simulation/world.ts';

const target = { name: 'web', id: 'one' };
const web = { ...target, version: '1.0.0', interfaces: { CLI: 'x' }, metadata: { environment: 'production' } };

type Call = <Result>(operation: (member: Member) => Promise<Result>) => Promise<Result>;

/** Starts three simulated members. `slowDown` gives one follower a disk that needs `latencyMs` for each write. */
async function cluster(): Promise<{ leader: Call; slow: Call; slowDown(latencyMs: number): Promise<void> }> {
  const scenario = withLongTicks(scenarioOf(1));
  const limits = { maxPendingWrites: 1_000, requestTimeoutMs: 5_000, snapshotEveryEntries: 1_000 };
  const settings = { ...scenario.settings, ...limits };
  const operated = new Hosts(new SimulatedWorld(null), new SimulatedRandom('bypass'), { ...scenario, settings });
  const ids = ['a', 'b', 'c'];
  const hosts = ids.map((id) => operated.add(id));
  for (const host of hosts) operated.start(host, ids);
  await operated.expectToServe(hosts, 'after the founding');
  await operated.pass(3);
  const leader = hosts.find(({ member }) => member?.status().role === 'leader') as Host;
  const slow = hosts.find((host) => host !== leader) as Host;
  const at =
    ({ member }: Host): Call =>
    async (operation) => {
      let isDone = false;
      const result = operation(member as Member);
      void Promise.allSettled([result]).then(() => {
        isDone = true;
      });
      await operated.pass(20, () => isDone);
      return result;
    };
  const slowDown = async (latencyMs: number): Promise<void> => {
    await operated.pass(1);
    Object.assign(slow.disk.condition, { minLatencyMs: latencyMs, maxLatencyMs: latencyMs });
    operated.write(leader);
    await operated.pass(0.5);
  };
  return { leader: at(leader), slow: at(slow), slowDown };
}

describe('a follower with a slow disk', () => {
  test('renews a batch with a known, a replaced and a new instance', async () => {
    const { leader, slow, slowDown } = await cluster();
    for (const id of ['known', 'replaced']) await leader(({ registry }) => registry.register({ ...web, id }));
    await slowDown(60_000);
    for (const id of ['replaced', 'new'])
      await leader(({ registry }) => registry.register({ ...web, id, version: '2.0.0' }));
    const batch = ['known', 'replaced', 'new'].map((id) => ({ ...target, id }));
    expect(await slow(({ registry }) => registry.heartbeats(batch))).toEqual({ renewed: 3, failed: [] });
  });

  test('says that an instance is gone, although its own state still lists the instance', async () => {
    const { leader, slow, slowDown } = await cluster();
    await leader(({ registry }) => registry.register(web));
    await slowDown(1_000);
    await leader(({ registry }) => registry.deregister(target));
    await expect(slow(({ registry }) => registry.heartbeat(target))).rejects.toMatchObject({ code: 'service_gone' });
  });

  test('renews a new instance only for a caller of its environment', async () => {
    const { leader, slow, slowDown } = await cluster();
    await slowDown(1_000);
    await leader(({ registry }) => registry.register(web));
    const beat = (environment: string): Promise<unknown> => {
      const options = { client: '', environments: [environment] };
      return slow(({ registry }) => registry.heartbeat(target, options));
    };
    expect(await beat('production')).toMatchObject({ status: 'up' });
    await expect(beat('staging')).rejects.toMatchObject({ code: 'forbidden' });
  });

  test('does not call a claim waiting that has got its lock', async () => {
    const { leader, slow, slowDown } = await cluster();
    const [first, second] = ['a', 'b'].map((letter) => ({ name: 'job', claim_id: letter.repeat(32) }));
    for (const claim of [first, second]) await leader(({ locks }) => locks.claim(claim));
    await slowDown(1_000);
    await leader(({ locks }) => locks.release(first));
    expect(await slow(({ locks }) => locks.renew(second))).toMatchObject({ state: 'held' });
  });
});
