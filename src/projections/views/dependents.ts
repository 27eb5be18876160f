/** Finds the services that need a service in some environments. */

import type { Sliced } from '../../shared/base/slices.ts';
import { finding, slice } from '../../shared/base/slices.ts';
import { isPreview } from '../../shared/replicated/environment-names.ts';
import type { ReadonlyCatalog } from '../../state/registry/catalog/catalog.ts';
import type { Profile } from '../../state/registry/catalog/profiles.ts';
import { takingCensus } from './census.ts';
import type { Covers } from './subject.ts';
import { environmentsOf } from './subject.ts';
/** Returns the sorted names of the services whose covered instances declare a dependency on a service. */
export function* findingDependentsAmong(catalog: ReadonlyCatalog, name: string, covers: Covers): Sliced<string[]> {
  const indexed = catalog.dependents.of(name);
  // The index omits the previews, and keeps only the number of very many dependents.
  const census = catalog.hasFurtherEnvironments ? yield* takingCensus(catalog) : undefined;
  const hasPreview = [...(census?.environments.keys() ?? [])].some((each) => isPreview(each) && covers(each));
  const inPreviews = census && hasPreview ? (census.dependentsInPreviews.of(name) ?? census.inPreviews) : [];
  const candidates = new Set([...(indexed ?? catalog.names), ...inPreviews]);
  const declares = ({ metadata }: Profile) => covers(metadata.environment) && metadata.dependencies?.includes(name);
  const found: string[] = [];
  for (const candidate of candidates) {
    const service = candidate === name ? undefined : catalog.service(candidate);
    if (candidates.size > 1 && slice.isOver()) yield;
    if (!service) continue;
    const isCertain = indexed && !hasPreview && environmentsOf(service).every(covers);
    if (isCertain || (yield* finding(service.profiles(), declares))) found.push(candidate);
  }
  return found.sort();
}
