import { expect, test, vi } from 'vitest';
import { HeartbeatGatherer } from '../../src/node/heartbeat-gatherer.ts';
import { Heartbeats } from '../../src/node/heartbeats.ts';
import { systemClock } from '../../src/node/system-environment.ts';
import { Turns } from '../../src/node/turns.ts';
import { RegistryState } from '../../src/registry/registry-state.ts';

test('clients share a limit of heartbeats in batches that are in progress', async () => {
  const state = new RegistryState();
  const gatherer = new HeartbeatGatherer(vi.fn(), vi.fn());
  const heartbeats = new Heartbeats(
    { state: () => state, level: async () => {} },
    gatherer,
    new Turns(systemClock),
    100,
  );
  const send = (client: string, length: number) =>
    heartbeats.renewAll(Array(length).fill({ name: 'billing', id: 'unknown' }), { client }).then(
      ({ failed }) => failed.length,
      ({ code }) => code,
    );
  const results = await Promise.all([send('one', 40), send('one', 40), send('other', 40)]);
  expect(results).toEqual([40, 'service_unavailable', 40]);
  // A batch that is alone always has room.
  expect(await send('one', 150)).toBe(150);
});
