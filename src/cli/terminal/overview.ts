import { formatDuration, formatList } from '../../shared/base/text/formats.ts';
import { writeLocally } from '../../shared/base/text/phrases.ts';
import { describeNotChecked, nameNotChecked } from '../../shared/model/checks/not-checked-texts.ts';
import { isPartOfSilence, nodeProblemAdvice, nodeProblemText } from '../../shared/model/nodes/node-problems.ts';
import type { Overview, Problem, ServiceNote } from '../../shared/model/overview.ts';
import { presumedText } from '../../shared/model/presumptions.ts';
import { troubleClauses } from '../../shared/model/trouble.ts';
import type { DrainedInstance } from '../../shared/model/verdict.ts';
import { type Column, paint, printable, renderTable } from './output.ts';
import { colourOfState, factLine, problemText } from './verdicts.ts';

/** The command prints at most this many problems, although the overview can contain more. */
const maxProblems = 10;

const maxDependents = 3;

/** Returns a sentence that names the services in trouble, the worst first, or `null` without any. */
export function troubleText(overview: Overview): string | null {
  return (
    troubleClauses(overview)
      .map(({ service = '', text }) => service + text)
      .join('') || null
  );
}

export function renderOverview(overview: Overview, colour: boolean): string {
  const { environment } = overview;
  const where = environment === undefined ? '' : ` in ${environment}`;
  const {
    instances,
    instances_up,
    instances_serving = instances_up,
    instances_presumed: presumed = 0,
    failed_regions,
    problems,
    problems_total,
  } = overview;
  const kept = presumed > 0 ? `, ${presumed} ${presumedText(presumed)}` : '';
  const up = `${instances_serving - presumed} of ${instances + (overview.instances_lost ?? 0)} instances up${kept}`;
  const nodes = [renderSilences, renderNodeProblems, renderDrainedNodes].map((each) => each(overview, colour)).join('');
  const notes = renderNotes(overview);
  const none = overview.vanished_services?.length ? 'no other service' : 'no service';
  if (problems_total === 0) return `${up}${renderUnknown(overview)}, ${none} needs attention${where}\n${nodes}${notes}`;
  const shown = problems.slice(0, maxProblems);
  const more = problems_total > shown.length ? `and ${problems_total - shown.length} more\n` : '';
  const needs = problems_total === 1 ? '1 service needs attention' : `${problems_total} services need attention`;
  const regions = failed_regions.map(({ region, instances, instances_left: left, services }) => {
    const state = left === 0 ? 'no instance up' : `${instances} of ${instances + left} instances failed`;
    return `${paint(`region ${printable(region)}: ${state}`, 'red', colour)}, ${services} services affected\n`;
  });
  const counts = shown
    .flatMap((problem) => factLine(problem, shown) ?? [])
    .map((line) => `${printable(writeLocally(line, Date.parse(overview.at)))}\n`)
    .join('');
  return `${up}, ${needs}${where}\n${regions.join('')}${nodes}\n${renderTable(problemColumns(overview), shown, colour)}\n${more}${counts && `\n${counts}`}${notes}`;
}

function renderSilences({ silences = [] }: Overview, colour: boolean): string {
  return silences.map(({ text }) => `${paint(printable(text), 'red', colour)}\n`).join('');
}

function renderNodeProblems(
  { node_problems: shown = [], node_problems_total: total = 0, silences }: Overview,
  colour: boolean,
): string {
  const lines = shown
    .filter((problem) => !isPartOfSilence(problem, silences))
    .map((problem) => {
      const node = paint(printable(`node ${problem.node} at ${problem.address}`), 'red', colour);
      return `${node}: ${printable(nodeProblemText(problem) + nodeProblemAdvice(problem))}\n`;
    });
  const more =
    total > shown.length
      ? `${lines.length > 0 ? `and ${total - shown.length} more` : `${total} nodes need attention`}; run "chora-manifest nodes"\n`
      : '';
  return lines.join('') + more;
}

function renderDrainedNodes(
  { drained_nodes: shown = [], drained_nodes_total: total = 0, at }: Overview,
  colour: boolean,
): string {
  const lines = shown.map(
    (each) =>
      `${paint(printable(`node ${each.node}`), 'yellow', colour)}: ${printable(writeLocally(each, Date.parse(at)))}\n`,
  );
  if (total > shown.length) lines.push(`and ${total - shown.length} more drained nodes; run "chora-manifest nodes"\n`);
  return lines.join('');
}

function renderNotes(overview: Overview): string {
  const linesOf = (subject: string, notes: readonly ServiceNote[] = [], total = 0, command = 'services'): string[] => [
    ...notes.map((note) => `${printable(writeLocally(note, Date.parse(overview.at)))}\n`),
    ...(total > notes.length ? [`and ${total - notes.length} more ${subject}; run "chora-manifest ${command}"\n`] : []),
  ];
  const drains = overview.drained_instances?.map((each) => ({ ...each, text: drainText(each, overview.at) }));
  const lines = [
    ...linesOf(
      'services that are no longer running',
      overview.vanished_services,
      overview.vanished_services_total,
      'history',
    ),
    ...linesOf('minimums', overview.minimum_notes, overview.minimum_notes_total),
    ...linesOf('drained instances', drains, overview.drained_instances_total),
    ...linesOf('services with notes', overview.service_notes, overview.service_notes_total),
  ];
  const { not_checked: found } = overview;
  if (found)
    lines.push(
      `${describeNotChecked(found)}: ${printable(nameNotChecked(found))}. "chora-manifest doctor" names the fix.\n`,
    );
  return lines.length > 0 ? `\n${lines.join('')}` : '';
}

function drainText({ service, id, label, since, reason, restart, overdue }: DrainedInstance, at: string): string {
  const parts = [
    since ? `has been drained for ${renderSince(since, at)}` : 'is drained',
    restart && 'by a restart',
    reason && `(${reason})`,
  ];
  const fix = overdue
    ? ` The restart is overdue. Run it again, or "chora-manifest drain ${service} ${id} --undo".`
    : '';
  return `${service}: ${label} ${parts.filter(Boolean).join(' ')}.${fix}`;
}

function renderSince(since: string, at: string): string {
  return formatDuration((Date.parse(at) - Date.parse(since)) / 1_000, 'compact');
}

/** Mentions the instances of which the registry has no current evidence, and that do not serve. */
function renderUnknown({ instances_unknown, instances_presumed = 0 }: Overview): string {
  const unknown = instances_unknown - instances_presumed;
  if (!(unknown > 0)) return '';
  return `, ${unknown} ${unknown === 1 ? 'is unknown and waits for its' : 'are unknown and wait for their'} next heartbeat or check`;
}

/**
 * Warns that failures can be missing. A member that received a snapshot does not know which instances were removed
 * earlier.
 */
export function renderGap({ failures_known_since: since }: Overview): string {
  return since ? `Failures before ${since} can be missing. Ask a member that has run for longer.\n` : '';
}

function problemColumns({ at, environment }: Overview): readonly Column<Problem>[] {
  return [
    { title: 'SERVICE', value: ({ service }) => service },
    {
      title: 'PROBLEM',
      value: (problem) => problemText(problem, environment),
      colour: ({ verdict }) => colourOfState({ status: 'unhealthy', verdict }),
    },
    { title: 'UP', value: upText },
    {
      title: 'FOR',
      value: ({ since }) => (since === null ? '?' : renderSince(since, at)),
    },
    { title: 'NEEDED BY', value: dependentsOf },
  ];
}

/** The total includes the lost and the stopped instances: they are no longer registered, but nothing has replaced them. */
function upText({ verdict: { serving, presumed = 0, served_before }, instances, instances_expired }: Problem): string {
  return `${serving - presumed} of ${served_before ?? Math.max(serving, instances + instances_expired)}`;
}

function dependentsOf({ dependents, dependents_total: total }: Problem): string {
  return total > maxDependents ? formatList(dependents, { most: maxDependents, total }) : dependents.join(', ') || '-';
}
