import { vi } from 'vitest';
import { emptyState, type ProjectedState } from '../../src/projections/roster/projected-state.ts';
import { latestLevel } from '../../src/shared/replicated/feature-levels.ts';

/** Returns a state without entries that a member takes for the state of a running cluster. */
export function raisedState(): ProjectedState {
  const state = emptyState();
  vi.spyOn(state.position, 'featureLevel', 'get').mockReturnValue(latestLevel);
  return state;
}
