import { expect, test } from 'vitest';
import { faultsNamed } from '../../chaos/catalogue.ts';
import { describeRun } from '../../chaos/report.ts';
import { runChaos } from '../../chaos/run.ts';
import { isLongRun } from '../../long-run.ts';

/** These faults need real processes and sockets. `npm run chaos` has all faults, and more time. */
const faultsOfGate = [
  'kill-leader',
  'kill-leader',
  'kill-all',
  'pause-leader',
  'partition-one-way',
  'cut-clients',
  'passing-clients',
  'slow-disk',
];

/** In the gate, the simulator and `healing.gate.test.ts` cover these faults. */
const furtherFaults = [
  'kill-leader',
  'kill-leader',
  'partition-partial',
  'slow-network',
  'flipped-byte',
  'clock-jumps',
];

const faults = isLongRun ? [...faultsOfGate, ...furtherFaults] : faultsOfGate;

test('clients of every kind see one linearizable history while members and connections fail', async () => {
  const seed = 'gate';
  console.log(`npm run chaos -- --seed ${seed} --faults ${faults.join(',')}`);
  const report = await runChaos({
    seed,
    members: 3,
    faults: faultsNamed(faults),
    watchers: 100,
    lastsMs: null,
    say: (line) => console.log(line),
  });
  console.log(describeRun(report));
  expect(report.violations).toEqual([]);
  expect(report.verdict).toBe('passed');
  // Without reconnections and changes nothing could have gone wrong.
  expect(report.observers?.reconnections).toBeGreaterThan(50);
  expect(report.observers?.changes).toBeGreaterThan(500);
  expect(report.observers?.pythonCalls).toBeGreaterThan(50);
}, 900_000);
