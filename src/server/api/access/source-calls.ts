/** This file applies the rights of a caller to the items of its writes to a source. */

import { environmentsOf } from '../../../shared/model/access/write-rights.ts';
import { outsideEnvironments } from '../../../shared/model/environment-errors.ts';
import type { ServedOptions } from '../../../shared/model/service.ts';
import type { SourceChangeResult, SourceService } from '../../../shared/model/sources/source-service.ts';
import { parseSourceChange, withoutRefused } from '../../../shared/model/validation/source-requests.ts';
import { crossingOf } from '../../../shared/replicated/access/environments.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { SourceInstance } from '../../../shared/replicated/sources/sources.ts';
import type { Permissions, Services } from '../operation-context.ts';
import { environmentsOfAnyService } from './grants.ts';

export function requireSources({ sources }: Services): SourceService {
  if (sources) return sources;
  throw new RegistryError('not_found', 'This process serves no sources. Send the request to a member.');
}

/**
 * Applies a change without the puts that the caller's token does not allow. The `write` patterns do not apply to
 * removals, so that a holder whose patterns were narrowed can still remove the instances that have ended.
 * @param options must come from `withinRights`, which limits the removals to the caller's environments
 */
export async function changeSource(
  services: Services,
  input: unknown,
  options: ServedOptions,
  caller: Permissions,
): Promise<SourceChangeResult> {
  const { change, refused: invalid } = parseSourceChange(input);
  const refused = [...invalid];
  const put = withoutRefused(change.put, (each) => allowed(each, services, caller), refused);
  if (refused.length > invalid.length) await caller.confirmRights();
  const sources = requireSources(services);
  const apply = sources.applyChange ?? sources.change;
  const result = await apply.call(sources, { ...change, put }, options);
  return { ...result, refused: [...refused, ...result.refused] };
}

/** A source has instances of many services, so its writes may touch each environment that the caller has for any. */
export function withinRights(options: ServedOptions, { identity }: Permissions): ServedOptions {
  return { ...options, environments: environmentsOfAnyService(identity) };
}

/** @throws RegistryError `forbidden` if the service or the environment of the put is outside the caller's rights */
function allowed(put: SourceInstance, { access }: Services, { identity }: Permissions): SourceInstance {
  const refusal = access.refusalToChange(identity, put);
  if (refusal) throw refusal;
  const environments = environmentsOf(identity, put.name);
  const crossing = environments && crossingOf(environments, undefined, { metadata: put.metadata ?? {} });
  if (crossing) throw outsideEnvironments(put, crossing, environments);
  return put;
}
