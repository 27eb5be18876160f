import { beforeEach, describe, expect, it } from 'vitest';
import { sleep } from '../../../src/client/calls/facilities.ts';
import type { CheckRecord } from '../../../src/shared/replicated/checks/checks.ts';
import { RegistryError } from '../../../src/shared/replicated/errors.ts';
import { ScriptedRegistry } from './scripted-registry.ts';

const checkOf = (id: string, type: CheckRecord['type'], interval: number): CheckRecord => ({
  ...{ id, type, target: '', interval, timeout: 5 },
  ...{ status: 'passing', output: '', since: 'before' },
});

let registry: ScriptedRegistry;
const pass = (durationMs: number) => registry.time.pass(durationMs);

beforeEach(() => {
  registry = new ScriptedRegistry();
  for (const id of ['b-2', 'b-3']) registry.register(id);
});

describe('the restart of an instance of a source', () => {
  let silentSince: string | undefined;

  beforeEach(() => {
    silentSince = undefined;
    registry.sources = () => [{ name: 'k8s', takeover_after: 15, synced_at: silentSince ?? registry.now }];
    registry.register('b-1', { source: 'k8s' });
  });

  it('ends after unhealthy_after while the sync works', async () => {
    const run = registry.start();
    await pass(34_000);
    expect(run.end).toBe(null);
    await pass(3_000);
    expect(run.end).toBe('done');
  });

  it('waits for a silent sync, and then observes the instance again', async () => {
    const run = registry.start();
    await pass(30_000);
    silentSince = registry.now;
    await pass(200_000);
    expect(run.lines.at(-1)).toContain('billing/b-1 cannot prove that it works while the sync of k8s is silent');
    silentSince = undefined;
    await pass(29_000);
    expect([run.end, registry.draining]).toEqual([null, ['b-1']]);
    await pass(3_000);
    expect([run.end, registry.draining]).toEqual(['done', []]);
  });

  it('ends with one warning if its token may not read the sources', async () => {
    registry.sources = () => new RegistryError('forbidden', 'This token is limited.');
    const run = registry.start();
    await pass(37_000);
    expect(run.end).toBe('done');
    expect(run.lines.filter((line) => line.includes('may not read the sources'))).toHaveLength(1);
  });
});

it('a silence of the agent costs a rare check only its length and at most a minute', async () => {
  const beat = async (times: number) => {
    for (let i = 0; i < times; i++) await registry.heartbeat('b-1');
  };
  registry.register('b-1', { checks: [checkOf('serfHealth', 'ttl', 10), checkOf('disk', 'reported', 600)] });
  const run = registry.start();
  await beat(60);
  await pass(4_000);
  await beat(6);
  expect(run.end).toBe(null);
  await beat(2);
  expect(run.end).toBe('done');
});

describe('the restart of an instance that the members probe', () => {
  let readMs: number;

  beforeEach(() => {
    readMs = 0;
    registry.register('b-1', { checks: [checkOf('http', 'http', 10)] });
    const { getInstances } = registry.client;
    registry.client.getInstances = async (...query) => {
      if (readMs > 0) await sleep(registry.time, readMs);
      return getInstances(...query);
    };
  });

  it('ends although every read is slow', async () => {
    readMs = 4_000;
    const run = registry.start();
    await pass(120_000);
    expect(run.end).toBe('done');
  });

  it('observes the instance again after a read has waited for an election', async () => {
    const run = registry.start();
    await pass(20_000);
    readMs = 5_000;
    await pass(1_000);
    readMs = 0;
    await pass(20_000);
    expect(run.end).toBe(null);
    await pass(3_000);
    expect(run.end).toBe('done');
  });
});
