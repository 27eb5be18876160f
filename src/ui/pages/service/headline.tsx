import { formatList } from '../../../shared/base/text/formats.ts';
import type { DependencyGraph } from '../../../shared/model/dependencies.ts';
import { belowMinimumText } from '../../../shared/model/drains/minimum-texts.ts';
import type { Problem } from '../../../shared/model/overview.ts';
import type { ServiceSummary } from '../../../shared/model/service.ts';
import { countClause, presumedOf } from '../../../shared/model/verdict.ts';
import { statedVersion } from '../../../shared/replicated/nodes/instance-names.ts';
import { inEnvironment } from '../../live/environment.ts';
import { PageTitle, verdictHeadline } from '../../parts/frame/page-title.tsx';
import { servingCount, shownVerdict, usualCount, verdictOfService } from '../../parts/shown-verdict.ts';
import { capitalised, count, counted } from '../../parts/words.ts';

interface HeadlineProps {
  readonly summary: ServiceSummary;
  readonly problem: Problem | undefined;
  readonly graph: DependencyGraph | null;
}

/** States the verdict on a service in one sentence. The counts, versions and dependencies follow in a second line. */
export function Headline({ summary, problem, graph }: HeadlineProps) {
  const { name } = summary;
  // Also count dependents that have crashed, because they need this service to start again. While this service is
  // healthy, only the graph contains them.
  const inGraph = graph?.edges.filter(({ from, to }) => to === name && from !== name).length ?? 0;
  const dependents = Math.max(inGraph, summary.dependents, problem?.dependents_total ?? 0);
  const verdict = verdictOfService(summary, problem);
  return (
    <PageTitle showsAge headline={verdictHeadline(name, shownVerdict(verdict), inEnvironment.value)}>
      <span class="short">{capitalised(countsOf(summary))}</span>.{' '}
      {verdict.min_up && !belowMinimumText(verdict) && `Minimum ${count(verdict.min_up)}. `}
      {versionsText(summary.versions.filter(statedVersion))}
      {dependents > 0 && `Needed by ${counted(dependents, 'service')}.`}
      {dependents === 0 && !verdict.failing_calls && 'No service declares that it needs it.'}
    </PageTitle>
  );
}

function versionsText(versions: readonly string[]): string {
  if (versions.length === 0) return '';
  if (versions.length === 1) return `Version ${versions[0]}. `;
  return `Versions ${versions.length > 2 ? `${versions.slice(0, 2).join(', ')} and others` : formatList(versions)}. `;
}

function countsOf(summary: ServiceSummary): string {
  const { instances, instances_unhealthy: unhealthy, instances_unknown: unknown, verdict } = summary;
  const serving = servingCount(summary);
  if (serving === 0 && unknown > 0 && unhealthy === 0)
    return `${count(unknown)} of ${counted(instances, 'instance')} ${unknown === 1 ? 'is' : 'are'} unknown`;
  const usual = usualCount(summary);
  return countClause({
    serving,
    served_before: usual > serving ? usual : undefined,
    not_checked: verdict?.not_checked,
    presumed: presumedOf(verdict),
    failing_calls: verdict?.failing_calls,
  });
}
