/** What a preview lacks raises no alarm, so no verdict calls a service missing there. Only the preview's own reports do. */

import type { Sliced } from '../../shared/base/slices.ts';
import type { Verdict } from '../../shared/model/verdict.ts';
import { isPreview } from '../../shared/replicated/environment-names.ts';
import type { Environment } from '../../shared/replicated/records.ts';
import type { ReadonlyCatalog } from '../../state/registry/catalog/catalog.ts';
import type { Census } from './census.ts';
import { findingDependentsAmong } from './dependents.ts';
import { covering, nodeAmong, selectVerdict } from './subject.ts';

/** Yields the dependencies of the services in an environment, if that is a preview. A name can appear several times. */
export function* listNeedsOfPreview(
  catalog: ReadonlyCatalog,
  census: Census,
  environment: Environment | undefined,
): Iterable<string> {
  if (!environment || !isPreview(environment)) return;
  for (const name of [...census.inPreviews]) {
    const service = catalog.service(name);
    if (service?.sizeIn(environment)) yield* nodeAmong(service, covering(environment)).dependencies;
  }
}

/** Returns the verdict on a service that a preview needs. @param reached the verdict that its callers get */
export function asNeededIn(preview: Environment, reached: Verdict): Verdict {
  return reached.state === 'stopped' ? { ...reached, state: 'missing', environment: preview } : reached;
}

/** Works like `selectVerdict`, and also finds out whether a preview misses the service. */
export function* selectingVerdict(
  catalog: ReadonlyCatalog,
  service: string,
  whole: Verdict,
  environment: Environment | undefined,
): Sliced<Verdict> {
  const verdict = selectVerdict(whole, environment);
  if (!environment || !isPreview(environment) || verdict.state !== 'stopped') return verdict;
  const dependents = yield* findingDependentsAmong(catalog, service, covering(environment));
  return dependents.length > 0 ? asNeededIn(environment, verdict) : verdict;
}
