import { expect, it } from 'vitest';
import { servingSteps } from '../../src/ui/pages/service/serving-steps.ts';
import { stepsFrom } from '../../src/ui/parts/marked-steps.ts';
import { instancesOf, startWith } from './registry.ts';

it('counts the serving instances through drains and removals, wherever the page of the history begins', async () => {
  await using registry = await startWith(instancesOf('web', 3));
  const drain = (id: string, draining: boolean) => registry.setMaintenance({ name: 'web', id, draining });
  await drain('web-1', true);
  await registry.deregister({ name: 'web', id: 'web-2' });
  await drain('web-3', true);
  await drain('web-1', false);
  const truth = [1, 2, 3, 2, 1, 0, 1];
  // The removal of a drained instance is a change, but no step.
  await registry.deregister({ name: 'web', id: 'web-3' });
  const instances = await registry.getInstances('web');
  for (let limit = 1; limit <= truth.length + 1; limit++) {
    const steps = servingSteps(instances, await registry.history({ services: ['web'], limit }));
    expect(steps.map(({ serving }) => serving)).toEqual(truth.slice(-limit));
  }
});

it('begins a chart with the number that served at its start', () => {
  const steps = [1, 2, 3].map((serving) => ({ atMs: serving * 10, serving }));
  expect(stepsFrom(25, steps)).toEqual([{ atMs: 25, serving: 2 }, steps[2]]);
  expect(stepsFrom(5, steps)).toEqual(steps);
});
