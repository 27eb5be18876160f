import semver from 'semver';
import { isUp, presumptionNote } from '../../../shared/model/presumptions.ts';
import { nearestRecords } from '../../../shared/model/regions/nearest.ts';
import { chosenRecords } from '../../../shared/model/traffic.ts';
import { isTakenAsUp } from '../../../shared/replicated/conditions.ts';
import { meantByName } from '../../../shared/replicated/consul/spellings.ts';
import { allDatacenters, nearestDatacenter, regionsPhraseOf } from '../../../shared/replicated/datacenters.ts';
import { isFurther } from '../../../shared/replicated/environment-names.ts';
import type { InstanceFilter } from '../../../shared/replicated/queries/catalog-queries.ts';
import { isInEnvironment } from '../../../shared/replicated/queries/tags.ts';
import type { InstanceRecord } from '../../../shared/replicated/records.ts';
import { isPreRelease } from '../../../shared/search/rank.ts';
import { stopping } from '../stopping.ts';
import { findReached, refusalOf } from '../traffic-lookup.ts';
import { similarService } from './lookups.ts';
import type { McpReader } from './reader.ts';
import { copyAgeOf, otherRegions } from './regions.ts';
import { instanceOf, type ToolOutput, versionsOf } from './results.ts';

type Wanted = Pick<InstanceFilter, 'version' | 'environment' | 'datacenter'>;

/** Returns the result of `wait_for`: an instance as soon as one is up, or what is registered when the time is over. */
export async function waitFor(reader: McpReader, name: string, wanted: Wanted, timeoutMs: number): Promise<ToolOutput> {
  const running = await runningAfterWait(reader, name, wanted, timeoutMs);
  const usable = chosenRecords(running.filter(isUp), 'mcp');
  const chosen = usable.find(({ version }) => !isPreRelease(version)) ?? usable[0];
  // The counts must describe the region that `nearest` has chosen with the filters of the wait.
  const isChosenRegion = chosen && wanted.datacenter === nearestDatacenter;
  const datacenter = isChosenRegion ? chosen.datacenter : wanted.datacenter;
  const filter = { ...(datacenter && { datacenter }), ...including(wanted.environment) };
  const { found, reached } = await findReached(reader, { name, filter });
  const { value: all } = found;
  const present = (wanted.environment ? all : reached).filter(({ metadata }) =>
    isInEnvironment(metadata, wanted.environment),
  );
  const counts = { ...versionsOf(present), ...copyAgeOf(found) };
  if (chosen) return { service: name, ready: true, ...instanceOf(chosen), ...counts };
  const note = presumptionNote(running);
  if (note) return { service: name, ready: false, ...counts, hint: `${note} Call wait_for again.` };
  const waiting = { service: name, ready: false, ...counts, ...(await otherRegions(reader, name, wanted)) };
  if (all.length > 0)
    return { ...waiting, hint: (!wanted.environment && refusalOf({ found, reached })) || hintFor(present, wanted) };
  return {
    ...waiting,
    similar_service: await similarService(reader, name),
    hint: `No instance of this service is registered${regionsPhraseOf(wanted)}. Check the name, or call wait_for again if the service is starting.`,
  };
}

/** A read hides the instances of a further environment, unless its filter includes that environment. */
function including(environment: string | undefined): InstanceFilter {
  return isFurther(environment) ? { include_environment: environment } : {};
}

/** Waits until an instance is up or the time is over, and returns the instances that are up or presumed. */
async function runningAfterWait(
  reader: McpReader,
  name: string,
  wanted: Wanted,
  timeoutMs: number,
): Promise<readonly InstanceRecord[]> {
  // No filter selects the instances that are up or presumed, so this function chooses the nearest region among them.
  const isNearest = wanted.datacenter === nearestDatacenter;
  const query = { name, filter: isNearest ? { ...wanted, datacenter: allDatacenters } : wanted };
  const untilMs = performance.now() + timeoutMs;
  for (let result = await findReached(reader, query); ;) {
    const everywhere = meantByName(result.reached).filter(isTakenAsUp);
    const running = isNearest ? nearestRecords(everywhere) : everywhere;
    const waitMs = Math.floor(untilMs - performance.now());
    if (running.some(isUp) || waitMs <= 0) return running;
    if (reader.signal.aborted) throw stopping();
    result = await findReached(reader, query, { longPoll: { after: result.found.revision, waitMs } });
  }
}

/** @param present the instances in the wanted environment, of all versions */
function hintFor(present: readonly InstanceRecord[], { version: range }: Wanted): string {
  if (present.length === 0) return 'The service has instances, but none in this environment. See get_service.';
  const isExcluded = ({ version }: InstanceRecord) =>
    range !== undefined &&
    isPreRelease(version) &&
    !semver.satisfies(version, range) &&
    semver.satisfies(version.replace(/-.*/, ''), range);
  if (present.some(isExcluded)) {
    return 'No such instance is up yet. A pre-release is registered, but a range excludes pre-releases. To accept it, pass its exact version from versions.';
  }
  return 'No such instance is up yet. Call wait_for again, or get_service to see why.';
}
