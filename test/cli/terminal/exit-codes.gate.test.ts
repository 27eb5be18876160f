import { expect, test } from 'vitest';
import { commandErrorOf } from '../../../src/cli/terminal/exit-codes.ts';
import { verdict } from '../../../src/client/calls/call-errors.ts';
import { failureOf } from '../../../src/client/rest/requests.ts';
import { RegistryError } from '../../../src/shared/replicated/errors.ts';

test('the error for a registration with an unknown outcome names its id', () => {
  const error = new RegistryError('outcome_unknown', 'Not confirmed.', { details: { instance_id: 'web-1' } });
  expect(commandErrorOf(error, 'http://localhost:8500', false).message).toContain('The id is web-1.');
});

test.each([
  ['datacenter', false],
  ['name', false],
  ['id', false],
  ['path', true],
  [undefined, true],
])('not_found for the field %s suggests another URL: %s', (field, suggests) => {
  const error = new RegistryError('not_found', 'There is none.', field === undefined ? {} : { field });
  expect(commandErrorOf(error, 'http://localhost:8500', false).hint?.includes('--url') ?? false).toBe(suggests);
});

test.each([
  ['UNABLE_TO_VERIFY_LEAF_SIGNATURE', '--ca', '--ca'],
  ['CERT_SIGNATURE_FAILURE', '--ca', '--ca'],
  ['ECONNREFUSED', 'a member that runs', 'chora-manifest dev'],
])('the hint for %s does not depend on the wording of the error', (code, ofOne, ofAll) => {
  const url = 'https://localhost:8500';
  const hintOf = (error: RegistryError) =>
    commandErrorOf(new RegistryError(error.code, 'Other words.', error), url, false).hint;
  const failure = failureOf(url, new TypeError('fetch failed', { cause: { code } }), undefined);
  expect(hintOf(failure)).toContain(ofOne);
  expect(hintOf(verdict(failure, new Map([[url, failure]]), false))).toContain(ofAll);
});
