/**
 * Protobuf converts a value of a wrong type and skips an unknown field, so a request could reach another lock than the
 * caller meant. These functions refuse such input before it is sent. The registry validates the rest.
 */

import type { ClaimKey, ClaimRequest, ClaimWait, Revocation } from '../../shared/model/locks/lock-service.ts';
import { withLongNames } from '../../shared/replicated/environment-names.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import type { LocksQuery } from '../../shared/replicated/locks/locks.ts';
import { checkText } from './arguments.ts';

type Field = keyof (ClaimRequest & ClaimWait & LocksQuery & Revocation);

interface Kind {
  readonly description: string;
  accepts(value: unknown): boolean;
}

const text: Kind = { description: 'a string', accepts: (value) => typeof value === 'string' };
const filledText: Kind = {
  description: 'a string that is not empty',
  accepts: (value) => text.accepts(value) && value !== '',
};
const seconds: Kind = {
  description: 'a number of seconds, such as 15',
  accepts: (value) => Number.isFinite(value) && Number(value) >= 0,
};
const isCount = (value: unknown) => Number.isInteger(value) && Number(value) > 0 && Number(value) < 2 ** 31;

const kinds: Readonly<Record<Field, Kind>> = {
  name: filledText,
  claim_id: filledText,
  environment: filledText,
  include_environment: filledText,
  state: filledText,
  owner: text,
  cursor: text,
  queue: { description: 'true or false', accepts: (value) => typeof value === 'boolean' },
  ttl: { description: 'a whole number of seconds, such as 15', accepts: isCount },
  limit: { description: 'a whole number, 1 or more', accepts: isCount },
  wait_seconds: seconds,
  fencing_token: {
    description: 'a whole number, 1 or more',
    accepts: (value) => Number.isSafeInteger(value) && Number(value) > 0,
  },
};

/** @param fields the fields that the request may have besides the name and the id of the claim */
export function checkClaim(input: unknown, ...fields: readonly Field[]): ClaimKey {
  checkText('name', Object(input).name);
  checkText('claim_id', Object(input).claim_id);
  return copyArguments(input, ['name', 'claim_id', ...fields]) as ClaimKey;
}

export function checkRevocation(input: unknown): Revocation {
  checkText('name', Object(input).name);
  return copyArguments(input, ['name', 'environment', 'fencing_token']) as Revocation;
}

export function checkLocksQuery(input: unknown): LocksQuery {
  return copyArguments(input, ['name', 'environment', 'include_environment', 'limit', 'cursor']);
}

/** @throws RegistryError `validation_error` that names the field */
function copyArguments(input: unknown, fields: readonly Field[]): object {
  const given = Object.entries(Object(input)).filter(([, value]) => value !== undefined);
  for (const [field, value] of given) {
    const known = fields.find((each) => each === field);
    if (known === undefined) {
      throw new RegistryError('validation_error', `${field} is not a known field. Use ${fields.join(', ')}.`, {
        field,
      });
    }
    if (kinds[known].accepts(value)) continue;
    throw new RegistryError('validation_error', `${field} must be ${kinds[known].description}.`, { field, value });
  }
  return withLongNames(Object.fromEntries(given));
}
