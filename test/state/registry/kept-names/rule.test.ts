/** The expected names and times are those of docs/environments-reference.md. */

import { expect, test } from 'vitest';
import { maxEndingNames } from '../../../../src/state/registry/kept-names.ts';
import { Incidents } from '../../../harness/incidents.ts';
import { captureOf, hashOf, stateOf, throughSnapshot } from '../../../harness/machine-driver.ts';
import {
  beside,
  claimsIn,
  copiedOutage,
  crashed,
  day,
  hour,
  kept,
  labelled,
  outage,
  play,
  preview,
} from './scripts.ts';

const gone = `start live, wait ${hour}, stop live`;
const copies = 'put us/live, put us/test staging';

const cases: [sentence: string, script: string, claims: string][] = [
  ['a labelled instance has the name', 'start a development, start b staging', 'staging development'],
  ["an unhealthy instance without a label is production's", `${beside}, fail live`, kept],
  ['so is a drained one', 'start live, drain live', 'production'],
  ['staging keeps no name', `start test staging, wait ${day}, crash test`, ''],

  ['an instance without a label needs an hour', `${beside}, wait ${hour - 1}, crash live`, 'staging'],
  ['it keeps the name after an hour', `${beside}, wait ${hour}, stop live`, kept],
  ['it needs no other environment for that', `${gone}, start laptop development`, 'production development'],
  ['its hour includes a new registration', `${beside}, wait ${hour}, start live, expire live`, kept],
  ['the hour of an earlier instance counts', `${beside}, wait ${hour}, start next, stop live, crash next`, kept],
  ['a labelled instance keeps the name beside staging', outage, kept],
  ['it does so beside development', `${labelled}, start a development, crash live`, 'production development'],
  ['it does not do so beside a preview', `${labelled}, start own ${preview}, crash live`, preview],
  ['it needs an hour if it runs alone', `${labelled}, wait ${hour - 1}, crash live`, ''],
  ['it then keeps the name', `${labelled}, wait ${hour}, stop live`, 'production'],
  ['another label is no departure', `${labelled}, wait ${day}, start live staging`, 'staging'],

  ['the name stays while any environment has the service', `${outage}, wait ${30 * day}`, kept],
  ['it stays for seven days without any instance', `${gone}, wait ${7 * day - 1}`, 'production'],
  ['it then ends', `${gone}, wait ${7 * day}`, ''],
  [
    'the seven days begin with the last instance',
    `${outage}, wait ${day}, stop test, wait ${7 * day - 1}`,
    'production',
  ],
  ['they then end', `${outage}, wait ${day}, stop test, wait ${7 * day}`, ''],
  ['an instance stops them', `${gone}, wait ${6 * day}, start test staging, wait ${9 * day}`, kept],
  ['an ended name must be earned again', `${gone}, wait ${7 * day}, ${beside}, crash live`, 'staging'],
  ['a name survives a restart of the cluster', `${outage}, restart`, kept],

  ['a preview keeps its name after a crash', `${crashed}, wait ${hour - 1}`, preview],
  ['a preview keeps its name after an expiry', `start own ${preview}, expire own`, preview],
  ["a preview's name ends after an hour", `${crashed}, wait ${hour}`, ''],
  ['a preview keeps no name after a clean stop', `start own ${preview}, wait ${day}, stop own`, ''],
  ['a clean stop ends the name of an earlier crash', `${crashed}, start own ${preview}, stop own`, ''],
  ['the last instance of a preview decides', `start other ${preview}, ${crashed}, stop other`, ''],

  ["expect 0 ends production's name", `${outage}, expect 0 production`, 'staging'],
  ['it also ends a name without a label', `${gone}, expect 0 production`, ''],
  ['another number ends no name', `${outage}, expect 2 production`, kept],
  ["expect 0 ends a preview's name", `${crashed}, expect 0 ${preview}`, ''],
  ['expect 0 ends no other name', `${outage}, ${crashed}, expect 0 staging`, `${kept} ${preview}`],

  ['a wall clock that is ahead ends no name', `${gone}, ${crashed}, skew ${300 * day}`, `production ${preview}`],
  ['a wall clock that is behind prolongs none', `${crashed}, skew ${-300 * day}, wait ${hour}`, ''],
  ['it makes no instance young', `${beside}, wait ${day}, skew ${-300 * day}, crash live`, kept],

  ['a copy without a label needs an hour', `${copies}, wait ${hour - 1}, remove us/live`, 'staging'],
  ['it then keeps the name', `${copies}, wait ${hour}, remove us/live, wait ${9 * day}`, kept],
  ['a labelled copy keeps the name beside staging', `${copiedOutage}, restart`, kept],
  ['it does so if staging runs only here', 'start test staging, put us/live production, remove us/live', kept],
  ['the name of a region ends after seven days', `${copiedOutage}, remove us/test, wait ${7 * day}`, ''],
  ['it survives a broken link', `${copiedOutage}, wait ${hour}, lapse`, kept],
  ['it survives the deletion of another source', `${copiedOutage}, put ap/live production, delete ap`, kept],
  ['expect 0 ends it', `${copiedOutage}, expect 0 production`, 'staging'],
  ['it ends with its source', `${copiedOutage}, delete us, put us/test staging`, 'staging'],
  ['an expired source leaves no name', `start test staging, put us/live, wait ${day}, lapse, lapse`, 'staging'],
];

test.each(cases)('%s', (_, script, claims) => {
  const [restarted, plain] = [new Incidents(), play(script)];
  expect(claimsIn(plain.state)).toBe(claims);
  for (const act of script.split(', '))
    Object.assign(restarted, { state: throughSnapshot(play(act, restarted).state) });
  expect(claimsIn(restarted.state)).toBe(claims);
  expect(restarted.state.keptNames.all()).toEqual(plain.state.keptNames.all());
});

test("a region's name holds only for the lookups that read that region", () => {
  const { state } = play(`start test staging, put ap/test staging, ${copiedOutage}`);
  const claims = ['us', '*', 'nearest', 'ap', 'local'].map((datacenter) => claimsIn(state, datacenter));
  expect(claims).toEqual([kept, kept, kept, 'staging', 'staging']);
});

test.each([{ defaultEnvironment: 'staging' }, { isStartedByDev: true }])(
  'under %j, only a labelled instance keeps the name',
  (settings) => {
    const claimsAfter = (script: string) => claimsIn(play(script).state, 'local', settings);
    expect([claimsAfter(`${gone}, start test staging`), claimsAfter(outage)]).toEqual(['staging', kept]);
  },
);

test("a kept name is part of the state's hash, and a damaged one refuses the snapshot", () => {
  const capture = captureOf(play(outage).state);
  expect(hashOf(stateOf({ ...capture, keptNames: [] }))).not.toBe(hashOf(stateOf(capture)));
  const damaged = stateOf({ ...capture, keptNames: [{ service: 'web', environment: 'moon' as 'staging' }] });
  expect(() => throughSnapshot(damaged)).toThrow("the name 'web' is kept by the invalid environment 'moon'");
});

test.each([
  ['', ''],
  ['', 'production'],
  ['staging', 'staging'],
  [preview, preview],
])('a service with only the labels "%s" and "%s" needs no name event', (own, other) => {
  const before = new Incidents().state.position.revision;
  const { state } = play(`start a ${own}, start b ${other}, wait ${hour}, crash b, expire a, wait ${8 * day}`);
  expect([state.position.revision - before, state.keptNames.all()]).toEqual([4, []]);
});

test('only the previews are among those that have lost an instance, each with the time of its loss', () => {
  const stage = play(`${gone}, ${crashed}`);
  const lostMs = stage.wallMs;
  play('wait 60', stage);
  expect(stage.state.keptNames.ofPreviews).toEqual([{ service: 'web', environment: preview, lostMs }]);
});

test('too many crashed previews lose the oldest names, and production loses none', () => {
  const stage = play(`${gone}, ${crashed}, wait 1`);
  const capture = captureOf(stage.state);
  const flood = Array.from({ length: maxEndingNames }, (_, n) => ({ service: `s${n}`, environment: preview }) as const);
  Object.assign(stage, { state: stateOf({ ...capture, keptNames: [...capture.keptNames, ...flood] }) });
  const { state } = play('wait 1', stage);
  expect([claimsIn(state), state.keptNames.all().length]).toEqual(['production', 8_000]);
});
