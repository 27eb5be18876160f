/** The restart of a server with workers, against a real registry. */

import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { HeldBack, TooEarly } from '../../../src/cli/drain/held-back.ts';
import { drainInstance, InstanceTarget } from '../../../src/cli/drain/instance-target.ts';
import { findHeir } from '../../../src/cli/drain/succession.ts';
import { ManifestClient } from '../../../src/client/index.ts';
import { startTestRegistry, type TestRegistry } from '../../../src/testing/index.ts';
import { ManualTime } from '../../agent/services/manual-time.ts';
import { patienceMs } from '../../harness/wait-for.ts';

const name = 'shop';
let registry: TestRegistry;
let client: ManifestClient;

beforeEach(async () => {
  registry = await startTestRegistry();
  client = new ManifestClient(registry.url);
  for (const id of ['a1', 'a2']) await start(id, 1, 'a');
  await start('b1', 2, 'b');
  await beat('a1', 'a2', 'b1');
});
afterEach(async () => {
  client.close();
  await registry.close();
});

async function nextMillisecond(): Promise<void> {
  const nowMs = Date.now();
  await vi.waitUntil(() => Date.now() > nowMs, { interval: 1, timeout: patienceMs });
}

async function start(id: string, host: number, manifest_server?: string): Promise<void> {
  await nextMillisecond();
  const metadata = { min_up: 1, ...(manifest_server && { manifest_server }) };
  await client.register({ name, id, version: '1.0.0', interfaces: { REST: `http://192.0.2.${host}:80` }, metadata });
}

async function beat(...ids: string[]): Promise<void> {
  await nextMillisecond();
  for (const id of ids) await client.heartbeat({ name, id });
}

const stop = (id: string) => client.deregister({ name, id });
const draining = async () =>
  (await client.getInstances(name)).flatMap(({ id, draining }) => (draining ? id : [])).sort();

function targetOf(id: string, request = {}, time = new ManualTime()): InstanceTarget {
  const context = { client, facilities: time, request, stayUpMs: 0, wallMs: Date.now };
  const ports = { refuses: async () => false, answers: async () => false };
  return new InstanceTarget({ name, id }, { ...context, ...ports, undoLine: () => '', report() {} });
}

/** Lets the run watch the instance for a whole interval of its heartbeats. */
async function watchInterval(target: InstanceTarget, time: ManualTime): Promise<void> {
  for (let second = 0; second < 10; second++) {
    await time.pass(1_000);
    await target.obstacle();
  }
}

it.each([
  ['the same primary', 'a'],
  ['a new primary', 'new'],
])('only a new worker of %s proves the restart, whose end covers all workers', async (_title, server) => {
  const time = new ManualTime();
  const target = targetOf('a1', {}, time);
  await target.drain();
  expect(await draining()).toEqual(['a1', 'a2']);
  expect(await target.isNeeded()).toBe(false);
  await target.confirmTurn();

  await stop('a1');
  expect(await target.obstacle()).toBe('shop/a1 is not registered');
  await beat('a2');
  expect(await target.obstacle()).toBe('shop/a1 is not registered');
  await stop('a2');
  for (const id of ['a3', 'a4']) await start(id, 1, server);
  expect(await target.obstacle()).toBe('shop/a4 has yet to send new heartbeats');
  await beat('a4');
  expect(await target.obstacle(), 'an early heartbeat').toBe('shop/a4 has yet to send new heartbeats');
  await watchInterval(target, time);
  expect(await target.obstacle()).toBeNull();
  expect(await draining()).toEqual(['a3', 'a4']);
  await target.finish();
  expect(await draining()).toEqual([]);
});

it.each([
  ['survives the orderly replacement', true, null],
  ['begins again after the crash', false, 'shop/a5 has yet to send new heartbeats'],
])('the proof of a restart %s of another worker', async (_title, deregisters, obstacle) => {
  const time = new ManualTime();
  const target = targetOf('a1', {}, time);
  await target.drain();
  for (const id of ['a1', 'a2']) await stop(id);
  for (const id of ['a3', 'a4']) await start(id, 1, 'a');
  expect(await target.obstacle()).toBe('shop/a4 has yet to send new heartbeats');
  await watchInterval(target, time);
  if (deregisters) await stop('a3');
  await start('a5', 1, 'a');
  await beat('a4');
  expect(await target.obstacle()).toBe(obstacle);
  await target.finish();
});

it('the id of a worker that has left still names its server, even for the undo', async () => {
  await stop('a2');
  const target = targetOf('a2');
  expect(await target.drain()).toBe('draining');
  expect(await draining()).toEqual(['a1']);
  await target.run.abandon(true);
  expect(await findHeir(client, { name, id: 'a2' })).toEqual({ name, id: 'a1' });
});

it('a restart waits, even without --wait, for the heartbeat that shows an instance to be a peer', async () => {
  await start('peer', 2);
  const target = targetOf('a1', { min_up: 2 });
  await expect(target.drain()).rejects.toThrow(TooEarly);
  await beat('b1');
  expect(await target.drain()).toBe('draining');
  await target.finish();
});

it.each([
  { min_up: 1, warnings: [] },
  { min_up: 2, warnings: [expect.stringContaining('rests on instances that are not checked')] },
])('a restart with min_up $min_up warns only if it needs an unchecked instance', async ({ min_up, warnings }) => {
  await client.register({ name, id: 'c', version: '1.0.0', interfaces: { REST: 'http://192.0.2.3' }, permanent: true });
  const target = targetOf('a1', { min_up });
  await target.drain();
  expect(target.gaps.filter((gap) => gap.includes('minimum'))).toEqual(warnings);
  await target.finish();
});

/** Runs a plain drain of the server a, whose every pause takes a second and ends with `meanwhile`. */
function drainPlainly(min_up: number, meanwhile: () => Promise<void>, through = client) {
  let nowMs = 0;
  const facilities = {
    ...client.calls.facilities,
    monotonicMs: () => nowMs,
    after(_delayMs: number, run: () => void) {
      nowMs += 1_000;
      void meanwhile().then(run);
      return () => {};
    },
  };
  return drainInstance(through, { name, id: 'a1', draining: true, min_up }, { facilities, report() {} });
}

describe.each([
  ['an instance whose address another one has taken', undefined],
  ['a worker whose server has got another one', 'b'],
])('a plain drain that needs %s', (_title, server) => {
  beforeEach(() => start('newer', 2, server));

  it('passes after the heartbeat that shows it to be alive', async () => {
    await beat('newer');
    expect(await drainPlainly(2, () => beat('b1'))).toMatchObject({ draining: true });
  });

  it('is refused when that heartbeat is missed', async () => {
    await expect(drainPlainly(2, async () => {})).rejects.toThrow(HeldBack);
    expect(await draining()).toEqual([]);
  });

  describe('only after another drain has overtaken it', () => {
    let overtaken: ManifestClient;
    beforeEach(async () => {
      await start('c1', 3);
      overtaken = new ManifestClient(registry.url);
      vi.spyOn(overtaken, 'setMaintenance').mockImplementationOnce(async (update) => {
        await client.setMaintenance({ name, id: 'c1', draining: true });
        return client.setMaintenance(update);
      });
    });
    afterEach(() => overtaken.close());

    it('passes after its heartbeat', async () => {
      expect(await drainPlainly(2, () => beat('b1'), overtaken)).toMatchObject({ draining: true });
    });

    it('is refused without its heartbeat, and states the real minimum', async () => {
      await expect(drainPlainly(2, async () => {}, overtaken)).rejects.toMatchObject({ details: { min_up: 2 } });
      expect(await draining()).toEqual(['c1']);
    });
  });
});

describe('beside a server that keeps replacing one of its four workers', () => {
  let replacements = 0;
  /** One worker is replaced, and one other worker sends its heartbeat. So the newest worker is always ahead of two. */
  async function recycle(...living: string[]): Promise<void> {
    await stop(`new-${replacements}`);
    await start(`new-${++replacements}`, 2, 'b');
    await beat(living[replacements % living.length] ?? '');
  }

  beforeEach(async () => {
    replacements = 0;
    for (const id of ['b2', 'b3']) await start(id, 2, 'b');
    await beat('b2', 'b3');
    await start('new-0', 2, 'b');
  });

  it('a plain drain passes once each worker has sent a heartbeat', async () => {
    expect(await drainPlainly(4, () => recycle('b1', 'b2', 'b3'))).toMatchObject({ draining: true });
  });

  it('a plain drain does not count a worker that was killed before it began', async () => {
    await expect(drainPlainly(4, () => recycle('b1', 'b2'))).rejects.toMatchObject({ details: { counting_total: 3 } });
  });

  /** The newest worker sends one heartbeat, and is killed and replaced. So the server never has more than four workers. */
  async function crash(): Promise<void> {
    await beat('b1', 'b2', 'b3', `new-${replacements}`);
    await start(`new-${++replacements}`, 2, 'b');
  }

  it('a plain drain does not count the workers of a crash loop', async () => {
    await crash();
    await expect(drainPlainly(5, crash)).rejects.toThrow(HeldBack);
  });

  it('a restart does not count the workers of a crash loop', async () => {
    const target = targetOf('a1', { min_up: 5 });
    for (let round = 0; round < 4; round++) {
      await crash();
      await expect(target.drain()).rejects.toThrow(TooEarly);
    }
  });

  it('a restart gets its turn once each worker has sent a heartbeat, and keeps it', async () => {
    const target = targetOf('a1', { min_up: 4 });
    for (const _ of ['b1', 'b2', 'b3']) {
      await expect(target.drain()).rejects.toThrow(TooEarly);
      await recycle('b1', 'b2', 'b3');
    }
    expect(await target.drain()).toBe('draining');
    await recycle('b1', 'b2', 'b3');
    await target.confirmTurn();
    await target.finish();
  });
});

it.each([
  ['an instance', undefined, false],
  ['an instance that the registry takes for dead', undefined, true],
  ['a worker', 'b', false],
])('a plain drain does not wait for %s, if it does not need it', async (_title, server, beats) => {
  await start('newer', 2, server);
  if (beats) await beat('newer');
  const pause = vi.fn(async () => {});
  expect(await drainPlainly(1, pause)).toMatchObject({ draining: true });
  expect(pause).not.toHaveBeenCalled();
});
