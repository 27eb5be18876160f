import { expect, test } from 'vitest';
import { engineSilent } from '../../../src/shared/replicated/nodes/engine-check.ts';
import { presumptionOf } from '../../../src/state/registry/presumptions.ts';
import { DrainDriver } from './drains/drain-driver.ts';

test('a cold start presumes a container with a silent engine to be up, but only when all members know that rule', () => {
  const hosted = new DrainDriver().host('boot');
  const checks = (hosted.checks ?? []).map((state, at) => (at === 1 ? { ...state, ...engineSilent } : state));
  expect([true, false].map((hasLevel) => presumptionOf({ ...hosted, checks }, hasLevel))).toEqual(['up', 'warning']);
});
