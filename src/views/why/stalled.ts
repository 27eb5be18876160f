import type { Sliced } from '../../base/slices.ts';
import type { Loss } from './losses.ts';
import type { Timeline } from './timeline.ts';

export function* findingStalled(_timeline: Timeline, _atMs: number): Sliced<readonly Loss[]> {
  yield;
  return [];
}
