import type { Check } from '../../shared/replicated/checks/checks.ts';
import { type RegistrationHeader, unpackRegistration } from '../../shared/replicated/instance-header.ts';
import { fields, levelOfCheckField, optionalStoredFields } from '../../shared/replicated/stored/fields.ts';
import { isPlainRow } from './catalog/packed-registration.ts';

/** Returns the feature level of the newest field in the registration and its checks. */
export function levelOfRegistration(header: RegistrationHeader): number {
  let level: number = fields.name.level;
  if (isPlainRow(header)) return level;
  const registration = unpackRegistration(header);
  for (const name of optionalStoredFields) {
    if (registration[name] !== undefined) level = Math.max(level, fields[name].level);
  }
  return registration.checks ? Math.max(level, ...registration.checks.map(levelOfCheck)) : level;
}

function levelOfCheck(check: Check): number {
  return Math.max(...(Object.keys(check) as (keyof Check)[]).map((name) => levelOfCheckField[name]));
}
