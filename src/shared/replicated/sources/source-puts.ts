/** Validates the registrations of a source that may enter the log. */

import { invalidField, RegistryError } from '../errors.ts';
import { defaultWeight, healthOrder, maxWeight, shownOf } from '../maintenance.ts';
import { membersService } from '../members-service.ts';
import type { Registration, SourceReport } from '../records.ts';
import { registrationToJson, withText, written } from '../stored/logged-registration.ts';
import { checkRegistrationValues, checkSize, maxRecordBytes } from '../validation/validation.ts';
import type { SourcePut } from './source-commands.ts';

/**
 * Returns the registration as a remote source stores it. The state machine adds the region and the distance, so that a
 * put cannot contradict its source.
 */
export function asCopy(registration: Registration, distance: number): Registration {
  const { name, id, version, interfaces, metadata, ttl, compat, source, reported } = registration;
  const copy = { name, id, version, interfaces, metadata, ttl, compat, source, reported, datacenter: source, distance };
  // The copy shares the parsed values of the put, so its text need not be parsed.
  return withText(copy, written(copy));
}

/** @throws RegistryError if the put must not enter the log */
export function checkSourcePut(source: string, put: SourcePut): void {
  checkOwnership(source, put);
  checkSourcedRegistration(put.registration);
}

export function checkOwnership(source: string, { registration, status }: SourcePut): void {
  if (registration.source !== source || !registration.id.startsWith(`${source}-`))
    throw invalid('id', `must begin with "${source}-", which is the name of the source and a hyphen`);
  if (registration.name === membersService)
    throw invalid('name', `cannot be "${membersService}", because the members register under that name`);
  if (!Object.hasOwn(healthOrder, status)) throw invalid('status', 'must be "up", "unhealthy" or "unknown"');
}

/** Does for the instance of a source what `checkRegistration` does for other instances. */
export function checkSourcedRegistration(registration: Registration): void {
  const { name, id, version, interfaces, metadata, ttl, compat, source, reported } = registration;
  const { draining = false, weight = defaultWeight } = reported ?? {};
  if (typeof draining !== 'boolean') throw invalid('draining', 'must be true or false');
  if (!(Number.isInteger(weight) && weight >= 1 && weight <= maxWeight))
    throw invalid('weight', `must be a whole number from 1 to ${maxWeight}`);
  const plain = { name, id, version, interfaces, metadata, ttl };
  const report = reported && storedReport(reported);
  const expected = written({ name, id, version, interfaces, metadata, ttl, compat, source, reported: report });
  if (typeof source !== 'string' || registrationToJson(registration) !== expected)
    throw new RegistryError(
      'validation_error',
      'The registration has fields that the instance of a source cannot have.',
    );
  // Other instances have Consul's fields only if they are permanent.
  const ordinary = compat ? { ...plain, permanent: true, compat } : plain;
  checkSizeOfPart(ordinary, expected);
  checkRegistrationValues(ordinary);
}

/**
 * The size limit does not count the fields that only the instance of a source has.
 * @param part the registration without those fields
 * @param wholeJson the text of the whole registration. If it is within the limit, the part need not be encoded
 */
export function checkSizeOfPart(part: Registration, wholeJson: string): void {
  if (Buffer.byteLength(wholeJson) > maxRecordBytes) checkSize(written(part), part);
}

/** Returns the one form in which the log stores a report, or `undefined` if all its fields have their defaults. */
export function storedReport(report: SourceReport): SourceReport | undefined {
  const { draining = false, weight = defaultWeight, maintenance = false, warning, presumed } = report;
  const stored = {
    ...shownOf({ draining: draining || Boolean(maintenance), weight }),
    ...(maintenance && { maintenance: true }),
    ...(warning && { warning: true }),
    ...(presumed && { presumed: true }),
  };
  return Object.keys(stored).length > 0 ? stored : undefined;
}

function invalid(field: string, problem: string): RegistryError {
  return invalidField(field, `${field} ${problem}.`);
}
