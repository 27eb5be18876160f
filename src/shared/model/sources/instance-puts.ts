/** Converts the instances that a holder sends into the registrations that the log stores. */

import { defaultWeight, maxWeight } from '../../replicated/maintenance.ts';
import type { Registration, SourceReport, Ttl } from '../../replicated/records.ts';
import type { SourcePut } from '../../replicated/sources/source-commands.ts';
import { checkOwnership, checkSizeOfPart, checkSourcePut, storedReport } from '../../replicated/sources/source-puts.ts';
import type { SourceInstance } from '../../replicated/sources/sources.ts';
import { registrationToJson, withText, written } from '../../replicated/stored/logged-registration.ts';
import { plainRegistrationOf } from '../validation/instance-requests.ts';

/**
 * Every record has lease times, but those of a source's instance have no effect on the members. They are fixed, so that
 * a put does not depend on the options of the member that receives it.
 */
const unusedTtl: Ttl = { heartbeat_interval: 10, unhealthy_after: 30, remove_after: 60 };

/**
 * Builds the put of an instance that has passed `parseSourceChange`, and applies the rules that need the stored form.
 * Together, the two functions refuse every put that `checkSourcePut` would refuse on the leader, where one bad put fails
 * its whole change.
 * @throws RegistryError if the put must not enter the log
 */
export function putOfInstance(source: string, instance: SourceInstance): SourcePut {
  const { status, draining, maintenance, warning, presumed, consul } = instance;
  const plain = plainRegistrationOf(instance, instance.id, unusedTtl);
  // Consul's reads and DNS derive their weights from the instance's weight, as for a service that registers itself.
  const weight = instance.weight ?? (consul && Math.min(consul.weights.passing * defaultWeight, maxWeight));
  const put = sourcePutOf(source, plain, { status, draining, weight, maintenance, warning, presumed, consul });
  checkSizeOfPart(plain, registrationToJson(put.registration));
  // The stored form of Consul's fields has its own schema and size limit, so such a put gets the leader's whole check.
  if (consul) checkSourcePut(source, put);
  else checkOwnership(source, put);
  return put;
}

/** Builds a put without validating it. */
export function sourcePutOf(
  source: string,
  { name, id, version, interfaces, metadata }: Registration,
  instance: Pick<SourceInstance, 'status' | 'consul' | keyof SourceReport>,
): SourcePut {
  const { status = 'up', consul } = instance;
  const reported = storedReport(instance);
  const compat = consul && { consul: { agent: '', ...consul, checks: [] } };
  // This file names the fields of each registration, because a spread with further fields takes ten times as long.
  const registration = { name, id, version, interfaces, metadata, ttl: unusedTtl, source, reported, compat };
  return { registration: withText(registration, written(registration)), status };
}
