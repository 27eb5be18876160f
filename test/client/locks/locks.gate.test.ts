import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { LockLostError, LockNotAcquiredError, type LockOptions } from '../../../src/client/index.ts';
import type { ManifestClient } from '../../../src/client/manifest-client.ts';
import { startTestRegistry, type TestRegistry } from '../../../src/testing/index.ts';
import { useVirtualTime } from '../../virtual-time.ts';
import { useIdleClock } from '../idle-clock.ts';
import { failureOf, protocols } from '../members.ts';
import { aborted, gate, programAt } from './lock-world.ts';

useVirtualTime();

let registry: TestRegistry;
let count = 0;
const newName = () => `lock-${++count}`;
const patiently = { interval: 10 };

beforeAll(async () => {
  registry = await startTestRegistry();
});
afterAll(() => registry.close());
useIdleClock();

const queued = (client: ManifestClient, name: string, next: readonly string[]) =>
  expect.poll(async () => (await client.locks({ name }))[0]?.next, patiently).toEqual(next);

describe.each(protocols)('over %s', (protocol) => {
  const program = () => programAt(registry, protocol);

  test('waiting clients get a lock in the order of their arrival, with growing tokens', async () => {
    const [{ client }, name] = [await program(), newName()];
    const first = await client.acquireLock(name, { ttl: 600 });
    const order: string[] = [];
    const run = (owner: string) =>
      client.withLock(name, { owner, ttl: 600 }, ({ fencingToken }) => order.push(owner) && fencingToken);
    const second = run('second');
    await queued(client, name, ['second']);
    const third = run('third');
    await queued(client, name, ['second', 'third']);
    expect(await first.release()).toBe(true);
    expect([first.isHeld, first.signal.aborted]).toEqual([false, true]);
    expect(await second).toBeGreaterThan(first.fencingToken);
    expect(await third).toBeGreaterThan(await second);
    expect([order, await client.locks({ name })]).toEqual([['second', 'third'], []]);
  });

  test('a wait that ends leaves the queue, and names the holder', async () => {
    const [{ client }, name] = [await program(), newName()];
    await client.acquireLock(name, { owner: 'first' });
    for (const waitMs of [0, 20]) {
      const error = await failureOf(client.acquireLock(name, { waitMs }));
      expect([error instanceof LockNotAcquiredError, error]).toMatchObject([true, { holder: 'first' }]);
    }
    const ending = new AbortController();
    const waiting = failureOf(client.acquireLock(name, { owner: 'second', signal: ending.signal }));
    await queued(client, name, ['second']);
    ending.abort('enough');
    expect(await waiting).toBe('enough');
    expect(await client.locks({ name })).toMatchObject([{ waiting: 0 }]);
    expect((await client.acquireLock(name, { waitMs: 0, environment: 'staging' })).isHeld).toBe(true);
  });

  test('a revoked holder is notified at once, and the next one begins only after its work has stopped', async () => {
    const [{ client }, name] = [await program(), newName()];
    const [began, told, stopped] = [gate(), gate(), gate()];
    const first = failureOf(
      client.withLock(name, { ttl: 600 }, async ({ signal }) => {
        began.open();
        await aborted(signal);
        told.open();
        await stopped.opened;
      }),
    );
    await began.opened;
    const second = client.acquireLock(name, { owner: 'second', ttl: 600 });
    await queued(client, name, ['second']);
    const fencingToken = Number((await client.locks({ name }))[0]?.holder?.fencing_token);
    const ofOther = await failureOf(client.calls.locks.revoke({ name, fencing_token: fencingToken + 1 }));
    expect(ofOther).toMatchObject({ code: 'not_found', field: 'fencing_token' });
    await client.revokeLock(name);
    await told.opened;
    expect(await client.locks({ name })).toMatchObject([{ holder: { revoked: true }, waiting: 1 }]);
    stopped.open();
    expect(await first).toEqual(new LockLostError(`The lock "${name}" was lost: it was revoked by 127.0.0.1.`));
    expect((await second).isHeld).toBe(true);
    expect(await failureOf(client.revokeLock(newName()))).toMatchObject({ code: 'not_found' });
  });

  test('a renewal reaches another member in time if the first member hangs', async () => {
    const [{ client, proxies }, name] = [await program(), newName()];
    const lock = await client.acquireLock(name, { ttl: 2 });
    const renewed = gate();
    lock.onRenewed = () => lock.ageMs < 600 && proxies[1].accepted > 0 && renewed.open();
    proxies[0].pause();
    await Promise.race([renewed.opened, aborted(lock.signal)]);
    expect(lock.isHeld).toBe(true);
  });

  test('a holder learns that its lease has ended, and a waiting client claims again', async () => {
    const [{ client }, name] = [await program(), newName()];
    const lost = await client.acquireLock(newName(), { ttl: 30 });
    const first = await client.acquireLock(name, { ttl: 600 });
    const second = client.acquireLock(name, { owner: 'second', ttl: 30 });
    await queued(client, name, ['second']);
    await registry.advance(32_000);
    expect(await aborted(lost.signal)).toMatchObject({ message: expect.stringContaining('has ended its lease') });
    await queued(client, name, ['second']);
    await first.release();
    expect((await second).isHeld).toBe(true);
  });

  test('close releases the locks and the waiting claims, but a lock of withLock only after its work', async () => {
    const [{ client }, { client: other }] = [await program(), await program()];
    const [plain, working] = [newName(), newName()];
    const lock = await client.acquireLock(plain, { ttl: 600 });
    const waiting = failureOf(client.acquireLock(plain, { owner: 'second', ttl: 600 }));
    await queued(other, plain, ['second']);
    const [began, stopped] = [gate(), gate()];
    const work = failureOf(client.withLock(working, { ttl: 600 }, () => [began.open(), stopped.opened][1]));
    await began.opened;
    client.close();
    expect([lock.isHeld, await waiting]).toMatchObject([false, { code: 'client_closed' }]);
    await expect.poll(() => other.locks({ name: plain }), patiently).toEqual([]);
    expect(await other.locks({ name: working })).toHaveLength(1);
    stopped.open();
    expect(await work).toBeInstanceOf(LockLostError);
    expect(await other.locks({ name: working })).toEqual([]);
    expect(await failureOf(client.acquireLock(plain))).toMatchObject({ code: 'client_closed' });
  });

  test.each([
    ['job', { ttl: '15' }, 'ttl'],
    ['job', { ttl: 15_000 }, 'ttl'],
    ['job', { ttl: 0 }, 'ttl'],
    ['job', { wait: 5 }, 'wait'],
    ['job', { waitMs: -1 }, 'waitMs'],
    ['job', { environment: 'moon' }, 'environment'],
    ['job', { owner: 7 }, 'owner'],
    ['a/b', {}, 'name'],
    [undefined, {}, 'name'],
  ])('rejects the lock %j with %j', async (name, options, field) => {
    const { client } = await program();
    expect(await failureOf(client.acquireLock(name as string, options as LockOptions))).toMatchObject({ field });
  });
});

test('after a pause of the process, isHeld is false before any timer has run', async () => {
  const { client, skip } = await programAt(registry, 'REST');
  const lock = await client.acquireLock(newName(), { ttl: 100 });
  skip(79_000 - lock.ageMs);
  expect(lock.isHeld).toBe(true);
  skip(1_000);
  expect([lock.isHeld, lock.signal.reason]).toEqual([false, expect.any(LockLostError)]);
});

test('a holder counts from when it sent its request, not from the response', async () => {
  const { client, skip } = await programAt(registry, 'REST');
  const { claim } = client.calls.locks;
  client.calls.locks.claim = (...request) => claim.apply(client.calls.locks, request).finally(() => skip(30_000));
  const lock = await client.acquireLock(newName(), { ttl: 100 });
  skip(50_000);
  expect(lock.isHeld).toBe(false);
});

test('a grant that arrives after the deadline is renewed before the work begins', async () => {
  const { client, skip } = await programAt(registry, 'REST');
  const { claim } = client.calls.locks;
  client.calls.locks.claim = (...request) => claim.apply(client.calls.locks, request).finally(() => skip(90_000));
  expect(await client.withLock(newName(), { ttl: 100 }, ({ isHeld }) => isHeld)).toBe(true);
});

test('withLock releases the lock when its work fails, and reports a loss that aborted a function of Node.js', async () => {
  const [{ client }, name] = [await programAt(registry, 'REST'), newName()];
  await expect(client.withLock(name, () => Promise.reject(new Error('broken')))).rejects.toThrow('broken');
  const revoked = client.withLock(name, { waitMs: 0 }, ({ signal }) =>
    Promise.all([client.revokeLock(name), delay(60_000, null, { signal })]),
  );
  await expect(revoked).rejects.toThrow(LockLostError);
});
