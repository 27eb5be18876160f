import { maxDetailedProblems } from '../../projections/views/overview-maker.ts';
import type { DependencyGraph } from '../../shared/model/dependencies.ts';
import type { Overview } from '../../shared/model/overview.ts';

/** The memory that a search needs for each service: two references, which it keeps between its slices. */
export const bytesPerSearchedService = 16;

/**
 * The estimated memory of an instance in a list: the reference, and a share of the replaced instances that only the
 * list keeps alive.
 */
export const bytesPerReference = 16;

/** Estimated memory of a service in a page of the catalog. */
export const bytesPerSummary = 512;

/** Estimated memory of a service or a dependency in a response. */
const bytesPerDependency = 256;

/** Estimated memory of a problem in an overview. A problem with details takes `bytesPerDetailedProblem` in addition. */
const bytesPerProblem = 512;
const bytesPerDetailedProblem = 4_096;

export function memoryOfGraph({ services, edges, previews = [], outside_previews = [] }: DependencyGraph): number {
  let entries = services.length + edges.length;
  for (const nodes of [outside_previews, ...previews.map((preview) => preview.services)])
    for (const { dependencies } of nodes) entries += 1 + dependencies.length;
  return bytesPerDependency * entries;
}

export function memoryOfOverview({ problems: { length } }: Overview): number {
  return bytesPerProblem * length + bytesPerDetailedProblem * Math.min(length, maxDetailedProblems);
}

/**
 * Estimates the memory of `count` records of average size, and doubles it to allow for their JSON.
 * @param used the number and the memory of all registered instances
 */
export function memoryOfRecords(count: number, used: { readonly bytes: number; readonly instances: number }): number {
  return (2 * count * used.bytes) / Math.max(1, used.instances);
}
