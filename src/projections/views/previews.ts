/** Lists the previews with their own services, and warns before they fill the quota of further environments. */

import { append } from '../../shared/base/groups.ts';
import { type Sliced, slice } from '../../shared/base/slices.ts';
import { counted } from '../../shared/base/text/formats.ts';
import { phrase, typed } from '../../shared/base/text/phrases.ts';
import {
  type DependencyGraph,
  type MissingService,
  maxMissing,
  type Preview,
  type ServiceNode,
} from '../../shared/model/dependencies.ts';
import type { ServiceNote } from '../../shared/model/overview.ts';
import { verdictIn } from '../../shared/model/verdict.ts';
import { baseOf, isPreview } from '../../shared/replicated/environment-names.ts';
import { maxFurtherEnvironments } from '../../shared/replicated/environment-refusals.ts';
import type { Environment } from '../../shared/replicated/records.ts';
import type { ReadonlyCatalog } from '../../state/registry/catalog/catalog.ts';
import type { ListedService } from '../../state/registry/catalog/listed-service.ts';
import { makeNode } from '../../state/registry/catalog/service-counts.ts';
import { formatTimestamp } from '../../state/registry/catalog/views.ts';
import { type Census, takingCensus } from './census.ts';
import { asNeededIn } from './preview-needs.ts';
import { covering, nodeAmong } from './subject.ts';
import { findEarlierRows, nodeWithout } from './verdict/counted-once.ts';
import { type Records, Verdicts } from './verdict/index.ts';
import { beyondPreviews } from './verdict/needs.ts';

/** The overview warns when a service runs in this many further environments. */
const crowdedEnvironments = 0.8 * maxFurtherEnvironments;

/**
 * Returns the graph's fields on the previews that have an instance, or that have lost their last one without a stop.
 * @param wanted limits the result to these services, which spares the census of all others
 */
export function* listingPreviews(
  records: Records,
  wanted?: ReadonlySet<string>,
): Sliced<Pick<DependencyGraph, 'previews' | 'outside_previews'>> {
  const { catalog } = records;
  const verdicts = new Verdicts(records);
  const nodes = new Map<Environment, ServiceNode[]>();
  const oldestMs = new Map<Environment, number>();
  const outside: ServiceNode[] = [];
  const candidates = wanted ?? (catalog.hasFurtherEnvironments ? (yield* takingCensus(catalog)).inPreviews : []);
  const running = [...candidates].filter((name) => catalog.service(name)?.environments.some(isPreview));
  const lost = records.rosters.keptNames.ofPreviews.filter(({ service }) => wanted?.has(service) ?? true);
  for (const name of new Set([...running, ...lost.map(({ service }) => service)])) {
    const service = beyondPreviews(catalog.service(name));
    if (service) outside.push(service.nodeOutsidePreviews());
  }
  for (const { service, environment, lostMs } of lost) {
    const verdict = verdictIn(yield* verdicts.judgingOnce(service), environment);
    append(nodes, environment, { ...makeNode(service, { up: 0, unknown: 0, unhealthy: 0 }, []), verdict });
    oldestMs.set(environment, Math.min(lostMs, oldestMs.get(environment) ?? lostMs));
    if (slice.isOver()) yield;
  }
  for (const service of running.flatMap((name) => catalog.service(name) ?? [])) {
    const verdict = yield* verdicts.judging(service.name);
    yield* notingOldest(service, oldestMs);
    for (const environment of service.environments.filter(isPreview)) {
      const covers = covering(environment);
      append(nodes, environment, {
        ...nodeWithout(nodeAmong(service, covers), findEarlierRows(service, covers)),
        verdict: verdictIn(verdict, environment),
      });
      if (slice.isOver(service.size)) yield;
    }
  }
  const previews: Preview[] = [];
  const budget = { left: maxMissing };
  for (const environment of [...nodes.keys()].sort()) {
    const services = (nodes.get(environment) ?? []).sort(byName);
    previews.push({
      environment,
      base: baseOf(environment) ?? environment,
      since: formatTimestamp(oldestMs.get(environment) ?? records.nowMs),
      services,
      missing: yield* findingMissing(catalog, verdicts, { environment, services }, budget),
    });
  }
  if (previews.length === 0) return {};
  return { previews, ...(outside.length > 0 && { outside_previews: outside.sort(byName) }) };
}

function* notingOldest(service: ListedService, oldestMs: Map<Environment, number>): Sliced<void> {
  for (const { registration, registeredAtMs } of service.headers()) {
    if (slice.isOver()) yield;
    const { environment } = registration.metadata;
    if (environment && isPreview(environment))
      oldestMs.set(environment, Math.min(registeredAtMs, oldestMs.get(environment) ?? registeredAtMs));
  }
}

const byName = (one: ServiceNode, other: ServiceNode): number => (one.name < other.name ? -1 : 1);

/** Finds the dependencies that run neither in the preview nor outside the previews. */
function* findingMissing(
  catalog: ReadonlyCatalog,
  verdicts: Verdicts,
  { environment, services }: Pick<Preview, 'environment' | 'services'>,
  budget: { left: number },
): Sliced<MissingService[]> {
  const requiredBy = new Map<string, string[]>();
  for (const { name, dependencies } of services) {
    if (slice.isOver(1 + dependencies.length)) yield;
    for (const dependency of dependencies) {
      const listed = catalog.service(dependency);
      if (beyondPreviews(listed) || listed?.sizeIn(environment)) continue;
      if (requiredBy.has(dependency) || budget.left-- > 0) append(requiredBy, dependency, name);
    }
  }
  const missing: MissingService[] = [];
  for (const name of [...requiredBy.keys()].sort()) {
    if (slice.isOver()) yield;
    const reached = verdictIn(yield* verdicts.judgingOnce(name), environment);
    missing.push({ name, required_by: requiredBy.get(name) ?? [], verdict: asNeededIn(environment, reached) });
  }
  return missing;
}

/** Counts the previews for the overview, and returns a note if a service is close to the quota of further environments. */
export function* countingPreviews(
  catalog: ReadonlyCatalog,
  census: Census,
): Sliced<{ total: number; note: ServiceNote | undefined }> {
  const total = [...census.environments.keys()].filter(isPreview).length;
  const crowded: { name: string; used: number }[] = [];
  for (const name of census.inPreviews) {
    const used = catalog.service(name)?.furtherEnvironments ?? 0;
    if (used >= crowdedEnvironments) crowded.push({ name, used });
    if (slice.isOver(used)) yield;
  }
  const [fullest] = crowded.sort((one, other) => other.used - one.used || (one.name < other.name ? -1 : 1));
  if (!fullest) return { total, note: undefined };
  const others =
    crowded.length > 1 ? ` The limit is also near for ${counted(crowded.length - 1, 'other service')}.` : '';
  const usage = phrase`${typed('service', fullest.name)} runs in ${fullest.used} of at most ${maxFurtherEnvironments} previews and separate environments`;
  const advice = phrase`Run ${typed('command', 'chora-manifest previews')} to find forgotten previews.`;
  const words = phrase`${usage}, and at that limit it cannot register in a new one.${others} ${advice}`;
  return { total, note: { service: fullest.name, ...words } };
}
