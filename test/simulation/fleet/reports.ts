/** Reads the reports as somebody on call would, and puts them into words for the story. */

import { renderOverview } from '../../../src/cli/commands/cluster/status.ts';

import type { Member } from '../../../src/member/member.ts';
import { readProblems } from '../../../src/server/api/mcp/problems.ts';
import type { McpReader } from '../../../src/server/api/mcp/reader.ts';
import { renderingServices } from '../../../src/server/api/metrics/service-metrics.ts';
import { inOneGo } from '../../../src/shared/base/slices.ts';
import type { Explanation } from '../../../src/shared/model/causes/explanation.ts';
import type { Overview } from '../../../src/shared/model/overview.ts';
import type { EnvironmentVerdict, Verdict } from '../../../src/shared/model/verdict.ts';
import { impactOf } from '../../../src/ui/pages/problem-summary.ts';
import type { Service } from './day.ts';
import type { Place } from './truth.ts';

export const lookEveryMs = 5_000;

/** What the reports say about a service in its environment. */
export interface Reports {
  /** The verdict of the overview, if the overview lists the service as a problem. */
  readonly problem: EnvironmentVerdict | undefined;
  /** The verdict in the result of `why`. */
  readonly verdict: EnvironmentVerdict | undefined;
  /** The first line of `status`, and its row for the service. */
  readonly headline: string;
  readonly row: string | undefined;
  /** All that `status` says about services and nodes, and its lines below the table that are about the service. */
  readonly status: string;
  readonly lines: readonly string[];
  /** The overview, with only the problems of the service's environment. */
  readonly overview: Overview;
  /** What the tool `cluster_status` tells an AI agent about services and nodes. */
  readonly tool: Readonly<Record<string, unknown>>;
  /** The services of which the page of the overview says that this one breaks them. */
  readonly breaks: readonly string[];
  readonly why: Explanation;
  /** True if the member has applied an entry while the reports were read. */
  readonly hasRaced: boolean;
  /** This field is true if a caller's report has arrived meanwhile. It changes the counts of calls, and is no entry. */
  readonly hasNewCalls: boolean;
}

/** @throws RegistryError if the member cannot serve */
export async function readReports(member: Member, { name, environment }: Service): Promise<Reports> {
  const { registry } = member;
  const { appliedIndex } = member.status();
  const callsReportedMs = findLatestCallReportMs(member);
  const [{ value: overview }, { value: why }] = await Promise.all([
    registry.overview({ environment }),
    registry.why({ service: name, environment }),
  ]);
  const own = (verdict: Verdict | undefined) =>
    [verdict, ...(verdict?.others ?? [])].find(
      (each) => (each?.environment ?? 'production') === (environment ?? 'production'),
    );
  const problem = own(overview.problems.find(({ service }) => service === name)?.verdict);
  const status = renderOverview(overview, false);
  const [headline = '', ...rest] = status.split('\n');
  const lines = rest.filter((line) => isAbout(name, line));

  // The tool gets the overview that was read already, because a further request would change the course of the day.
  const tool = await readProblems({ run: async () => ({ value: overview }) } as unknown as McpReader, 'stale');
  const listed = overview.problems.find(({ service }) => service === name);
  const row = rest.find((line) => line.startsWith(`${name}  `))?.replace(/ {2,}/g, ' | ');
  return {
    problem: problem?.needs_attention ? problem : undefined,
    verdict: why.verdict,
    headline,
    row,
    status,
    lines,
    overview,
    tool,
    breaks: listed ? impactOf(listed).broken : [],
    why,
    hasRaced: member.status().appliedIndex !== appliedIndex,
    hasNewCalls: findLatestCallReportMs(member) !== callsReportedMs,
  };
}

function findLatestCallReportMs({ registry: { callReports } }: Member): number {
  const all = [...callReports.services()].flatMap((service) => callReports.about(service));
  return Math.max(0, ...all.map(({ reportedMs }) => reportedMs));
}

/** Returns whether a note or a line of `status` is about the service with this name. */
export function isAbout(name: string, line: string): boolean {
  return line.startsWith(`${name}:`) || (line.startsWith(`${name} `) && !line.startsWith(`${name}  `));
}

/** Returns the text that Prometheus scrapes for the services and nodes. */
export async function readMetrics({ registry }: Member): Promise<string> {
  return inOneGo(renderingServices(await registry.serviceStates())).join('');
}

export function truthText(places: readonly Place[]): string {
  const kindsOf = (place: Place) =>
    [...new Set([...place.since(Infinity), place.hiddenFault].flatMap((each) => each?.kind ?? []))].join('+');
  return places.map((place) => `${place.host} ${kindsOf(place) || 'answers'}`).join(', ');
}

/** The wall clocks of the simulator show this time when a day begins. */
export const msOfTimestamp = (timestamp: string): number => Date.parse(timestamp) - Date.UTC(2026, 0, 1);

export function reportsText({ verdict, headline, row, why }: Reports): string {
  const lines = [
    `verdict: ${verdict?.state}, ${verdict?.serving} serving, ${verdict?.failed} failed`,
    `status:  ${row ?? headline}`,
    `why:     ${why.cause ? `[${why.cause}] ` : ''}${why.summary}`,
  ];
  return lines.join('\n').replace(/\d{4}-[\d-]+T[\d:.]+Z/g, (time) => `${Math.floor(msOfTimestamp(time) / 1_000)}s`);
}
