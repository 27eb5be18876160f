import { expect, test } from 'vitest';
import { Scheduler } from '../../../src/base/runtime/scheduler.ts';
import { systemClock } from '../../../src/base/runtime/system-environment.ts';
import { Heartbeats } from '../../../src/node/service/heartbeats.ts';
import { Readiness } from '../../../src/node/service/readiness.ts';
import { RegistryWorld } from '../registry-world.ts';

test('clients share a limit of heartbeats in batches that are in progress', async () => {
  const world = new RegistryWorld();
  const scheduler = new Scheduler(systemClock);
  const readiness = new Readiness(world.context, world.founding, world);
  const heartbeats = new Heartbeats(() => world.machine.state, world, readiness, scheduler, world.backlog, 100);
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
