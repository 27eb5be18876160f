import semver from 'semver';
import type { RegistryCalls } from '../../../client/calls/registry-calls.ts';
import { filterHelp } from '../../../shared/model/queries/filter-help.ts';
import { type FilterParameter, filterParameters } from '../../../shared/model/queries/query-parameters.ts';
import { boundaryTextOfRecords } from '../../../shared/model/selector/boundary-text.ts';
import { reachedRecords } from '../../../shared/model/selector/reach.ts';
import { defaultVisibility, naming } from '../../../shared/model/visibility.ts';
import { allDatacenters, datacenterKeywords, nearestDatacenter } from '../../../shared/replicated/datacenters.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { InstanceFilter } from '../../../shared/replicated/queries/catalog-queries.ts';
import { matchesAs, statusFor } from '../../../shared/replicated/queries/filters.ts';
import { showsEnvironment } from '../../../shared/replicated/queries/visible-filter.ts';
import type { Environment, InstanceRecord } from '../../../shared/replicated/records.ts';
import { inAllEnvironments } from '../../options/command-client.ts';

/** An explanation reads at most this many instances, and has at most `maxLines` lines. */
const maxRead = 1_000;
const maxLines = 5;

/**
 * The extra query that explains an empty result has a short timeout, so that it does not delay the command for long.
 */
const timeoutMs = 1_000;

export interface Exclusions {
  /** Each line explains one instance, such as `billing 1.2.0 (up) does not match --tag`. */
  readonly lines: readonly string[];
  /** The hint shows how to include a pre-release that the version range excludes only for being a pre-release. */
  readonly preReleaseHint: string | null;
}

/** Explains why registered instances do not match a filter. The result is empty if the registry does not respond. */
export async function exclusionsOf(calls: RegistryCalls, filter: InstanceFilter): Promise<Exclusions> {
  const { services, version = '' } = filter;
  // If the filter names services, all their instances are explained. Otherwise only the version condition is dropped,
  // because the explanation would list every instance in the registry.
  const wider = services ? inAllEnvironments({ services }) : { ...filter, version: undefined };
  const datacenter = filter.datacenter === nearestDatacenter ? allDatacenters : filter.datacenter;
  const instances = await calls
    .list({ ...wider, ...(datacenter && { datacenter }), limit: maxRead }, { timeoutMs })
    .then(
      ({ value }) => value.instances,
      () => [],
    );
  const lines = new Set<string>();
  let preReleaseHint: string | null = null;
  for (const record of instances) {
    const options = unmetOptions(record, filter);
    const state = filter.status === 'serving' && record.draining ? 'draining' : record.status;
    const problem = options.length > 0 ? `does not match ${options.join(', ')}` : hiddenEnvironmentOf(record, filter);
    if (problem !== null) lines.add(`${record.name} ${record.version} (${state}) ${problem}`);
    if (options.join() === '--version' && semver.satisfies(record.version, version, { includePrerelease: true })) {
      if (semver.prerelease(record.version) === null || semver.valid(version) !== null) continue;
      preReleaseHint ??= `a range omits pre-releases; to include this one, use --version '${version} || ${record.version}'`;
    }
  }
  const more = lines.size > maxLines ? [`and ${lines.size - maxLines} more`] : [];
  return { lines: [...[...lines].slice(0, maxLines), ...more], preReleaseHint };
}

/** Explains for each service why a caller reaches none of its instances. It is empty if the registry does not respond. */
export async function boundaryTextsOf(
  calls: RegistryCalls,
  services: readonly string[],
  { datacenter }: InstanceFilter,
  caller: Environment,
): Promise<readonly string[]> {
  const texts = services.map(async (name) => {
    const found = await calls.getInstances(name, inAllEnvironments({ datacenter }), { timeoutMs }).catch(() => null);
    const records = found?.value ?? [];
    return (reachedRecords(records, caller).length === 0 && boundaryTextOfRecords(records, caller)) || [];
  });
  return (await Promise.all(texts)).flat();
}

/** Returns the registry's message if it has no copy of the region that the filter names, and otherwise `null`. */
export async function unknownRegionOf(calls: RegistryCalls, { datacenter }: InstanceFilter): Promise<string | null> {
  if (datacenter === undefined || datacenterKeywords.includes(datacenter)) return null;
  return calls.list({ datacenter, limit: 1 }, { timeoutMs }).then(
    () => null,
    (error: unknown) => (error instanceof RegistryError && error.field === 'datacenter' ? error.message : null),
  );
}

function hiddenEnvironmentOf({ metadata: { environment } }: InstanceRecord, filter: InstanceFilter): string | null {
  const named = [filter.environment, filter.include_environment].flatMap((each) => each ?? []);
  return showsEnvironment(naming(defaultVisibility, named), environment) ? null : `needs --environment ${environment}`;
}

/** The record comes from a requested region, so the region is never the reason. */
function unmetOptions(record: InstanceRecord, { metadata = {}, datacenter: _, ...others }: InstanceFilter): string[] {
  const isUnmet = (condition: InstanceFilter) =>
    !matchesAs(record, statusFor(record, condition), { ...condition, datacenter: allDatacenters });
  const flagOf = (field: string) => {
    const parameter = (Object.keys(filterParameters) as FilterParameter[]).find(
      (name) => filterParameters[name].field === field,
    );
    return parameter && filterHelp[parameter].option.flag;
  };
  return [
    ...Object.entries(others).flatMap(([name, value]) => (isUnmet({ [name]: value }) ? `--${flagOf(name)}` : [])),
    ...Object.entries(metadata).flatMap(([key, value]) =>
      isUnmet({ metadata: { [key]: value } }) ? `${key}=${value}` : [],
    ),
  ];
}
