import { counted } from '../../../shared/base/text/formats.ts';
import { distinctFacts } from '../../../shared/model/causes/service-facts.ts';
import { describeNotChecked, nameNotChecked } from '../../../shared/model/checks/not-checked-texts.ts';
import type { Problem } from '../../../shared/model/overview.ts';
import { presumedText } from '../../../shared/model/presumptions.ts';
import type { Consistency, ReportQuery } from '../../../shared/model/service.ts';
import { operations } from '../operations.ts';
import { ownersOf, unlessUnavailable } from './lookups.ts';
import type { McpReader } from './reader.ts';
import { countsOf, cut, cutName, maxItems, type ToolOutput } from './results.ts';
import { verdictBeside } from './verdicts.ts';

const maxNoteCharacters = 600;
const noteFields = ['vanished_services', 'service_notes', 'silences', 'minimum_notes'] as const;
const cutText = ({ text }: { readonly text: string }) => cut(text, maxNoteCharacters);

/** Long outputs of checks must not push out a release or a dependency. The tool `why` has all facts. */
const maxFactsOfKind = 2;

/**
 * Returns the fields of `cluster_status` that count the processes and name the services with a problem, with the worst first.
 * @param consistency `stale` lets a member without a leader report what it knew last
 */
export async function readProblems(
  reader: McpReader,
  consistency: Consistency,
  query: ReportQuery = {},
): Promise<ToolOutput> {
  const { value } = await reader.run(operations.overview, query, { consistency });
  const problems = value.problems.slice(0, maxItems);
  const names = problems.map(({ service }) => service);
  const isStale = consistency === 'stale';
  const owners = isStale ? undefined : await unlessUnavailable(ownersOf(reader, names));
  const omitted = value.problems_total - problems.length;
  const regions = value.failed_regions.map((each) => ({ ...each, region: cutName(each.region) }));
  const notes = noteFields.filter((field) => value[field]).map((field) => [field, value[field]?.map(cutText)]);
  const presumed = value.instances_presumed;
  const hints = [
    isStale && 'The registry is not healthy, so the problems can be out of date.',
    problems.length > 0 && 'Call why for the cause of a problem.',
    omitted > 0 && 'list_services names all services with a problem.',
  ].filter(Boolean);
  return {
    instances: { up: value.instances_up, unhealthy: value.instances_unhealthy, unknown: value.instances_unknown },
    problems: problems.map((problem) => problemOf(problem, owners?.get(problem.service))),
    ...(omitted > 0 && { problems_omitted: omitted }),
    ...(regions.length > 0 && { failed_regions: regions }),
    ...(value.node_problems && { node_problems: value.node_problems }),
    ...(value.drained_nodes && { drained_nodes: value.drained_nodes.map(({ node, text }) => ({ node, text })) }),
    ...Object.fromEntries(notes),
    ...(presumed && { restart_note: `${counted(presumed, 'instance')} ${presumedText(presumed)}.` }),
    ...(value.not_checked && {
      not_checked: `${describeNotChecked(value.not_checked)}: ${nameNotChecked(value.not_checked)}.`,
    }),
    ...(hints.length > 0 && { hint: hints.join(' ') }),
  };
}

function problemOf(problem: Problem, owner: string | undefined): ToolOutput {
  const { service, kind, since, instances, dependents, dependents_total } = problem;
  const omitted = dependents_total - dependents.length;
  const advice = problem.facts?.find(({ kind }) => kind === 'advice')?.text;
  // The silences have a field of their own, and `verdictBeside` has the failing calls.
  const facts = distinctFacts(problem.facts ?? []).filter(({ kind }) => !['advice', 'silence', 'calls'].includes(kind));
  return {
    service,
    environment: problem.verdict.environment,
    kind,
    ...verdictBeside(kind, problem.verdict),
    ...(facts.length > 0 && {
      facts: facts
        .filter((fact, at) => facts.slice(0, at).filter(({ kind }) => kind === fact.kind).length < maxFactsOfKind)
        .map(cutText)
        .join(' '),
    }),
    since: since ?? undefined,
    owner: cutName(owner),
    instances,
    ...countsOf(problem.verdict.serving, problem.verdict.presumed),
    dependents,
    ...(omitted > 0 && { dependents_omitted: omitted }),
    ...(advice && { advice_for_operator: advice }),
  };
}
