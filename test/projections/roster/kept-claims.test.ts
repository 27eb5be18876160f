import { describe, expect, onTestFinished, test } from 'vitest';
import { claimsOn } from '../../../src/member/service/claims.ts';
import { maxTimedEntries } from '../../../src/projections/roster/claim-table.ts';
import type { ProjectedState } from '../../../src/projections/roster/projected-state.ts';
import { lostLine } from '../../../src/projections/roster/stored-rosters.ts';
import { levelFor } from '../../../src/shared/replicated/feature-levels.ts';
import type { Environment } from '../../../src/shared/replicated/records.ts';
import { Incidents } from '../../harness/incidents.ts';
import { tolerateGuardedErrors } from '../../harness/invariants.ts';
import { captureOf, stateOf, throughSnapshot } from '../../harness/machine-driver.ts';
import { testContext } from '../../member/test-context.ts';

const preview = 'pr-12-on-staging';
const [minute, hour, day] = [60, 3_600, 86_400];
const levelOfRelease = levelFor.keptClaims - 1;

const claimsIn = (state: ProjectedState) => claimsOn(testContext({ state }), 'web', { named: [preview] });
const digestOf = (state: ProjectedState) => state.rostersAt(state.appliedIndex)?.digest;

/** Plays acts such as `start live production`, `wait 600` or `expect 0 production` on the service `web`. */
function play(script: string, stage = new Incidents()): Incidents {
  for (const act of script.split(', ')) {
    const [verb, subject = '', named] = act.split(' ');
    const [instance, environment] = [`web/${subject}`, named as Environment];
    if (verb === 'start') stage.start(instance, { host: subject, ...(environment && { environment }) });
    else if (verb === 'stop') stage.stop(instance, 'stopped by SIGTERM');
    else if (verb === 'crash') stage.crash(instance);
    else if (verb === 'fail') stage.lapse(instance);
    else if (verb === 'expire') stage.lapse(instance, 'removed');
    else if (verb === 'drain') stage.drain(instance);
    else if (verb === 'wait') stage.wait(Number(subject));
    else if (verb === 'restart') stage.newTerm(true);
    else if (verb === 'expect') stage.apply({ type: 'expect', name: 'web', environment, count: Number(subject) });
    else throw new Error(`${act} is no act.`);
  }
  return stage;
}

const beside = 'start live, start test staging';
const labelled = 'start live production';
const outage = `${labelled}, start test staging, stop live`;
const longOutage = `${labelled}, start test staging, wait ${hour}, stop live`;
/** The instance `live` stays drained. Its replacement has taken its place in the roster, and has left again. */
const replaced = (servedSeconds: number) =>
  `${beside}, wait ${servedSeconds}, drain live, start next, wait 1, stop next, wait ${8 * day}`;
const crashed = `start own ${preview}, crash own`;

const cases: [sentence: string, script: string, claims: string][] = [
  ['a labelled instance claims', 'start a development, start b staging', 'staging development'],
  ['an unhealthy labelled instance claims', `${labelled}, fail live`, 'production'],
  ['a healthy unlabelled instance claims production', 'start live', 'production'],
  ['a drained unlabelled instance claims production', 'start live, drain live', 'production'],
  ['an unhealthy unlabelled instance does not claim', `${beside}, fail live`, 'staging'],
  ['a restart of the cluster makes no instance healthy', `${beside}, fail live, restart`, 'staging'],
  ['staging keeps no claim', `start test staging, wait ${day}, crash test`, ''],

  ['production keeps no claim before ten minutes', `${beside}, wait ${10 * minute - 1}, crash live`, 'staging'],
  ['production keeps it after ten minutes', `${beside}, wait ${10 * minute}, stop live`, 'production staging'],
  [
    'it keeps it while it is unhealthy',
    `${beside}, wait ${10 * minute}, fail live, wait ${9 * day}`,
    'production staging',
  ],
  [
    'development counts too',
    `start live, start a development, wait ${10 * minute}, fail live`,
    'production development',
  ],
  ['a drained production counts', `${beside}, drain live, wait ${10 * minute}, stop live`, 'production staging'],
  ['a drained staging counts', `${beside}, drain test, wait ${10 * minute}, stop live`, 'production staging'],
  [
    'the ten minutes need not be the last',
    `${beside}, wait ${10 * minute}, stop test, wait ${hour}, stop live`,
    'production',
  ],
  ['time alone does not count', `start live, wait ${day}, start test staging, crash live`, 'staging'],
  ['time beside a preview does not count', `start live, start own ${preview}, wait ${day}, crash live`, preview],

  ['a labelled instance that stops beside staging', outage, 'production staging'],
  ['a labelled instance that crashes alone', `${labelled}, crash live`, 'production'],
  ['a labelled instance that expires alone', `${labelled}, expire live`, 'production'],
  ['a labelled instance that stops after an hour', `${labelled}, wait ${hour}, stop live`, 'production'],
  ['a brief and clean run alone leaves no claim', `${labelled}, wait ${hour - 1}, stop live`, ''],
  ['an instance that takes another label leaves no claim', `${labelled}, start live staging`, 'staging'],

  ['a kept claim lasts an hour', `${outage}, wait ${hour - 1}`, 'production staging'],
  ['a kept claim ends after an hour', `${outage}, wait ${hour}`, 'staging'],
  ['the claim of a long run lasts seven days', `${longOutage}, wait ${7 * day - 1}`, 'production staging'],
  ['the claim of a long run ends after seven days', `${longOutage}, wait ${7 * day}`, 'staging'],
  ['a kept claim survives a restart of the cluster', `${outage}, restart`, 'production staging'],
  ['an ended claim must be earned again', `${outage}, wait ${hour}, start live, crash live`, 'staging'],

  ['a replaced instance leaves a claim', `${replaced(10 * minute)}, stop live, wait ${hour - 1}`, 'production staging'],
  ['that claim ends after an hour', `${replaced(10 * minute)}, stop live, wait ${hour}`, 'staging'],
  ['it lasts seven days after a long run', `${replaced(hour)}, stop live, wait ${7 * day - 1}`, 'production staging'],
  ['it then ends too', `${replaced(hour)}, stop live, wait ${7 * day}`, 'staging'],
  ['a replaced instance leaves it by failing', `${replaced(hour)}, fail live, wait ${day}`, 'production staging'],
  [
    'it outlasts a roster that has ended',
    `${replaced(hour)}, expect 1 production, wait ${8 * day}, stop live`,
    'production staging',
  ],
  [
    'a later instance takes that claim over',
    `${replaced(10 * minute)}, stop live, wait ${hour - 2}, start third, wait 3, stop third, wait ${hour - 1}`,
    'production staging',
  ],
  [
    'a replaced instance earns a claim beside a later staging',
    `start live, drain live, start next, stop next, wait ${hour}, start test staging, wait ${10 * minute}, stop live`,
    'production staging',
  ],
  ['expect 0 ends the claim of a replaced instance', `${replaced(hour)}, stop live, expect 0 production`, 'staging'],
  [
    'a drain and a stop after expect 0 leave no claim',
    `${labelled}, start test staging, wait ${hour}, expect 0 production, drain live, wait 5, stop live`,
    'staging',
  ],

  ['a preview keeps its claim after a crash', `${crashed}, wait ${hour - 1}`, preview],
  ['a preview keeps its claim after an expiry', `start own ${preview}, expire own`, preview],
  ["a preview's claim ends after an hour", `${crashed}, wait ${hour}`, ''],
  ['a preview keeps no claim after a clean stop', `start own ${preview}, stop own`, ''],
  ['a clean stop ends the claim of an earlier crash', `${crashed}, start own ${preview}, stop own`, ''],
  ['the last instance of a preview decides', `start other ${preview}, ${crashed}, stop other`, ''],

  ["expect 0 ends production's claim", `${longOutage}, expect 0 production`, 'staging'],
  ['it does so beside a failed instance', `${beside}, wait ${hour}, fail live, expect 0 production`, 'staging'],
  [
    'the last stop after expect 0 leaves no claim',
    `${labelled}, start test staging, wait ${hour}, expect 0 production, stop live`,
    'staging',
  ],
  ['another number ends no claim', `${outage}, expect 2 production`, 'production staging'],
  ["expect 0 ends a preview's claim", `${crashed}, expect 0 ${preview}`, ''],
  ['expect 0 ends no other claim', `${outage}, ${crashed}, expect 0 staging`, `production staging ${preview}`],
];

test.each(cases)('%s', (_, script, claims) => {
  expect(claimsIn(play(script).state).join(' ')).toBe(claims);
});

test.each(cases)('with a snapshot after each act, %s', (_, script, claims) => {
  const [stage, plain] = [new Incidents(), play(script)];
  for (const act of script.split(', ')) Object.assign(stage, { state: throughSnapshot(play(act, stage).state) });
  expect(claimsIn(stage.state).join(' ')).toBe(claims);
  expect(stage.state.rosters.claims.changes).toEqual(plain.state.rosters.claims.changes);
  expect(digestOf(stage.state)).toBe(digestOf(plain.state));
});

test.each(['', 'production', 'staging', preview])(
  'a service that has only the environment "%s" notes no change',
  (own) => {
    const script = `start a ${own}, start b ${own}, wait ${hour}, fail a, crash b, expire a, wait ${8 * day}`;
    const { claims } = play(script).state.rosters;
    expect([claims.changes.size, claims.kept.size, claims.takeChangedServices()]).toEqual([0, 0, []]);
  },
);

describe('an upgrade', () => {
  const released = (script: string) => play(script, new Incidents({}, undefined, levelOfRelease));

  function upgraded(script: string): Incidents {
    const stage = released(script);
    Object.assign(stage, { state: throughSnapshot(stage.state) });
    stage.apply({ type: 'raise-level', featureLevel: levelFor.keptClaims });
    return stage;
  }

  test('shows the members of the older release no claim in a snapshot, in an alignment or in the digest', () => {
    const { state } = released(`${outage}, ${crashed}`);
    expect(claimsIn(state)).toEqual(['production', 'staging', preview]);
    expect(JSON.stringify([captureOf(state).rosters, state.alignmentOf(0, 1)])).not.toMatch(/claim/i);
    expect(digestOf(state)).toBe(digestOf(throughSnapshot(state)));
  });

  test.each([
    [`${beside}, wait ${10 * minute}`, 'crash live', 'production staging'],
    [`${beside}, wait ${10 * minute}, fail live`, 'wait 1', 'production staging'],
    [`${beside}, wait ${hour}, expire live`, `wait ${day}`, 'production staging'],
    [`${labelled}, crash live`, 'start test staging', 'production staging'],
    [outage, 'wait 1', 'production staging'],
    [outage, `wait ${hour}`, 'staging'],
    [`${beside}, stop live, wait ${10 * minute}`, 'wait 1', 'staging'],
    [`start live, wait ${day}, crash live, start test staging, wait ${hour}`, 'wait 1', 'staging'],
    [`${labelled}, stop live`, 'start test staging', 'staging'],
  ])('after "%s" and before "%s" gives the claims "%s"', (before, after, claims) => {
    expect(claimsIn(throughSnapshot(play(after, upgraded(before)).state)).join(' ')).toBe(claims);
  });
});

describe('an alignment', () => {
  function align(sender: Incidents, receiver: Incidents): void {
    const parts = sender.state.countRosterParts();
    const commands = Array.from({ length: parts }, (_, part) => sender.state.alignmentOf(part, parts) ?? []).flat();
    for (const command of commands) for (const stage of [sender, receiver]) stage.apply(command);
  }

  function withoutRosters(script: string): Incidents {
    const stage = play(script);
    onTestFinished(tolerateGuardedErrors());
    return Object.assign(stage, { state: stateOf({ ...captureOf(stage.state), rosters: [lostLine(undefined)] }) });
  }

  const script = `${outage}, ${crashed}`;

  test('gives a member the claims that it lacks, and names the service', () => {
    const [sender, receiver] = [play(script), withoutRosters(script)];
    align(sender, receiver);
    expect(claimsIn(receiver.state)).toEqual(['production', 'staging', preview]);
    expect(receiver.state.rosters.claims.takeChangedServices()).toEqual(['web']);
    expect(digestOf(receiver.state)).toBe(digestOf(sender.state));
  });

  test('ends the claims that the sender lacks, which the digest shows', () => {
    const [sender, receiver] = [withoutRosters(crashed), play(crashed)];
    expect(digestOf(receiver.state)).not.toBe(digestOf(sender.state));
    align(sender, receiver);
    expect(claimsIn(receiver.state)).toEqual([]);
    expect(digestOf(receiver.state)).toBe(digestOf(sender.state));
  });

  test('keeps the claims during an upgrade, when its parts have none', () => {
    const staged = () => play(script, new Incidents({}, undefined, levelOfRelease));
    const receiver = staged();
    align(staged(), receiver);
    expect(claimsIn(receiver.state)).toEqual(['production', 'staging', preview]);
  });
});

test('an invalid line of a snapshot loses only its own claim', () => {
  onTestFinished(tolerateGuardedErrors());
  const capture = captureOf(play(`${outage}, ${crashed}`).state);
  const rosters = capture.rosters.map((line) => JSON.parse(JSON.stringify(line).replace(preview, 'moon')));
  expect(claimsIn(stateOf({ ...capture, rosters }))).toEqual(['production', 'staging']);
});

test("a preview's claim from a clock that was ahead ends an hour after the clock has returned", () => {
  const stage = play(`wait ${300 * day}, ${crashed}`);
  stage.wallMs -= 300 * day * 1_000;
  expect(claimsIn(play(`wait 0, wait ${hour - 1}`, stage).state)).toEqual([preview]);
  expect(claimsIn(play('wait 1', stage).state)).toEqual([]);
});

test("production's claim from a clock that was ahead ends seven days after the clock has returned", () => {
  const stage = play(`wait ${300 * day}, ${replaced(hour)}, stop live, wait 1`);
  stage.wallMs -= 300 * day * 1_000;
  expect(claimsIn(play(`wait 0, wait ${7 * day - 1}`, stage).state)).toEqual(['production', 'staging']);
  expect(claimsIn(play('wait 1', stage).state)).toEqual(['staging']);
});

test('production is never among the previews that have lost an instance', () => {
  const { claims } = play(`${replaced(hour)}, stop live, ${crashed}`).state.rosters;
  expect(claims.ofPreviews.map(({ environment }) => environment)).toEqual([preview]);
});

test('too many crashed previews lose the oldest claims, and production loses none', () => {
  const stage = play(`${outage}, ${crashed}`);
  const capture = captureOf(stage.state);
  const untilMs = stage.wallMs + (hour + 1) * 1_000;
  const flood = Array.from({ length: maxTimedEntries }, (_, n) => ({
    service: `s${n}`,
    claim: 'kept',
    environment: preview,
    untilMs,
  }));
  Object.assign(stage, { state: stateOf({ ...capture, rosters: [...capture.rosters, ...flood] }) });
  const { state } = play('wait 1', stage);
  expect(claimsIn(state)).toEqual(['production', 'staging']);
  expect(state.rosters.claims.kept.size).toBe(8_001);
});
