import { expect, it } from 'vitest';
import { describeIdInUse } from '../../../src/cli/drain/second-id.ts';
import { newRecord } from '../../../src/state/registry/catalog/views.ts';
import { ofRun } from '../../state/registry/drains/drain-driver.ts';
import { keyOf, Programs, type Variant } from '../../state/registry/drains/programs-driver.ts';

it.each<[string, Variant, number]>([
  ['nothing', {}, 0],
  ['the target of its check', { check: 'http://localhost:8002/', isMarked: true }, 0],
  ['an entry of Meta', { Meta: { commit: '5f1c' } }, 1],
])('a restart warns only of an id in use that may be its process, if that id differs in %s', (_, variant, warnings) => {
  const machine = new Programs('an agent').add('a1 b1').add('a2', variant);
  machine.change('a2', ofRun('r'));
  const records = machine.listed.map(newRecord);
  const restarting = records.filter(({ id }) => id === keyOf('a2'));
  expect(restarting.flatMap((own) => describeIdInUse(own, records))).toHaveLength(warnings);
});
