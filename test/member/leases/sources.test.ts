import { expect, test } from 'vitest';
import { levelFor } from '../../../src/shared/replicated/feature-levels.ts';
import { captureOf } from '../../harness/machine-driver.ts';
import { changing, opening, putOf } from '../../state/registry/sources/source-commands.ts';
import { LeaseWorld } from './lease-world.ts';

test('a source ages by the lease clock, across an outage and a change of the leader', () => {
  const world = new LeaseWorld();
  world.append({ type: 'raise-level', featureLevel: levelFor.sources });
  world.append(opening('prod', { times: { takeover_after: 5, unknown_after: 100, remove_after: 200 } }));
  const leaseId = captureOf(world.state).sources[0]?.holder?.leaseId ?? 0;
  world.append(changing('prod', leaseId, { puts: [putOf('prod', 'a', { name: 'svc' })], inSync: true }));
  world.pass(70_000);
  expect(world.keeper.scheduled).toBe(0);
  world.raft = { ...world.raft, quorumContactAgeTicks: 100 };
  world.pass(300_000);
  world.raft = { ...world.raft, quorumContactAgeTicks: 0 };
  world.lead();
  const changes = [world.untilChange('prod-a'), world.untilChange('prod-a')];
  expect(changes.map(({ to, afterMs }) => [to, Math.round(afterMs / 5_000) * 5])).toEqual([
    ['unknown', 30],
    ['gone', 100],
  ]);
  expect([world.expiries, world.keeper.scheduled, world.state.sources.size]).toEqual([2, 0, 0]);
});
