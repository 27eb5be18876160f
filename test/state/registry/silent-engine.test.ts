import { expect, test } from 'vitest';
import { capabilitiesAt, levelFor } from '../../../src/shared/replicated/feature-levels.ts';
import { engineSilent } from '../../../src/shared/replicated/nodes/engine-check.ts';
import { adaptPresumption } from '../../../src/state/registry/legacy/older-presumptions.ts';
import { presumptionOf } from '../../../src/state/registry/presumptions.ts';
import { DrainDriver } from './drains/drain-driver.ts';

test('a cold start presumes a container with a silent engine to be up, but only when all members know that rule', () => {
  const hosted = new DrainDriver().host('boot');
  const checks = (hosted.checks ?? []).map((state, at) => (at === 1 ? { ...state, ...engineSilent } : state));
  const silent = { ...hosted, checks };
  const presumeAt = (level: number) => adaptPresumption(presumptionOf(silent), silent, capabilitiesAt(level));
  expect([levelFor.failedChecks, levelFor.failedChecks - 1].map(presumeAt)).toEqual(['up', 'warning']);
});
