import type { FollowOptions, ServiceView } from '../../client/index.ts';
import { ManifestClient, type ReadRequestOptions } from '../../client/manifest-client.ts';
import { allEnvironments } from '../../shared/replicated/environment-names.ts';
import type { InstanceFilter } from '../../shared/replicated/queries/catalog-queries.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';

/** Makes a filter include the further environments, unless it already says which environments it means. */
export function inAllEnvironments<Filter extends InstanceFilter>(filter: Filter): Filter {
  if (filter.environment !== undefined || 'include_environment' in filter) return filter;
  return { ...filter, include_environment: allEnvironments };
}

/**
 * The client of the commands. Commands such as `drain` and `apply` must not overlook an instance, so its lookups include
 * the further environments. A command that reads like a program uses `calls`, or sets `include_environment` itself.
 */
export class CommandClient extends ManifestClient {
  override getInstances(
    name: string,
    filter: InstanceFilter = {},
    options?: ReadRequestOptions,
  ): Promise<readonly InstanceRecord[]> {
    return super.getInstances(name, inAllEnvironments(filter), options);
  }

  override list(filter: InstanceFilter = {}, options?: ReadRequestOptions): Promise<readonly InstanceRecord[]> {
    return super.list(inAllEnvironments(filter), options);
  }

  override follow(filter: InstanceFilter = {}, options?: FollowOptions): ServiceView {
    return super.follow(inAllEnvironments(filter), options);
  }
}
