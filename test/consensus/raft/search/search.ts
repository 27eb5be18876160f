import { type Budget, Cluster, type ClusterEvent } from './cluster.ts';
import { RowSet } from './tables.ts';

export interface SearchResult {
  readonly states: number;
  /** Whether any run had all events of the budget. If none had, the search covered less than the budget says. */
  readonly spentBudget: boolean;
}

/**
 * Visits every state that a cluster can reach within the budget, breadth first.
 * @throws Error with a shortest trace if a rule is broken, or if the cluster has more than `maxStates` states
 */
export function search(budget: Budget, maxStates: number): SearchResult {
  const cluster = new Cluster(budget);
  const { state, events } = cluster;
  const visited = new RowSet(state.length, maxStates + events.length);
  // For each state but the first, these lists have the state and the event from which the search first reached it.
  const parents: number[] = [0];
  const causes: (ClusterEvent | undefined)[] = [undefined];

  function traceOf(number: number, event: ClusterEvent | undefined): string {
    if (event === undefined) return '';
    const earlier = traceOf(parents[number] ?? 0, causes[number]);
    visited.copyTo(state, number);
    return `${earlier}\n  ${event.describe()}`;
  }

  function follow(number: number, event: ClusterEvent): void {
    try {
      if (!event.happen()) return;
    } catch (cause) {
      throw new Error(`These events break a rule of Raft:${traceOf(number, event)}\n${cause}`, { cause });
    }
    if (visited.add(state)) {
      parents.push(number);
      causes.push(event);
    }
    visited.copyTo(state, number);
  }

  let spentBudget = false;
  visited.add(state);
  for (let number = 0; number < visited.size; number++) {
    if (visited.size > maxStates)
      throw new Error(
        `The budget has more than ${maxStates} states. Reduce it, or check how fingerprint.ts treats a new field of the core.`,
      );
    visited.copyTo(state, number);
    spentBudget ||= cluster.isBudgetSpent;
    for (const event of events) follow(number, event);
  }
  return { states: visited.size, spentBudget };
}
