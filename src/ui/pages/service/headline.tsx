import type { DependencyGraph } from '../../../model/dependencies.ts';
import { belowMinimumText } from '../../../model/drains/minimum-texts.ts';
import { statedVersion } from '../../../model/nodes/instance-names.ts';
import type { Problem } from '../../../model/overview.ts';
import type { ServiceSummary } from '../../../model/service.ts';
import { LostSince } from '../../parts/frame/lost-bar.tsx';
import { PageTitle } from '../../parts/frame/page-title.tsx';
import {
  breaksDependent,
  isDownInProduction,
  servingCount,
  shownVerdict,
  verdictOfProblem,
  verdictOfService,
} from '../../parts/shown-verdict.ts';
import { capitalised, count, counted } from '../../parts/words.ts';
import { linkTo } from '../../route.ts';
import { countSentencesOf, detailsOf, isToldByCount, remarksOf } from '../problem-summary.ts';

interface HeadlineProps {
  readonly summary: ServiceSummary;
  readonly problem: Problem | undefined;
  /** The problems of all services, the worst first. */
  readonly problems: readonly Problem[];
  readonly graph: DependencyGraph | null;
}

/** States the verdict on a service in one sentence. The counts, versions and dependencies follow in a second line. */
export function Headline({ summary, problem, problems, graph }: HeadlineProps) {
  const { name, instances_draining: draining } = summary;
  // Also count dependents that have crashed, because they need this service to start again. While this service is
  // healthy, only the graph contains them.
  const inGraph = graph?.edges.filter(({ from, to }) => to === name && from !== name).length ?? 0;
  const dependents = Math.max(inGraph, summary.dependents, problem?.dependents_total ?? 0);
  const needed = new Set(summary.dependencies);
  const verdict = verdictOfService(summary, problem);
  const [cause, ...otherCauses] = problems.filter(
    (each) => each !== problem && needed.has(each.service) && breaksDependent(verdictOfProblem(each), verdict),
  );
  const counts = countSentencesOf(verdict);
  const isCounted = counts.length > 0 && !verdict.others && (!problem || isToldByCount(problem));
  const { text, colour } = shownVerdict(verdict);
  return (
    <PageTitle
      headline={
        <>
          <LostSince />
          {name} <span class={colour}>is {text}</span>.
        </>
      }
    >
      {!isCounted && (
        <>
          <Counts summary={summary} problem={problem} />
          {draining > 0 && !problem?.unserved && `, ${count(draining)} draining`}.{' '}
        </>
      )}
      {counts.map((sentence) => `${sentence} `)}
      {verdict.min_up && !belowMinimumText(verdict) && `Minimum ${count(verdict.min_up)}. `}
      {remarksOf(verdict).map((remark) => `${remark} `)}
      {versionsText(summary.versions.filter(statedVersion))}
      {dependents > 0 ? `Needed by ${counted(dependents, 'service')}.` : 'Not needed by other services.'}
      {cause && (
        <span class="warn">
          {' Broken without '}
          <a href={linkTo('services', cause.service)}>{cause.service}</a>
          {isDownInProduction(cause) && ' in production'}
          {otherCauses.length > 0 && ` and ${counted(otherCauses.length, 'other service')}`}.
        </span>
      )}
    </PageTitle>
  );
}

function versionsText(versions: readonly string[]): string {
  if (versions.length === 0) return '';
  if (versions.length === 1) return `Version ${versions[0]}. `;
  return `Versions ${versions.length > 2 ? `${versions.slice(0, 2).join(', ')} and others` : versions.join(' and ')}. `;
}

function Counts({ summary, problem }: Pick<HeadlineProps, 'summary' | 'problem'>) {
  const { instances, instances_unhealthy: unhealthy, instances_unknown: unknown } = summary;
  // Show the problem instead of the count, because the remaining instances can all be up after a failure.
  if (problem && (problem.instances_expired > 0 || problem.kind === 'flapping' || problem.unserved)) {
    return capitalised(detailsOf(problem));
  }
  const all = counted(instances, 'instance');
  const serving = servingCount(summary);
  const text =
    serving === 0 && unknown > 0 && unhealthy === 0
      ? `${count(unknown)} of ${all} unknown`
      : `${count(serving)} of ${all} serving`;
  return <span class="short">{text}</span>;
}
