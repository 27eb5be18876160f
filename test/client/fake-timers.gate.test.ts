import { expect, onTestFinished, test, vi } from 'vitest';
import { ManifestClient } from '../../src/client/index.ts';
import { startTestRegistry } from '../../src/testing/index.ts';
import { patienceMs } from '../harness/wait-for.ts';

test('a test can replace the timers of a program that uses the test registry', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  await using registry = await startTestRegistry();
  using client = new ManifestClient(registry.url);
  const kept = await client.keepRegistered({ name: 'billing', version: '1.0.0', interfaces: { CLI: 'billing' } });
  using view = await client.follow().ready();
  expect(view.get('billing')).toMatchObject([{ id: kept.id, status: 'up' }]);
  await registry.advance(31_000);
  expect(await client.list()).toMatchObject([{ status: 'unhealthy' }]);
  // The next heartbeat.
  await vi.advanceTimersByTimeAsync(10_000);
  await vi.waitFor(async () => expect(await client.list()).toMatchObject([{ status: 'up' }]), patienceMs);
  // Advances the timers, too: a lost connection is replaced after a pause.
  const stopped = vi.fn();
  void kept.stop().then(stopped);
  await vi.waitFor(
    () => expect(stopped).toHaveBeenCalledWith(expect.objectContaining({ outcome: 'deregistered' })),
    patienceMs,
  );
});

test('a test can replace the timers after it has started the test registry', async () => {
  await using registry = await startTestRegistry();
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  using client = new ManifestClient(registry.url);
  await client.register({ name: 'billing', version: '1.0.0', interfaces: { CLI: 'billing' } });
  expect(await client.list()).toMatchObject([{ status: 'up' }]);
  await registry.advance(31_000);
  expect(await client.list()).toMatchObject([{ status: 'unhealthy' }]);
});
