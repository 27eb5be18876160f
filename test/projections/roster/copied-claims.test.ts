/** The expected claims and times are those of "Claims" in docs/environments-reference.md. */

import { describe, expect, onTestFinished, test } from 'vitest';
import { changesOfClaims, claimsOn } from '../../../src/member/service/claims.ts';
import type { ProjectedState } from '../../../src/projections/roster/projected-state.ts';
import { lostLine } from '../../../src/projections/roster/stored-rosters.ts';
import { levelFor } from '../../../src/shared/replicated/feature-levels.ts';
import type { Environment } from '../../../src/shared/replicated/records.ts';
import type { ChangeSourceCommand } from '../../../src/shared/replicated/sources/source-commands.ts';
import { Incidents } from '../../harness/incidents.ts';
import { tolerateGuardedErrors } from '../../harness/invariants.ts';
import { captureOf, stateOf, throughSnapshot } from '../../harness/machine-driver.ts';
import { testContext } from '../../member/test-context.ts';
import { changing, opening, putOf } from '../../state/registry/sources/source-commands.ts';

const [minute, hour, day] = [60, 3_600, 86_400];

const claimsIn = (state: ProjectedState, datacenter = 'nearest') =>
  claimsOn(testContext({ state }), 'web', undefined, datacenter).join(' ');
const digestOf = (state: ProjectedState) => state.rostersAt(state.appliedIndex)?.digest;

function change(stage: Incidents, region: string, changes: Partial<ChangeSourceCommand>): void {
  const { result } = stage.apply(opening(region, { kind: 'manifest', distance: 100 }));
  const leaseId = result.type === 'source-opened' ? result.leaseId : undefined;
  const changed = stage.apply(changing(region, leaseId ?? 0, { ...changes, inSync: true, close: true }));
  expect(changed.result).toMatchObject({ type: 'source-changed', refused: [] });
}

/** Plays acts such as `put us/live production`, `remove us/live` or `wait 600` on the copies of the service `web`. */
function play(script: string, stage = new Incidents()): Incidents {
  for (const act of script.split(', ')) {
    const [verb, subject = '', named] = act.split(' ');
    const [region = '', id = ''] = subject.split('/');
    const environment = named as Environment;
    const copy = { name: 'web', metadata: environment ? { environment } : {} };
    if (verb === 'put') change(stage, region, { puts: [putOf(region, id, copy)] });
    else if (verb === 'fail') change(stage, region, { puts: [putOf(region, id, { ...copy, status: 'unhealthy' })] });
    else if (verb === 'remove') change(stage, region, { removals: [{ name: 'web', id: `${region}-${id}` }] });
    else if (verb === 'delete') stage.apply({ type: 'delete-source', name: region });
    else if (verb === 'start') stage.start(`web/${subject}`, { environment });
    else if (verb === 'wait') {
      stage.pass(Number(subject) * 1_000);
      stage.apply({ type: 'advance-clock' });
    } else if (verb === 'lapse') {
      const items = stage.state.sources.dueAt(stage.leaseMs);
      stage.apply({ type: 'expire', term: stage.state.position.term, items });
    } else if (verb === 'restart') stage.newTerm(true);
    else if (verb === 'expect') stage.apply({ type: 'expect', name: 'web', environment, count: Number(subject) });
    else throw new Error(`${act} is no act.`);
  }
  return stage;
}

const both = 'put us/live production, put us/test staging';
const beside = 'put us/live, put us/test staging';
const outage = `${both}, fail us/live production, remove us/live`;
const longOutage = `${both}, wait ${hour}, remove us/live`;
const elsewhere = 'start test staging, put us/live production, remove us/live';
const kept = 'production staging';

type Case = [sentence: string, script: string, claims: string];

const healthy: Case[] = [
  ['a service that runs only in staging', `put us/a staging, put us/b staging, wait ${day}, remove us/a`, 'staging'],
  ['staging keeps no claim', `put us/test staging, wait ${day}, remove us/test`, ''],
  ['a rollout from no label to staging', `${beside}, wait ${10 * minute - 1}, remove us/live`, 'staging'],
  ['time alone earns no claim', `put us/live, wait ${day}, put us/test staging, remove us/live`, 'staging'],
  ['a failed instance from a laptop', `${beside}, fail us/live, wait ${day}, remove us/live`, 'staging'],
  ['time beside a failed staging', `${beside}, fail us/test staging, wait ${day}, remove us/live`, 'staging'],
  ['an instance that takes another label', `put us/live production, wait ${day}, put us/live staging`, 'staging'],
  ['a claim ends after an hour', `${outage}, wait ${hour}`, 'staging'],
  ['the claim of a long run ends after seven days', `${longOutage}, wait ${7 * day}`, 'staging'],
  [
    'an unhealthy hour is no long run',
    `${both}, fail us/live production, wait ${hour}, remove us/live, wait ${hour}`,
    'staging',
  ],
  ['an ended claim must be earned again', `${outage}, wait ${hour}, put us/live, remove us/live`, 'staging'],
  ['expect 0 ends the claim of a service that has left for good', `${longOutage}, expect 0 production`, 'staging'],
  ['it does so beside a failed instance', `${beside}, wait ${hour}, fail us/live, expect 0 production`, 'staging'],
  ['a deleted source leaves no claim', `start test staging, ${both}, wait ${hour}, delete us`, 'staging'],
  ['an expired source leaves no claim', `start test staging, ${both}, wait ${day}, lapse, lapse`, 'staging'],
  ['a claim ends with a source that has no copy left', `${elsewhere}, delete us`, 'staging'],
  ['a new source inherits no claim', `${outage}, delete us, put us/test staging`, 'staging'],
];

const outages: Case[] = [
  ['a labelled copy that expires', `${outage}, wait ${hour - 1}`, kept],
  ['a labelled copy that leaves while staging runs only here', elsewhere, kept],
  ['a long run', `${longOutage}, wait ${7 * day - 1}`, kept],
  [
    'a long run through a rollout',
    `${both}, wait ${hour - 1}, put us/next production, remove us/live, wait 1, remove us/next, wait ${day}`,
    kept,
  ],
  ['a long run and a failed return', `${longOutage}, put us/live production, remove us/live, wait ${day}`, kept],
  [
    'a return that outlasts the end',
    `${outage}, put us/live, wait ${hour - 1}, fail us/live, wait 2, remove us/live, wait ${hour - 1}`,
    kept,
  ],
  ['an unlabelled copy after ten minutes beside staging', `${beside}, wait ${10 * minute}, remove us/live`, kept],
  ['an unlabelled copy that stays unhealthy', `${beside}, wait ${10 * minute}, fail us/live, wait ${9 * day}`, kept],
  [
    'ten minutes through a rollout of staging',
    `${beside}, wait ${9 * minute}, put us/next staging, remove us/test, wait ${minute}, remove us/live`,
    kept,
  ],
  [
    'ten minutes that are not the last',
    `${beside}, wait ${10 * minute}, remove us/test, wait ${day}, put us/test staging, remove us/live`,
    kept,
  ],
  ['a restart of the cluster', `${outage}, restart`, kept],
  ['a broken link', `${longOutage}, wait ${hour}, lapse`, kept],
  ['the deletion of another source', `${outage}, put ap/live production, delete ap`, kept],
  ['another number, or another environment', `${outage}, expect 2 production, expect 0 staging`, kept],
  [
    'expect 0 while the service runs in the peer region',
    `${beside}, wait ${hour}, remove us/test, expect 0 production, put us/test staging, remove us/live`,
    kept,
  ],
];

describe.each([
  ['hides nothing', healthy],
  ['keeps the claim', outages],
])('a region with copies %s', (_, cases) => {
  test.each(cases)('%s', (_, script, claims) => {
    const [stage, plain] = [new Incidents(), play(script)];
    expect(claimsIn(plain.state)).toBe(claims);
    for (const act of script.split(', ')) Object.assign(stage, { state: throughSnapshot(play(act, stage).state) });
    expect(claimsIn(stage.state)).toBe(claims);
    expect(digestOf(stage.state)).toBe(digestOf(plain.state));
  });
});

test('the claim holds only for the lookups that read its region', () => {
  const { state } = play(`start test staging, put ap/test staging, ${outage}`);
  const claims = ['us', '*', 'nearest', 'ap', 'local'].map((datacenter) => claimsIn(state, datacenter));
  expect(claims).toEqual([kept, kept, kept, 'staging', 'staging']);
});

test.each([`wait ${hour}`, 'expect 0 production', 'delete us'])('the end by "%s" wakes the readers', (end) => {
  const stage = play(elsewhere);
  stage.state.rosters.claims.takeChangedServices();
  const { state } = play(end, stage);
  expect(state.rosters.claims.takeChangedServices()).toEqual(['web']);
  expect(changesOfClaims(testContext({ state }), 'web')).toMatchObject([{ environment: 'production', ends: 1 }]);
});

test('a claim from a clock that was ahead ends seven days after the clock has returned', () => {
  const stage = play(`wait ${300 * day}, ${longOutage}`);
  stage.wallMs -= 300 * day * 1_000;
  expect(claimsIn(play(`wait 0, wait ${7 * day - 1}`, stage).state)).toBe(kept);
  expect(claimsIn(play('wait 1', stage).state)).toBe('staging');
});

describe('an upgrade', () => {
  const released = (script: string) => play(script, new Incidents({}, undefined, levelFor.keptClaims - 1));

  test('changes nothing before the level is raised', () => {
    const { state } = released(outage);
    expect([claimsIn(state), captureOf(state).rosters]).toEqual(['staging', []]);
  });

  test.each([both, beside])('counts the time before it, after "%s"', (script) => {
    const stage = released(`${script}, wait ${hour}`);
    stage.apply({ type: 'raise-level', featureLevel: levelFor.keptClaims });
    expect(claimsIn(play(`remove us/live, wait ${day}`, stage).state)).toBe(kept);
  });
});

describe('an alignment', () => {
  const alignmentOf = ({ state }: Incidents) => state.alignmentOf(0, 1) ?? expect.unreachable();

  test('gives a member the claim that it lacks', () => {
    onTestFinished(tolerateGuardedErrors());
    const [sender, receiver] = [play(outage), play(outage)];
    Object.assign(receiver, { state: stateOf({ ...captureOf(receiver.state), rosters: [lostLine(undefined)] }) });
    expect(digestOf(receiver.state)).not.toBe(digestOf(sender.state));
    const command = alignmentOf(sender);
    for (const stage of [sender, receiver]) stage.apply(command);
    expect([claimsIn(receiver.state), digestOf(receiver.state)]).toEqual([kept, digestOf(sender.state)]);
  });

  test.each([
    [`${both}, put us/old production, remove us/old`, 'remove us/live', `wait ${hour}`, 'staging'],
    [`start test staging, ${both}`, 'remove us/live', 'wait 1', kept],
    [`${elsewhere}, put us/old production, remove us/old`, 'delete us', 'put us/test staging', 'staging'],
  ])('that was made after "%s" does not undo "%s"', (before, between, after, claims) => {
    const stage = play(before);
    const command = alignmentOf(stage);
    play(between, stage).apply(command);
    expect(claimsIn(play(after, stage).state)).toBe(claims);
  });
});
