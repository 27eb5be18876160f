import { useMemo } from 'preact/hooks';
import type { DependencyGraph } from '../../shared/model/dependencies.ts';
import type { HistoryPage, HistoryQuery } from '../../shared/model/history.ts';
import type { WatchedRecord } from '../../shared/model/results.ts';
import { environment, useHistory, useOverview } from '../live/environment.ts';
import { useView } from '../live/use-view.ts';
import { type Broken, neededBy, withMissing } from './missing-services.ts';

/**
 * The history is asked for the dependencies of at most this many missing services, because their names must fit into a
 * URL.
 */
const maxLookedUp = 100;
const removed: HistoryQuery = { types: ['deregistered', 'expired'], grouped: true };

/**
 * Returns the dependencies that missing services had when their last instance was removed, as far as the graph contains
 * those dependencies. Without them, the missing services would seem to start first.
 */
function lastNeeds({ services }: DependencyGraph, removals: HistoryPage | null): readonly Broken[] {
  const known = new Set(services.map(({ name }) => name));
  // The changes are reversed, so the map ends up with the latest change of each service.
  const last = new Map((removals?.changes ?? []).toReversed().map(({ record }) => [record.name, record]));
  return [...last.values()].flatMap(neededBy).filter(({ service }) => known.has(service));
}

export function missingOf({ services }: Pick<DependencyGraph, 'services'>): readonly string[] {
  return services.filter(({ status }) => status === 'missing').map(({ name }) => name);
}

/** Returns the graph of the API, as the callers in the chosen environment see it. */
export function useRegisteredGraph(): DependencyGraph | null {
  return useView('dependencies', [{ environment: environment.value }]).value;
}

/**
 * Returns the dependency graph, extended by missing services and the dependencies that they had. All pages use this
 * graph, so that they agree on who needs a service.
 * @param gone the last instance of a removed service, which the graph includes even if no other service needs it
 */
export function useShownGraph(gone?: WatchedRecord): DependencyGraph | null {
  const registered = useRegisteredGraph();
  const { value: overview } = useOverview();
  const problems = overview?.problems;
  const broken = useMemo(() => problems && [...problems, ...(gone ? neededBy(gone) : [])], [problems, gone]);
  const known = useMemo(() => registered && broken && withMissing(registered, broken), [registered, broken]);
  const missing = known ? missingOf(known).slice(0, maxLookedUp) : [];
  const { value: removals } = useHistory(missing.length > 0 ? { ...removed, services: missing } : null);
  return useMemo(
    () => (registered && broken && known ? withMissing(registered, [...broken, ...lastNeeds(known, removals)]) : null),
    [known, removals],
  );
}
