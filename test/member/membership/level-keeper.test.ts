import { expect, test, vi } from 'vitest';
import type { Reports } from '../../../src/member/context/member-context.ts';
import type { FoundingDriver } from '../../../src/member/membership/founding-driver.ts';
import { LevelKeeper } from '../../../src/member/membership/level-keeper.ts';
import { Incidents } from '../../harness/incidents.ts';
import { labelled, play } from '../../state/registry/kept-names/scripts.ts';
import { testContext } from '../test-context.ts';

test('the leader raises the level to 17 only with the kept names of its whole log', () => {
  const stage = play(`${labelled}, start test staging`, new Incidents({}, undefined, 16));
  const { state } = stage;
  const lastIndex = state.appliedIndex + 1;
  const status = { ...testContext().raft.status(), role: 'leader', termOpened: true, lastIndex } as const;
  const propose = vi.fn();
  const context = testContext({ state, propose, raft: { status: () => status } });
  const reports: Pick<Reports, 'featureLevelOf'> = { featureLevelOf: () => 17 };
  const keeper = new LevelKeeper(context, reports as Reports, {} as FoundingDriver);

  keeper.tick();
  expect([keeper.holdsWrites, keeper.atOpening, propose.mock.calls]).toEqual([true, undefined, []]);

  play('crash live', stage);
  keeper.tick();
  const keptNames = [{ service: 'web', environment: 'production' }];
  expect([keeper.holdsWrites, propose.mock.calls]).toEqual([
    false,
    [[{ type: 'raise-level', featureLevel: 17, keptNames }]],
  ]);
});
