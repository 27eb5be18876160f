import { busyWarning } from '../machine.ts';
import type { Results, ScenarioResult } from '../results.ts';
import type { Goal } from '../scenario.ts';
import { goalScenarios } from '../scenarios/all.ts';
import { goalCells } from './goal-table.ts';
import { title as overviewTitle } from './overview.ts';
import { cellsOf } from './table.ts';

/** A part of the document that comes from results: a line that begins it, what it holds, a line that ends it. */
const block = /<!-- bench:(\S+)(?: (\S+))? -->\n[\s\S]*?<!-- bench end -->/g;

/**
 * Fills the blocks for which the run has results. Other blocks, and the text around them, stay as they are.
 * @param plotPath of a plot by its name, as the document links to it
 * @throws Error when a block asks for something that there is not
 */
export function fillDocument(document: string, results: Results, plotPath: (name: string) => string): string {
  return document.replace(block, (whole, kind: string, name: string | undefined) => {
    const text = content(kind, name ?? '', results, plotPath);
    return text === null ? whole : `${whole.slice(0, whole.indexOf('\n'))}\n${text}\n<!-- bench end -->`;
  });
}

/** The first run, with the scenarios that a later one has repeated or added. */
export function merged(first: Results, later: Results): Results {
  const byName = new Map(first.scenarios.map((one) => [one.name, one]));
  for (const one of later.scenarios) if (one.measured) byName.set(one.name, one);
  return { ...first, scenarios: [...byName.values()] };
}

/** The goals, their picture and the machine are replaced together, and not by a run of only some scenarios. */
export function hasAllGoals({ scenarios }: Results): boolean {
  return goalScenarios.every(({ name }) => scenarios.some((one) => one.name === name));
}

export function goalsIn({ scenarios }: Results): Goal[] {
  return scenarios.flatMap(({ measured }) => measured?.goals ?? []);
}

/** `null` keeps the block. */
function content(kind: string, name: string, results: Results, plotPath: (name: string) => string): string | null {
  const result = results.scenarios.find((one) => one.name === name);
  switch (kind) {
    case 'machine':
      return hasAllGoals(results) ? machine(results) : null;
    case 'overview':
      return hasAllGoals(results) ? `![${overviewTitle}](${plotPath('overview')})` : null;
    case 'goals':
      return hasAllGoals(results) ? goals(results) : null;
    case 'scenario':
      return scenario(result);
    case 'plots':
      return result?.measured?.series?.map(({ name, title }) => `![${title}](${plotPath(name)})`).join('\n\n') ?? null;
    default:
      throw new Error(`The document has a block "${kind}", and no such thing comes from results.`);
  }
}

function machine(results: Results): string {
  const warning = busyWarning(results.machine);
  return `${warning === null ? '' : `**${warning}**\n\n`}${machineTable(results)}`;
}

function machineTable({ startedAt, seconds, settings, machine: where, versions }: Results): string {
  const { rounds, durationMs, warmUpMs, quick } = settings;
  return markdownTable([
    ['what', 'value'],
    [
      'run',
      `${startedAt.slice(0, 16).replace('T', ' ')} UTC, ${Math.round(seconds / 60)} minutes${quick ? ', quick mode' : ''}`,
    ],
    [
      'measurements',
      `${rounds} ${rounds === 1 ? 'round' : 'rounds'} of ${durationMs / 1_000} s, after ${warmUpMs / 1_000} s each to warm up`,
    ],
    ['processor', `${where.processor}, ${where.cores} cores`],
    ['memory', `${where.memoryGib} GiB`],
    ['system', `Linux ${where.kernel}, data on ${where.fileSystem}`],
    ['Manifest', versions.manifest],
    ['Node', versions.node],
    ['etcd', versions.etcd ?? 'not installed'],
    ['generators', `wrk ${versions.wrk ?? 'none'}, h2load ${versions.h2load ?? 'none'}, the benchmark’s own`],
  ]);
}

function goals(results: Results): string {
  const failures = results.scenarios
    .filter(({ name, measured }) => !measured && goalScenarios.some((one) => one.name === name))
    .map(({ title, error }) => `**Not measured:** ${title}. ${error}`);
  return [markdownTable(goalCells(goalsIn(results), (text) => `**${text}**`)), ...failures].join('\n\n');
}

function scenario(result: ScenarioResult | undefined): string | null {
  if (!result?.measured) return null;
  const { measured, date, commit } = result;
  return `${measured.method}\n\n${markdownTable(cellsOf(measured))}\n\nMeasured on ${date} with Manifest ${commit}.`;
}

/** Text columns to the left, numbers to the right. */
export function markdownTable(cells: readonly (readonly string[])[]): string {
  const [head = [], ...rows] = cells;
  const isNumeric = head.map(
    (_, i) => rows.some((row) => /^[\d–]/.test(row[i] ?? '')) && rows.every((row) => /^[\d.,–]*$/.test(row[i] ?? '')),
  );
  const line = (row: readonly string[]) => `| ${row.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`;
  return [
    line(head),
    `| ${isNumeric.map((numeric) => (numeric ? '---:' : '---')).join(' | ')} |`,
    ...rows.map(line),
  ].join('\n');
}
