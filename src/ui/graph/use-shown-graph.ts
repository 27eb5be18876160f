import { useMemo } from 'preact/hooks';
import type { DependencyGraph } from '../../model/dependencies.ts';
import type { HistoryPage, HistoryQuery } from '../../model/history.ts';
import type { WatchedRecord } from '../../model/records.ts';
import { useView } from '../live/use-view.ts';
import { type Broken, neededBy, withMissing } from './shown-graph.ts';

/** Missing services whose last instance tells what they needed. Their names must fit into a URL. */
const maxLookedUp = 100;
const removed: HistoryQuery = { types: ['deregistered', 'expired'], grouped: true };

/** What missing services needed, as far as it is in the graph. Without it, they would seem to start first. */
function lastNeeds({ services }: DependencyGraph, removals: HistoryPage | null): readonly Broken[] {
  const known = new Set(services.map(({ name }) => name));
  // The latest change of each service.
  const last = new Map((removals?.changes ?? []).toReversed().map(({ record }) => [record.name, record]));
  return [...last.values()].flatMap(neededBy).filter(({ service }) => known.has(service));
}

export function missingOf({ services }: Pick<DependencyGraph, 'services'>): readonly string[] {
  return services.filter(({ status }) => status === 'missing').map(({ name }) => name);
}

/**
 * The graph with missing services and what they needed. All pages use it, so that they agree on who needs a service.
 * @param gone the last instance of a service to include even if no other one needs it
 */
export function useShownGraph(gone?: WatchedRecord): DependencyGraph | null {
  const { value: registered } = useView('dependencies', []);
  const { value: overview } = useView('overview', []);
  const problems = overview?.problems;
  const broken = useMemo(() => problems && [...problems, ...(gone ? neededBy(gone) : [])], [problems, gone]);
  const known = useMemo(() => registered && broken && withMissing(registered, broken), [registered, broken]);
  const missing = known ? missingOf(known).slice(0, maxLookedUp) : [];
  const { value: removals } = useView('history', missing.length > 0 ? [{ ...removed, services: missing }] : null);
  return useMemo(
    () => (registered && broken && known ? withMissing(registered, [...broken, ...lastNeeds(known, removals)]) : null),
    [known, removals],
  );
}
