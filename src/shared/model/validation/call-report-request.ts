import { z } from 'zod';
import { RegistryError } from '../../replicated/errors.ts';
import { count } from '../../replicated/validation/common-schemas.ts';
import { checkJson } from '../../replicated/validation/json-values.ts';
import { environmentName, instanceId, serviceName } from '../../replicated/validation/registration-schemas.ts';
import { parseWith } from '../../replicated/validation/validation.ts';
import { type CallReport, callerShortages, callFailures, maxReportedInstances } from '../causes/call-reports.ts';

const instanceCalls = z
  .strictObject(
    {
      name: serviceName,
      id: instanceId,
      lease_id: count.describe('The lease of the registration that was called.'),
      calls: count.describe('The number of attempts since the previous report.'),
      failures: count.describe('How many of these attempts have failed.'),
      first_attempts: count
        .optional()
        .describe('How many of the attempts were the first of their call. With it, the reports count each call once.'),
      first_failures: count
        .optional()
        .describe('How many of the first attempts have failed. It is required together with first_attempts.'),
      mixed_failures: z
        .boolean('must be true or false')
        .optional()
        .describe('True if some first attempts have failed in another way than the field failure says.'),
      failure: z
        .enum(callFailures, `must be one of the texts ${callFailures.join(', ')}`)
        .optional()
        .describe('The kind of the latest failure. It is required if a call has failed.'),
      first_failure_age_ms: count
        .optional()
        .describe('How many milliseconds before this report the first of its new failures happened.'),
      unsent: count
        .optional()
        .describe('The number of further attempts that the caller could not send, because of its own shortage.'),
      shortage: z
        .enum(callerShortages, `must be one of the texts ${callerShortages.join(', ')}`)
        .optional()
        .describe('What the caller has lacked for the latest unsent attempt. It is required if there is one.'),
    },
    'must be an object with name, id, lease_id, calls and failures',
  )
  .refine(({ calls, failures }) => failures <= calls, { path: ['failures'], error: 'must not be more than calls' })
  .refine(({ calls, first_attempts = 0 }) => first_attempts <= calls, {
    path: ['first_attempts'],
    error: 'must not be more than calls',
  })
  .refine(({ first_attempts, first_failures }) => (first_attempts === undefined) === (first_failures === undefined), {
    path: ['first_failures'],
    error: 'must be given together with first_attempts',
  })
  .refine(
    ({ failures, first_attempts = 0, first_failures = 0 }) => first_failures <= Math.min(failures, first_attempts),
    {
      path: ['first_failures'],
      error: 'must not be more than failures or first_attempts',
    },
  )
  .refine(({ failures, failure }) => failures === 0 || failure !== undefined, {
    path: ['failure'],
    error: 'must name the kind of the latest failure',
  })
  .refine(({ unsent, shortage }) => !unsent || shortage !== undefined, {
    path: ['shortage'],
    error: 'must name what the caller has lacked for its unsent attempts',
  });

const environment = environmentName.optional();

export const callReportBody = z.strictObject(
  {
    caller: z
      .strictObject({ name: serviceName, id: instanceId, environment }, 'must be an object with name and id')
      .describe('The service and the instance that made the calls. The instance need not be listed.'),
    instances: z.array(instanceCalls, 'must be a list of the called instances').max(maxReportedInstances),
  },
  'must be an object with caller and instances',
);

/** @throws RegistryError `validation_error` with the field, or `payload_too_large` */
export function parseCallReport(input: unknown): CallReport {
  const { instances } = Object(input);
  if (Array.isArray(instances) && instances.length > maxReportedInstances) {
    const message = `A report can name at most ${maxReportedInstances} instances. Omit those without failures first.`;
    throw new RegistryError('payload_too_large', message, { field: 'instances' });
  }
  checkJson(input);
  return parseWith(callReportBody, input, 'validation_error');
}
