/** A cluster at level 16 gives the same responses as one whose state machine decides, except in a race. */

import { describe, expect, onTestFinished, test } from 'vitest';
import type { RegistryError } from '../../../../src/shared/replicated/errors.ts';
import { HandClock } from '../../hand-clock.ts';
import { ids, MemoryCluster } from '../../memory-cluster.ts';
import { withholdLog } from '../../withhold-log.ts';

const key = { name: 'billing', id: 'one' };
const body = (environment: string | undefined, address: string, more: object = {}) => ({
  ...key,
  version: '1.0.0',
  interfaces: { TCP: address },
  metadata: environment ? { environment } : {},
  ...more,
});
const [production, staging] = [body('production', '10.0.0.1:80'), body('staging', '10.0.0.2:80')];

const outcomeOf = (write: Promise<unknown>): Promise<string> =>
  write.then(
    () => 'accepted',
    ({ code }: RegistryError) => code,
  );

async function start(featureLevel: number) {
  const clock = new HandClock();
  const cluster = new MemoryCluster({ featureLevel }, clock);
  onTestFinished(() => clock.during(cluster.stop(), 'the stop'));
  await clock.during(cluster.start(), 'the start');
  await clock.until(() => cluster.leading !== undefined, 'a leader');
  await clock.until(() => ids.every((id) => cluster.member(id).featureLevel === featureLevel), 'the feature level');
  await clock.pass(100);
  const followerId = ids.find((id) => id !== cluster.leading) ?? '';
  const [leader, follower] = [cluster.member(cluster.leading ?? '').registry, cluster.member(followerId).registry];
  const done = <Result>(call: Result | Promise<Result>) => clock.during(Promise.resolve(call), 'a call');
  return {
    leader,
    follower,
    done,
    listed: async () => (await done(leader.getInstances(key.name, { include_environment: '*' }))).value[0],
    /** Runs `change` at the leader, and then sends `write` through a follower that has not learned of the change. */
    async behind(change: () => Promise<unknown>, write: () => Promise<unknown>): Promise<string> {
      await done(follower.list({}));
      const release = withholdLog(cluster, followerId);
      await done(change());
      const outcome = outcomeOf(write());
      await clock.pass(50);
      release();
      return done(outcome);
    },
  };
}

describe.each([16, 17])('at level %i', (level) => {
  test('only the same instance takes an id into an environment outside production', async () => {
    const { leader, follower, done, listed } = await start(level);
    const cases = [
      ['production', '10.0.0.1:80', 'staging', '10.0.0.2:80', 'validation_error'],
      ['production', '10.0.0.1:80', 'staging', '10.0.0.1:81', 'validation_error'],
      [undefined, '10.0.0.1:80', 'development', '10.0.0.2:80', 'validation_error'],
      [undefined, '10.0.0.1:80', 'staging-qa', '10.0.0.2:80', 'validation_error'],
      ['staging', '10.0.0.1:80', 'development', '10.0.0.2:80', 'validation_error'],
      ['production', '0.0.0.0:80', 'staging', '0.0.0.0:80', 'validation_error'],
      ['production', '[::]:80', 'staging', '[::]:80', 'validation_error'],
      [undefined, '10.0.0.1:80', 'pr-1-on-staging', '10.0.0.1:80', 'validation_error'],
      [undefined, '10.0.0.1:80', 'staging', '10.0.0.1:80', 'accepted'],
      ['staging', '10.0.0.1:80', 'staging', '10.0.0.2:80', 'accepted'],
      ['staging', '10.0.0.1:80', 'production', '10.0.0.2:80', 'accepted'],
      ['staging', '10.0.0.1:80', undefined, '10.0.0.2:80', 'accepted'],
      ['pr-1-on-staging', '10.0.0.1:80', 'staging', '10.0.0.2:80', 'accepted'],
    ] as const;
    for (const row of cases) {
      const [from, fromAddress, to, toAddress, outcome] = row;
      await done(leader.register(body(from, fromAddress)));
      expect(await done(outcomeOf(follower.register(body(to, toAddress)))), row.join()).toBe(outcome);
      expect((await listed())?.metadata.environment, row.join()).toBe(outcome === 'accepted' ? to : from);
      await done(leader.deregister(key));
    }
  });

  test('a permanent instance without an address can get an environment, and an update can move any instance', async () => {
    const { leader, done, listed } = await start(level);
    const tool = (environment: string | undefined, CLI: string) =>
      body(environment, '', { interfaces: { CLI }, permanent: true });
    await done(leader.register(tool(undefined, 'psql')));
    await expect(done(leader.register(tool('staging', 'mysql')))).rejects.toThrow(/listed in production.*another id/);
    await done(leader.register(tool('staging', 'psql')));
    await done(leader.update({ ...key, interfaces: { TCP: '10.0.0.3:80' }, metadata: { environment: 'development' } }));
    expect((await listed())?.metadata.environment).toBe('development');
  });

  test("a follower that lags does not let staging take production's id", async () => {
    const { leader, follower, behind, listed } = await start(level);
    const outcome = await behind(
      () => leader.register(production),
      () => follower.register(staging),
    );
    expect([outcome, (await listed())?.metadata.environment]).toEqual(['validation_error', 'production']);
  });

  test('a follower that lags does not refuse an id that has become free', async () => {
    const { leader, follower, done, behind } = await start(level);
    await done(leader.register(production));
    const outcome = await behind(
      () => leader.deregister(key),
      () => follower.register(staging),
    );
    expect(outcome).toBe('accepted');
  });

  test('the retry of an accepted registration succeeds, and leaves the id with production', async () => {
    const { leader, follower, done, listed } = await start(level);
    const options = { idempotencyKey: 'first-start' };
    const first = await done(leader.register(staging, options));
    await done(leader.register(production));
    expect((await done(follower.register(staging, options))).lease_id).toBe(first.lease_id);
    expect((await listed())?.metadata.environment).toBe('production');
  });

  test('production takes its id back with an expired lease, and the displaced process cannot harm it', async () => {
    const { leader, follower, done, behind, listed } = await start(level);
    const old = await done(leader.register(production));
    await done(leader.deregister(key));
    let lease_id = 0;
    const outcome = await behind(
      async () => ({ lease_id } = await leader.register(staging)),
      () => follower.register({ ...production, lease_id: old.lease_id }, { idempotencyKey: 'return' }),
    );
    expect(outcome).toBe('accepted');
    // With this code, a client waits for the id, and does not deregister at its stop.
    expect(await done(outcomeOf(follower.register({ ...staging, lease_id })))).toBe('lease_mismatch');
    expect(await done(outcomeOf(follower.deregister({ ...key, lease_id })))).toBe('lease_mismatch');
    expect((await listed())?.metadata.environment).toBe('production');
  });

  test('an old process of production does not take the id from a newer one through a follower that lags', async () => {
    const { leader, follower, done, behind, listed } = await start(level);
    const { lease_id } = await done(leader.register(production));
    await done(leader.deregister(key));
    await done(leader.register(staging));
    const outcome = await behind(
      () => leader.register(body('production', '10.0.0.9:80')),
      () => follower.register({ ...production, lease_id }),
    );
    expect([outcome, (await listed())?.interfaces.TCP]).toEqual(['lease_mismatch', '10.0.0.9:80']);
  });

  test('the refusal names both environments and the remedy', async () => {
    const { leader, follower, done } = await start(level);
    await done(leader.register(body(undefined, '10.0.0.1:80')));
    await expect(done(follower.register(staging))).rejects.toMatchObject({
      code: 'validation_error',
      field: 'id',
      message:
        "Instance 'one' of service 'billing' is listed in production (it has no environment). A registration in staging can replace it only from the same address, which must not be a wildcard. Give your instance another id, or deregister the listed one first.",
    });
  });

  test('the retry of a registration that has taken its id back gets the same lease', async () => {
    const { leader, follower, done } = await start(level);
    const { lease_id } = await done(leader.register(production));
    await done(leader.deregister(key));
    await done(leader.register(staging));
    const again = (registry: typeof leader) =>
      done(registry.register({ ...production, lease_id }, { idempotencyKey: 'return' }));
    const first = await again(leader);
    expect((await again(follower)).lease_id).toBe(first.lease_id);
  });

  test('a token for staging gets the refusal of its own limit', async () => {
    const { leader, done } = await start(level);
    await done(leader.register(production));
    expect(await done(outcomeOf(leader.register(staging, { environments: ['staging'] })))).toBe('forbidden');
  });
});

test('from level 17 on, a registration is judged after the registrations that are still in the log', async () => {
  const { leader, done, listed } = await start(17);
  const together = (...writes: Promise<unknown>[]) => done(Promise.all(writes.map(outcomeOf)));
  expect(await together(leader.register(production), leader.register(staging))).toEqual([
    'accepted',
    'validation_error',
  ]);
  expect((await listed())?.metadata.environment).toBe('production');
});
