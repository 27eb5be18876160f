import { expect, test } from 'vitest';
import { commandErrorOf } from '../../../src/cli/terminal/exit-codes.ts';
import { RegistryError } from '../../../src/model/errors.ts';

test('the error for a registration with an unknown outcome names its id', () => {
  const error = new RegistryError('outcome_unknown', 'Not confirmed.', { details: { instance_id: 'web-1' } });
  expect(commandErrorOf(error, 'http://localhost:8500', false).message).toContain('The id is web-1.');
});
