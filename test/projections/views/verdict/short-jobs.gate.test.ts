import { expect, test } from 'vitest';
import { inOneGo } from '../../../../src/shared/base/slices.ts';
import { findingVerdict } from '../../../harness/verdicts.ts';
import { World } from './world.ts';

test.each([
  ['exit code 0', 'stopped'],
  [undefined, 'flapping'],
])('a job that ends four times with the reason %s is %s', (reason, state) => {
  const world = new World();
  for (let run = 0; run < 4; run++) {
    world.start(`job/run-${run}`);
    world.wait(1);
    world.stop(`job/run-${run}`, reason);
    world.wait(1);
  }
  expect(inOneGo(findingVerdict(world.records, 'job')).state).toBe(state);
});

test('a later success ends the failure of a job whose runs overlap', () => {
  const world = new World();
  world.start('job/run-0');
  for (const [run, code] of [0, 1, 0, 0].entries()) {
    world.start(`job/run-${run + 1}`);
    world.wait(5);
    world.stop(`job/run-${run}`, `exit code ${code}`);
    world.wait(1);
  }
  expect(inOneGo(findingVerdict(world.records, 'job'))).toMatchObject({ state: 'up', failed: 0 });
});
