import { expect, test } from 'vitest';
import { lowestRunningLevel } from '../../src/member/context/running-level.ts';
import { levelFor } from '../../src/shared/replicated/feature-levels.ts';
import { filesBelow, read } from './imports.ts';

const modules = filesBelow('src').filter((file) => /\.tsx?$/.test(file));

const readCode = (file: string): string => read(`src/${file}`).replaceAll(/\/\*.*?\*\/|^ *\/\/[^\n]*/gms, '');

/** The names under which the source has a feature level. */
const level = String.raw`(\w*[a-z]Level|feature_level|level|levelOf\w*|levelFor\.\w+|header\.format)\b(\([^()]*\))?`;
const operator = String.raw`\s([<>]=?|[!=]==)\s+`;
const comparison = new RegExp(
  String.raw`\b${level}( \?\? \w+)?\)?${operator}(?!undefined)|${operator}[\w.#]*\b${level}`,
);

/** These files compare the levels of log messages. */
const ofLogs = ['cli/cluster/join-progress.ts', 'server/config/logger.ts'];

/** Code that depends on one rule needs no place here, because it can ask for a capability. */
const mayCompare = [
  'member/backup/backup-files.ts',
  'member/context/running-level.ts',
  'member/membership/level-keeper.ts',
  'member/membership/peer-levels.ts',
  'shared/replicated/feature-levels.ts',
  'state/registry/levels.ts',
  'state/registry/snapshot.ts',
];

test('outside legacy, at most eight files compare a feature level, and all others ask for a capability', () => {
  const comparing = modules.filter((file) => !file.includes('/legacy/') && comparison.test(readCode(file)));
  expect(comparing).toContain('member/membership/level-keeper.ts');
  expect(comparing.filter((file) => !mayCompare.includes(file) && !ofLogs.includes(file))).toEqual([]);
  expect(mayCompare.length).toBeLessThanOrEqual(8);
});

test.each([
  ['if (position.featureLevel >= 12) return;', true],
  ['if (12 <= this.#host.featureLevel) return;', true],
  ['const isOld = (cluster?.feature_level ?? 0) < 9;', true],
  ['return featureLevel() === latest;', true],
  ['return own >\n  levelFor.keys;', true],
  ['return header.format > 11 ? columns : blocks;', true],
  ['if (header.format === undefined) fail();', false],
  ['const read = () => position.featureLevel;', false],
  ['if (position.has.keys) return;', false],
])('the check finds a comparison in %j: %s', (code, expected) => {
  expect(comparison.test(code)).toBe(expected);
});

/** These files outside the state machine replay old logs, or read the data of a cluster that is not raised yet. */
const readOldData = [
  'cli/cluster/upgrade-checks.ts',
  'member/start-up.ts',
  'projections/history/history.ts',
  'projections/roster/projected-state.ts',
  'projections/views/overview-maker.ts',
];

const isOfStateMachine = (file: string): boolean => /^(state|shared\/replicated)\//.test(file);

const asksFor = (code: string, name: string): boolean =>
  new RegExp(
    String.raw`(\bhas|levelFor|capabilitiesAt\(.*\))\.${name}\b|\{[^{}]*\b${name}\b[^{}]*\} = [\w.#]*\bhas\b`,
  ).test(code);

test('outside the state machine, only the readers of old data ask for a capability that every running cluster has', () => {
  const granted = Object.entries(levelFor).flatMap(([name, level]) => (level <= lowestRunningLevel ? name : []));
  const asking = modules.filter((file) => {
    const code = isOfStateMachine(file) ? '' : readCode(file);
    return /has\b|levelFor|capabilitiesAt/.test(code) && granted.some((name) => asksFor(code, name));
  });
  expect(asking.toSorted()).toEqual(readOldData);
});

test.each([
  ['if (position.has.keys) return;', true],
  ['return capabilitiesAt(cluster.level).keys;', true],
  ['const { audit, keys } = state.position.has;', true],
  ['const { keys } = this.#context.state;', false],
])('the check finds a question for a capability in %j: %s', (code, expected) => {
  expect(asksFor(code, 'keys')).toBe(expected);
});

test('each capability has a sentence in the table, and code that asks for it', () => {
  const table = read('src/shared/replicated/feature-levels.ts');
  const code = modules.map(readCode).join('\n');
  const names = Object.keys(levelFor);
  expect(names.filter((name) => !table.includes(`. */\n  ${name}: `))).toEqual([]);
  expect(names.filter((name) => !asksFor(code, name))).toEqual([]);
});
