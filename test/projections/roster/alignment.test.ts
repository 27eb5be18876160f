import { beforeEach, expect, onTestFinished, test } from 'vitest';
import { lostLine } from '../../../src/projections/roster/stored-rosters.ts';
import type { AlignRostersCommand } from '../../../src/shared/replicated/machine.ts';
import { tolerateGuardedErrors } from '../../harness/invariants.ts';
import { captureOf, stateOf } from '../../harness/machine-driver.ts';
import { Stage } from './stage.ts';

let sender: Stage;
let receiver: Stage;
const both = (act: (stage: Stage) => void) => [sender, receiver].forEach(act);
const digestOf = ({ state }: Stage) => state.rostersAt(state.appliedIndex)?.digest;
const usualOf = ({ state }: Stage, service: string) => state.rosters.of(service)[0]?.usual;

function forgetRosters(stage: Stage): void {
  onTestFinished(tolerateGuardedErrors());
  Object.assign(stage, { state: stateOf({ ...captureOf(stage.state), rosters: [lostLine(undefined)] }) });
}

function commandsOfSender(): AlignRostersCommand[] {
  const parts = sender.state.countRosterParts();
  return Array.from({ length: parts }, (_, part) => sender.state.alignmentOf(part, parts) ?? []).flat();
}

const applyAll = (commands: AlignRostersCommand[]) => {
  for (const command of commands) both((stage) => stage.apply(command));
};

beforeEach(() => {
  [sender, receiver] = [new Stage(), new Stage()];
  both((stage) => {
    for (const instance of ['web/a', 'web/b', 'web/c', 'gone']) stage.start(instance);
    for (const instance of ['web/c', 'gone']) stage.crash(instance);
  });
});

test('a receiver gets what only the sender knows, in as many parts as that needs', () => {
  both((stage) => {
    for (let n = 0; n < 600; n++) stage.start(`job-${n}`);
    for (let n = 0; n < 600; n++) stage.crash(`job-${n}`);
  });
  forgetRosters(receiver);
  expect(digestOf(receiver)).not.toBe(digestOf(sender));
  const [commands, before] = [commandsOfSender(), digestOf(sender)];
  expect(commands.length).toBeGreaterThan(2);
  applyAll(commands);
  expect(['web', 'gone', 'job-599'].map((service) => usualOf(receiver, service))).toEqual([3, 1, 1]);
  expect([digestOf(sender), digestOf(receiver)]).toEqual([before, before]);
});

test('a receiver forgets what the sender does not know', () => {
  forgetRosters(sender);
  applyAll(commandsOfSender());
  expect([usualOf(receiver, 'web'), usualOf(receiver, 'gone')]).toEqual([2, undefined]);
  expect(digestOf(receiver)).toBe(digestOf(sender));
});

test.each<[string, (stage: Stage) => void, object]>([
  ['a crash', (stage) => stage.crash('web/a'), { serving: 1, usual: 3 }],
  [
    'expect',
    (stage) => stage.apply({ type: 'expect', name: 'web', environment: 'production', count: 5 }),
    { serving: 2, usual: 5 },
  ],
])('%s that overtakes the alignment in the log is not undone', (_title, act, roster) => {
  const commands = commandsOfSender();
  both(act);
  applyAll(commands);
  both(({ state }) => expect(state.rosters.of('web')).toMatchObject([roster]));
});

test('a retired service with a failed instance stays retired', () => {
  both((stage) => {
    stage.start('old');
    stage.lapse('old');
    stage.apply({ type: 'expect', name: 'old', environment: 'production', count: 0 });
    stage.wait(1);
  });
  forgetRosters(receiver);
  expect(usualOf(receiver, 'old')).toBe(1);
  applyAll(commandsOfSender());
  both(({ state }) => expect(state.rosters.of('old')).toEqual([]));
});

test('a roster that is too large for the log stays as it is, and the others are aligned', () => {
  both((stage) => stage.apply({ type: 'expect', name: 'web', environment: 'production', count: 1_002 }));
  both((stage) => stage.wait(1));
  forgetRosters(receiver);
  applyAll(commandsOfSender());
  expect([usualOf(sender, 'web'), usualOf(receiver, 'gone')]).toEqual([1_002, 1]);
});

test('the boot of a node that overtakes the alignment in the log is not undone', () => {
  both((stage) => {
    stage.startAgent('host-d', 'first');
    stage.start('web/d', { host: 'host-d' });
    stage.wait(3_600);
    stage.stop('web/d', 'stopped by SIGTERM');
  });
  const commands = commandsOfSender();
  both((stage) => stage.startAgent('host-d', 'second'));
  applyAll(commands);
  both(({ state }) => expect(state.rosters.of('web')[0]?.vacancies.get('d')?.kind).toBe('awaited'));
});

test('a job that ends meanwhile keeps its vacancy, and does not hold up the other vanished services', () => {
  both((stage) => stage.start('job'));
  forgetRosters(receiver);
  const commands = commandsOfSender();
  both((stage) => stage.crash('job'));
  applyAll(commands);
  expect(['gone', 'job'].map((service) => usualOf(receiver, service))).toEqual([1, 1]);
});
