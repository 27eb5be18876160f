import { z } from 'zod';
import type { Expectation } from '../expectation.ts';
import { checkJson } from './json-values.ts';
import { environmentName, serviceName } from './registration-schemas.ts';
import { parseWith } from './validation.ts';

const countProblem = 'must be a whole number of instances, or 0 to retire the service';

export const expectationBody = z.strictObject(
  {
    name: serviceName,
    count: z
      .int32(countProblem)
      .min(0, countProblem)
      .describe('How many instances should serve. 0 retires the service.'),
    environment: environmentName
      .optional()
      .describe('The default is production, which includes the instances without an environment.'),
  },
  'must be an object with name and count',
);

/** @throws RegistryError `validation_error` with the field */
export function parseExpectation(input: unknown): Expectation {
  checkJson(input);
  return parseWith(expectationBody, input, 'validation_error');
}
