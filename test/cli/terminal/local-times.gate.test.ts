import { expect, test } from 'vitest';
import { renderOverview } from '../../../src/cli/commands/cluster/status.ts';
import { renderExplanation } from '../../../src/cli/commands/instances/why.ts';
import type { CommandIo } from '../../../src/cli/terminal/command-io.ts';
import { readsOf, whyOf } from '../../projections/views/verdict/reporters.ts';
import { World } from '../../projections/views/verdict/world.ts';

const timeInUtc = /\d\dT\d\d:/;
const clientTime = '2020-01-01T04:00:00Z';

/** Returns a response without the fields that a member or a gateway of 0.7.0 does not send. */
function omitNewFields<Response>(response: Response): Response {
  const omitted = ['parts', 'statements', 'changes'];
  return JSON.parse(JSON.stringify(response, (key, value) => (omitted.includes(key) ? undefined : value)));
}

function stageOutage(): World {
  const world = new World();
  for (const id of 'ab') world.start(`db/${id}`);
  world.wait(900);
  world.drain('db/a', true, `until ${clientTime}`);
  world.wait(40, 'db/b');
  world.lapse('db/b');
  return world;
}

test('why shows the response of an older member in local time, and with who made each change', async () => {
  const explanation = omitNewFields(await whyOf(stageOutage(), 'db'));
  const text = renderExplanation(explanation, { colour: false } as CommandIo);
  expect(explanation.summary.replaceAll(clientTime, '')).toMatch(timeInUtc);
  expect(text).toContain(clientTime);
  expect(text.replaceAll(clientTime, '')).not.toMatch(timeInUtc);
  expect(text).toMatch(/db +ops \(10\.0\.0\.8\) /);
});

test('status shows the facts of an older member as it shows those of a new member', () => {
  const { overview } = readsOf(stageOutage());
  expect(renderOverview(omitNewFields(overview), false)).toBe(renderOverview(overview, false));
});
