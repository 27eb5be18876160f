/**
 * The latest release mixed several environments in one report. The entries that need environments leave much of a report
 * unchecked, so `one-environment.gate.test.ts` compares the reports without them.
 */

import { type Difference, differencesOf, isRecord, type Pattern } from './differences.ts';

/** Returns the verdicts of a response. Those of one service are sorted, and none of them is the main one. */
function verdictsIn(value: unknown, key = ''): unknown[] {
  if (Array.isArray(value)) return value.flatMap((each) => verdictsIn(each));
  if (!isRecord(value)) return [];
  if (key !== 'verdict') return Object.entries(value).flatMap(([name, each]) => verdictsIn(each, name));
  const placeOf = (each: Record<string, unknown>): string => `${each.environment} ${each.environment_assumed}`;
  const all = [value, ...((value.others ?? []) as Record<string, unknown>[])].map(({ others: _, ...own }) => own);
  return [all.sort((one, other) => placeOf(one).localeCompare(placeOf(other)))];
}

function hasSameVerdicts({ title, request, responses }: Difference): boolean {
  const [released, built] = [verdictsIn(responses?.released), verdictsIn(responses?.built)];
  return differencesOf({ title, request, path: '', released, built }, () => false).every((each) => each.isAddedField);
}

function hasMoreMissing({ responses }: Difference): boolean {
  const countIn = (response: unknown): number =>
    verdictsIn(response)
      .flat()
      .filter((verdict) => isRecord(verdict) && verdict.state === 'missing').length;
  return countIn(responses?.built) > countIn(responses?.released);
}

/** MCP gives a verdict as a word or a phrase. */
function namesMoreMissing({ responses }: Difference): boolean {
  const countIn = (response: unknown): number =>
    JSON.stringify(response ?? null).match(/"missing( in [\w-]+)?"/g)?.length ?? 0;
  return countIn(responses?.built) > countIn(responses?.released);
}

const missingReason =
  'The release raised no alarm if a dependency ran only in an environment that its dependent does not reach.';

const isOmitted = ({ built }: Difference): boolean => built === undefined;

const isFewer = ({ released, built }: Difference): boolean =>
  Array.isArray(released) && Array.isArray(built) ? built.length < released.length : Number(built) < Number(released);

const why = /\bwhy\b/i;
const overview = /overview|cluster_status|^command status/i;

export const reportDifferences: readonly Pattern[] = [
  {
    title: /\bwhy\b|overview|cluster_status/i,
    path: /\.environments?$/,
    when: ({ released }) => released === undefined,
    reason: 'A report names its environment, and the overview lists all environments.',
  },
  {
    title: /overview|dependen(cies|ts)$|^MCP (cluster_status|list_changes|what_breaks|get_service|list_services)$/i,
    path: /./,
    when: ({ responses }) => /Unknown (parameter|argument) environment\./.test(JSON.stringify(responses?.released)),
    reason: 'The release refused `environment` in these reports.',
  },
  {
    title: /^MCP (tools\/list|list_changes)$/,
    path: /\.(inputSchema\.properties|changes\[\])\.environment$/,
    when: ({ released }) => released === undefined,
    reason: 'More tools take `environment`, and each change names its own.',
  },
  {
    title: /GET \/metrics\/services$/,
    path: /^body\.manifest_service_(instances|verdict)\{/,
    when: (each) => isOmitted(each) && (each.released === '0' || each.path.includes('state="stopped"')),
    reason: 'The release kept the series of a stopped service only if the service still ran in another environment.',
    needsEnvironments: true,
  },
  {
    path: /\.(verdict\.|problems(\[|_total$)|services_missing$)/,
    when: hasMoreMissing,
    reason: missingReason,
    needsEnvironments: true,
  },
  {
    title: /^MCP (list_services|get_service|cluster_status|resources\/read)$/,
    path: /^body\.(problems\[|(services\[\]\.)?(problem|verdict|min_up)$)/,
    when: namesMoreMissing,
    reason: missingReason,
    needsEnvironments: true,
  },
  {
    path: /\.verdict\./,
    when: hasSameVerdicts,
    reason:
      "The release put another environment's verdict before that of production, although neither needed attention.",
    needsEnvironments: true,
  },
  {
    title: new RegExp(`${why.source}|${overview.source}`, 'i'),
    path: /\.(current_facts|(current_)?facts\.\w+ in [\w-]+)$/,
    when: isOmitted,
    reason: 'The release listed the facts of all environments in the report on one of them.',
    needsEnvironments: true,
  },
  {
    title: why,
    path: /^body(\.explanation)?\.(statements|leaders|changes|facts\.changes)$/,
    when: (each) => isOmitted(each) || isFewer(each),
    reason: 'The release listed the leaders and the changes of all environments in the report on one of them.',
    needsEnvironments: true,
  },
  {
    title: why,
    path: /^body(\.explanation)?\.(began_at|ended_at|cause|facts\.others)$/,
    when: isOmitted,
    reason:
      'The release took the instances without an environment for another environment than production in an outage.',
    needsEnvironments: true,
  },
  {
    title: overview,
    path: /\.problems\[\]\.(instances(_up)?|dependents(_total)?)$/,
    when: isFewer,
    reason: 'The release counted the instances and the dependents of all environments in the problem of one of them.',
    needsEnvironments: true,
  },
  {
    title: overview,
    path: /\.(problems\[\]\.up_history|service_notes\[\]\.parts)/,
    reason: 'The release took the past of a problem or a note from all environments.',
    needsEnvironments: true,
  },
  {
    title: overview,
    path: /\.problems\[\]\.environments\[\+\]$/,
    when: ({ built }) => isRecord(built) && built.instances === 0,
    reason: 'A problem also lists its environment if the service has no instance there.',
  },
  {
    title: /^MCP (get_service|list_services|what_breaks|resources\/read)$/,
    path: /\.(not_checked|dependencies_not_checked|dependency_status\.[^.]+)$/,
    when: (each) => isOmitted(each) || each.released === `${each.built} in production`,
    reason: 'The release described a service that runs in production by its instances in another environment.',
    needsEnvironments: true,
  },
  {
    title: /^MCP what_breaks$/,
    path: /^body\.(dependents|instances_up|verdict|hint)$/,
    when: (each) => each.path === 'body.hint' || isOmitted(each) || isFewer(each),
    reason: 'The release counted the instances and the dependents of all environments.',
    needsEnvironments: true,
  },
  {
    title: /^MCP list_changes$|history$/i,
    path: /^body\.(changes\[|next(_before)?$)/,
    when: ({ title, request }) => title.startsWith('MCP') || /grouped(=|":)true/.test(request),
    reason: 'The release grouped the changes of several environments.',
    needsEnvironments: true,
  },
];
