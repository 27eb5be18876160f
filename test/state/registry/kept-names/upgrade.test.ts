import { expect, onTestFinished, test } from 'vitest';
import { levelFor } from '../../../../src/shared/replicated/feature-levels.ts';
import { Incidents } from '../../../harness/incidents.ts';
import { tolerateGuardedErrors } from '../../../harness/invariants.ts';
import { captureOf, hashOf, stateOf, throughSnapshot } from '../../../harness/machine-driver.ts';
import { claimsIn, copiedOutage, crashed, day, hour, kept, outage, play, preview } from './scripts.ts';

const released = (script: string) => play(script, new Incidents({}, undefined, 16));

/** Returns a member that has started from a snapshot of 0.9.0 with these lines, each about the service `web`. */
function withClaims(script: string, linesAt: (wallMs: number) => readonly object[]): Incidents {
  const stage = released(script);
  const capture = captureOf(stage.state);
  const lines = linesAt(stage.wallMs).map((line) => ({ service: 'web', environment: 'production', ...line }));
  return Object.assign(stage, { state: stateOf({ ...capture, rosters: [...capture.rosters, ...lines] }) });
}

function raise(leader: Incidents, ...followers: Incidents[]): Incidents {
  const keptNames = leader.state.keptNames.byUrgency();
  for (const each of [leader, ...followers])
    each.apply({ type: 'raise-level', featureLevel: levelFor.keptNames, keptNames });
  return leader;
}

const staging = 'start test staging';
const copied = { claim: 'copied', region: 'us', isLongRunning: false };

test("production's claim becomes a name that has no end and that no label has earned", () => {
  const stage = raise(withClaims(staging, (wallMs) => [{ claim: 'kept', untilMs: wallMs + 1_000 }]));
  const { state } = play(`wait ${30 * day}`, stage);
  expect([claimsIn(state), claimsIn(state, 'local', { isStartedByDev: true })]).toEqual([kept, 'staging']);
});

test("a preview's claim keeps its end", () => {
  const stage = raise(
    withClaims(staging, (wallMs) => [{ claim: 'kept', environment: preview, untilMs: wallMs + 60_000 }]),
  );
  expect(claimsIn(play('wait 59', stage).state)).toBe(`staging ${preview}`);
  expect(claimsIn(play('wait 1', stage).state)).toBe('staging');
});

test.each([
  [{ ...copied, isKept: true }, kept],
  [{ ...copied, isKept: false }, 'staging'],
  [{ ...copied, region: 'removed', isKept: true }, 'staging'],
  [{ claim: 'changed', untilMs: 1, revision: 1, endedAfter: 0, ends: 1 }, 'staging'],
])('the line %j gives the environments "%s"', (line, claims) => {
  const { state } = raise(withClaims('put us/test staging', () => [line]));
  expect([claimsIn(throughSnapshot(state)), claimsIn(state, 'local')]).toEqual([claims, '']);
});

test.each([
  ['a service that has moved keeps working', `start live, wait ${2 * hour}, stop live, ${staging}`, 'staging'],
  ['an outage beside staging keeps its name', `start live, ${staging}, wait 900, crash live`, kept],
])('in the log of 0.9.0, %s', (_, script, claims) => {
  expect(claimsIn(raise(released(script)).state)).toBe(claims);
});

test('an invalid line loses only its own claim', () => {
  onTestFinished(tolerateGuardedErrors());
  const { state } = withClaims(staging, () => [{ claim: 'kept', environment: 'moon' }, { claim: 'kept' }]);
  expect(claimsIn(state)).toBe(kept);
});

test('before the level rises, a snapshot has the names in the form of 0.9.0, and outside the hash', () => {
  const { state, wallMs } = released(`${outage}, ${crashed}, put us/a production, remove us/a`);
  const capture = captureOf(state);
  expect(capture.keptNames).toEqual([]);
  expect(capture.rosters.filter((line) => 'claim' in line)).toMatchObject([
    { service: 'web', claim: 'kept', environment: 'production' },
    { service: 'web', claim: 'kept', environment: preview, untilMs: wallMs + hour * 1_000 },
    { service: 'web', claim: 'copied', environment: 'production', region: 'us', isKept: true },
  ]);
  expect(throughSnapshot(state).keptNames.all()).toEqual(state.keptNames.all());
  const without = stateOf({ ...capture, rosters: capture.rosters.filter((line) => !('claim' in line)) });
  expect(hashOf(without)).toBe(hashOf(state));
});

test('members that have disagreed take the names of the leader, and tell their readers', () => {
  const memberWith = (...lines: object[]) => withClaims(`${staging}, ${copiedOutage}`, () => lines);
  const leader = memberWith({ claim: 'kept' });
  const followers = [memberWith(), memberWith({ claim: 'kept', environment: preview, untilMs: 2 ** 45 })];
  const before = leader.state.lastChange('web');
  raise(leader, ...followers);
  for (const { state } of followers) {
    expect([claimsIn(state, 'local'), hashOf(state)]).toEqual([kept, hashOf(leader.state)]);
    expect(state.lastChange('web')).toBeGreaterThan(before);
  }
});
