import { expect, test } from 'vitest';
import { timeLimit } from '../../background/time-limit.ts';
import { throughSnapshot } from '../../harness/machine-driver.ts';
import { Stage } from './stage.ts';

test('a flood of departures is forgotten before the alarm of a quiet service', { timeout: timeLimit(120_000) }, () => {
  const stage = new Stage();
  stage.start('web/a', { host: 'host-a' });
  stage.wait(86_400);
  stage.crash('web/a');
  for (let job = 0; job < 51_000; job++) stage.start(`flood/i${job}`);
  for (let job = 0; job < 25_000; job++) stage.crash(`flood/i${job}`);
  expect(throughSnapshot(stage.state).rosters.of('flood')[0]?.usual).toBe(51_000);
  for (let job = 25_000; job < 51_000; job++) stage.crash(`flood/i${job}`);
  expect(stage.verdict()).toMatchObject({ state: 'down', failed: 1 });
  expect(stage.verdict('flood').state).toBe('down');
  expect(stage.verdict('flood').failed).toBeLessThan(30_000);
});
