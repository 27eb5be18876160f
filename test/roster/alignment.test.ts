import { beforeEach, expect, test } from 'vitest';
import type { AlignRostersCommand } from '../../src/model/machine.ts';
import { captureOf, stateOf } from '../harness/machine-driver.ts';
import { Stage } from './stage.ts';

let leader: Stage;
let follower: Stage;
const both = (act: (stage: Stage) => void) => [leader, follower].forEach(act);
const digestOf = ({ state }: Stage) => state.rosterDigestAt(state.appliedIndex);
const usualOf = ({ state }: Stage, service: string) => state.rosters.of(service)[0]?.usual;

function forgetRosters(stage: Stage): void {
  Object.assign(stage, { state: stateOf({ ...captureOf(stage.state), rosters: [] }) });
}

function commandsOfLeader(): AlignRostersCommand[] {
  const parts = leader.state.countRosterParts();
  return Array.from({ length: parts }, (_, part) => leader.state.alignmentOf(part, parts) ?? []).flat();
}

const applyAll = (commands: AlignRostersCommand[]) => {
  for (const command of commands) both((stage) => stage.apply(command));
};

beforeEach(() => {
  [leader, follower] = [new Stage(), new Stage()];
  both((stage) => {
    for (const instance of ['web/a', 'web/b', 'web/c', 'gone']) stage.start(instance);
    for (const instance of ['web/c', 'gone']) stage.crash(instance);
  });
});

test('a follower gets what only the leader knows, in as many parts as that needs', () => {
  both((stage) => {
    for (let n = 0; n < 600; n++) stage.start(`job-${n}`);
    for (let n = 0; n < 600; n++) stage.crash(`job-${n}`);
  });
  forgetRosters(follower);
  expect(digestOf(follower)).not.toBe(digestOf(leader));
  const [commands, before] = [commandsOfLeader(), digestOf(leader)];
  expect(commands.length).toBeGreaterThan(2);
  applyAll(commands);
  expect(['web', 'gone', 'job-599'].map((service) => usualOf(follower, service))).toEqual([3, 1, 1]);
  expect([digestOf(leader), digestOf(follower)]).toEqual([before, before]);
});

test('a follower forgets what the leader does not know', () => {
  forgetRosters(leader);
  applyAll(commandsOfLeader());
  expect([usualOf(follower, 'web'), usualOf(follower, 'gone')]).toEqual([2, undefined]);
  expect(digestOf(follower)).toBe(digestOf(leader));
});

test.each<[string, (stage: Stage) => void, object]>([
  ['a crash', (stage) => stage.crash('web/a'), { serving: 1, usual: 3 }],
  [
    'expect',
    (stage) => stage.apply({ type: 'expect', name: 'web', environment: 'production', count: 5 }),
    { serving: 2, usual: 5 },
  ],
])('%s that overtakes the alignment in the log is not undone', (_title, act, roster) => {
  const commands = commandsOfLeader();
  both(act);
  applyAll(commands);
  both(({ state }) => expect(state.rosters.of('web')).toMatchObject([roster]));
});

test('a roster that is too large for the log stays as it is, and the others are aligned', () => {
  both((stage) => stage.apply({ type: 'expect', name: 'web', environment: 'production', count: 1_002 }));
  forgetRosters(follower);
  applyAll(commandsOfLeader());
  expect([usualOf(leader, 'web'), usualOf(follower, 'gone')]).toEqual([1_002, 1]);
});
