/**
 * A member replays the log that an earlier release has written, so this build must compute the same results, events and states
 * from it. If a replay fails, give the changed rule a capability of the next feature level. Never record a log again.
 */

import { beforeAll, expect, test } from 'vitest';
import { capabilitiesAt, firstLevel, levelFor } from '../../../../src/shared/replicated/feature-levels.ts';
import { decodeCommand } from '../../../../src/state/registry/commands.ts';
import { tolerateGuardedErrors } from '../../../harness/invariants.ts';
import { projectDirectory } from '../../../harness/python.ts';
import { latestReleasedLevel } from '../../../harness/released-programs.ts';
import { filesBelow, read } from '../../../structure/imports.ts';
import { importBuild } from './build-machine.ts';
import { bytesOfEntry, digestOf, listRecordings, Player, type Recording, readRecording } from './recording.ts';

type Capability = keyof typeof levelFor;

/** No replay can show these capabilities, although the state machine reads them. */
const beyondReplay: Partial<Record<Capability, string>> = {
  emptyRosters: 'It changes only the rosters, whose rules a release may correct.',
  keptClaims: 'It changes only the lines that a snapshot stores beside the rosters, which no digest has.',
  lostDependencies: 'It changes only the rosters, whose rules a release may correct.',
  restartSeries: 'It changes only the rosters, which `released-logs.gate.test.ts` compares.',
};

const own = await importBuild(projectDirectory);
const recordings = new Map(listRecordings().map((name) => [name, readRecording(name)]));

// The invariants do not hold for the commands above the cluster's level.
beforeAll(tolerateGuardedErrors);

/** Describes the first step at which this build computes something else than the release. */
function findDifference({ limits, steps }: Recording): string | undefined {
  const player = new Player(own, limits);
  for (const [step, digest] of steps) {
    const shown = player.play(step);
    if (digestOf(shown) === digest) continue;
    const { appliedIndex, position } = player.state;
    const subject = step.type === 'entry' ? JSON.stringify(decodeCommand(bytesOfEntry(step)).command) : step.type;
    const place = `At entry ${appliedIndex} and feature level ${position.featureLevel}`;
    return `${place}, ${subject.slice(0, 2_000)} gives ${shown.slice(0, 4_000)}`;
  }
  return undefined;
}

const levelsBelow = (level: number): number[] => Array.from({ length: level - firstLevel }, (_, at) => firstLevel + at);

test('each released feature level has a recording', () => {
  const expected = levelsBelow(latestReleasedLevel + 1).map((level) => `level-${level}`);
  expect(expected.filter((name) => !recordings.has(name))).toEqual([]);
});

test.each([...recordings])('the log %s gives the results, events and states of its release', (_, recording) => {
  expect(findDifference(recording)).toBeUndefined();
});

/** The source is searched, because a replay would not notice a capability whose rule no recording reaches. */
function listReadCapabilities(): Capability[] {
  const code = ['src/state', 'src/shared/replicated', 'src/projections/roster']
    .flatMap((folder) => filesBelow(folder).map((file) => `${folder}/${file}`))
    .filter((file) => file.endsWith('.ts'))
    .map(read)
    .join('\n');
  const isRead = (name: string) => new RegExp(String.raw`(\b(has|had)|capabilitiesAt\(.*\))\.${name}\b`).test(code);
  return (Object.keys(levelFor) as Capability[]).filter(isRead);
}

/** Returns whether any of the logs fails its replay if the capability is inverted at these feature levels. */
function isInversionNoticed(name: Capability, levels: readonly number[], logs: readonly Recording[]): boolean {
  const invert = (): void => {
    for (const has of levels.map(capabilitiesAt)) Object.assign(has, { [name]: !has[name] });
  };
  invert();
  try {
    return logs.some(findDifference);
  } finally {
    invert();
  }
}

const advice = 'Add a scenario that reaches the rule to recorder/scenarios.ts, and record it.';

const readCapabilities = listReadCapabilities();

const replayable = readCapabilities.filter((name) => !beyondReplay[name]);

/** The latest levels have the most kinds of commands, and short logs are quick, so this order usually ends a search early. */
const searched = [...recordings.values()].sort(
  (one, other) => other.level - one.level || one.steps.length - other.steps.length,
);

test.each(replayable)('forcing on the capability %s changes the replay of an older log', (name) => {
  const older = searched.filter(({ level }) => level < levelFor[name]);
  expect(isInversionNoticed(name, levelsBelow(levelFor[name]), older), advice).toBe(true);
});

test.each(replayable.filter((name) => levelFor[name] === latestReleasedLevel))(
  'forcing off the capability %s changes the replay of a log of the latest release',
  (name) => {
    const latest = searched.filter(({ level }) => level === latestReleasedLevel);
    expect(isInversionNoticed(name, [latestReleasedLevel], latest), advice).toBe(true);
  },
);

test('the state machine reads each capability that is listed as beyond a replay', () => {
  expect(readCapabilities).toEqual(expect.arrayContaining(Object.keys(beyondReplay)));
});
