import semver from 'semver';
import { z } from 'zod';
import { isShortReason, maxReasonCharacters } from '../causes/reasons.ts';
import { checkBodies } from '../checks/check-schemas.ts';
import { maxMinUp } from '../drains/min-up.ts';
import { maxRunSeconds, runSteps } from '../drains/runs.ts';
import {
  environmentProblem,
  furtherForms,
  isEnvironment,
  isEnvironmentPattern,
  longName,
  standardEnvironments,
} from '../environment-names.ts';
import type { ErrorCode } from '../errors.ts';
import { maxWeight } from '../maintenance.ts';
import type { Environment, InstanceUpdate, RegistrationBody } from '../records.ts';
import { fixedFields, readOnlyRecordFields } from '../stored/fields.ts';
import { flag, objectError } from './common-schemas.ts';
import { checkInterface } from './interfaces.ts';

/** Fields that only responses contain. Requests may include them, so that a client can send back a record unchanged. */
const readOnlyFields = [...readOnlyRecordFields, 'heartbeat_interval', 'heartbeat_timeout', 'warnings'];

const namePattern = /^[a-z0-9-]+$/;
export const maxNameCharacters = 64;
const idPattern = /^[a-zA-Z0-9-]+$/;
export const maxIdCharacters = 128;
const tagPattern = /^[a-z0-9-]+$/;
export const maxDescriptionCharacters = 500;

const environmentError = { error: ({ input }: { readonly input?: unknown }) => environmentProblem(input) };

/** Describes the names in JSON Schema. The standard ones stay an enumeration, from which tools offer a choice. */
const standardOr = (pattern: string) => ({ anyOf: [{ enum: [...standardEnvironments] }, { pattern }] });

/** Accepts only the long name of an environment, as responses have it. */
export const longEnvironmentName = z
  .string(environmentError)
  .refine(isEnvironment, environmentError)
  .meta(standardOr(`^(${furtherForms})$`)) as z.ZodType as z.ZodType<Environment>;

/** Accepts each spelling of an environment, and returns its long name. */
export const environmentName = z.preprocess(longName, longEnvironmentName);

/** Works like `environmentName`, and also accepts one `*` in the name of a further environment. */
export const environmentPattern = z.preprocess(
  longName,
  z.string(environmentError).refine(isEnvironmentPattern, environmentError).meta(standardOr('^[a-z0-9*-]{1,63}$')),
);

export const serviceName = z
  .string({ error: 'must be a string such as "orchestrator"' })
  .min(1, 'must not be empty')
  .max(maxNameCharacters, `must have at most ${maxNameCharacters} characters`)
  .regex(namePattern, 'can contain only lowercase letters, digits and hyphens, such as "my-service"');

export const instanceId = z
  .string({ error: 'must be a string such as "orchestrator-a1b2c3d4"' })
  .min(1, 'must not be empty')
  .max(maxIdCharacters, `must have at most ${maxIdCharacters} characters`)
  .regex(idPattern, 'can contain only letters, digits and hyphens, such as "orchestrator-a1b2c3d4"');

/** The pattern of a version that the OpenAPI document shows. The validation itself uses `semver`. */
const semanticVersion = String.raw`^\d+\.\d+\.\d+(-[0-9A-Za-z.-]+)?(\+[0-9A-Za-z.-]+)?$`;

const version = z
  .string({ error: 'must be a string such as "1.0.0"' })
  .max(256, 'must have at most 256 characters')
  // `semver` accepts surrounding spaces and a leading "v". They are refused here, because versions are compared and
  // shown as text.
  .refine((text) => /^\d\S*$/.test(text) && semver.parse(text) !== null, {
    error: 'must be a semantic version such as "1.0.0" or "2.1.0-rc.1" (semver.org)',
    params: { code: 'invalid_version' satisfies ErrorCode },
  })
  .meta({ pattern: semanticVersion });

const interfaces = z
  .record(z.string(), z.string({ error: 'must be a string' }).min(1, 'must not be empty'), {
    error: 'must be an object from interface type to address, such as {"REST": "http://10.0.0.1:9000"}',
  })
  .superRefine((map, context) => {
    const types = Object.keys(map);
    if (types.length === 0) {
      context.addIssue({ code: 'custom', message: 'must have at least one interface, such as REST, gRPC, CLI or MCP' });
    }
    for (const [type, address] of Object.entries(map)) {
      if (type === '') context.addIssue({ code: 'custom', message: 'must not have an empty interface type' });
      const problem = checkInterface(type, address);
      if (problem !== null) context.addIssue({ code: 'custom', path: [type], message: problem, input: address });
    }
  })
  .meta({ minProperties: 1, propertyNames: { type: 'string', minLength: 1 } });

const tag = z
  .string({ error: 'must be a string' })
  .regex(tagPattern, 'can contain only lowercase letters, digits and hyphens, such as "core"');

const headerName = z
  .string({ error: 'must be the name of a header, such as "X-API-Key"' })
  .regex(/^[\w-]{1,128}$/, 'must be the name of a header such as "X-API-Key", without its value');

export const metadata = z
  .looseObject(
    {
      description: z
        .string({ error: 'must be a string' })
        .max(maxDescriptionCharacters, `must have at most ${maxDescriptionCharacters} characters`)
        .optional(),
      dependencies: z
        .array(serviceName, { error: 'must be an array of service names' })
        .optional()
        .describe('Names of the services that this service needs. At most 256.'),
      tags: z
        .array(tag, { error: 'must be an array of tags such as ["core"]' })
        .optional()
        .describe('Labels by which lookups can filter. An instance can have at most 256.'),
      environment: environmentName
        .optional()
        .describe('Where the instance runs, such as production, staging-qa or pr-12-on-staging.'),
      region: z.string({ error: 'must be a string' }).optional(),
      owner: z.string({ error: 'must be a string' }).optional(),
      mcp_headers: z
        .array(headerName, { error: 'must be an array of header names such as ["X-API-Key"], without their values' })
        .optional()
        .describe('Names of the HTTP headers that the MCP server requires. Editors ask their user for the values.'),
    },
    { error: 'must be a JSON object' },
  )
  .describe('Any JSON. The registry uses and validates the following keys.');

/** The operator sets the limits of lease times, so the OpenAPI document can show only what no cluster accepts. */
const seconds = z.number({ error: 'must be a number of seconds' }).meta({ exclusiveMinimum: 0 });

const ttl = z
  .strictObject(
    {
      heartbeat_interval: seconds.optional().describe('Interval between heartbeats.'),
      unhealthy_after: seconds.optional().describe('Time without a heartbeat until the instance is unhealthy.'),
      remove_after: seconds.optional().describe('Time without a heartbeat until the instance is removed.'),
    },
    objectError('must be an object such as {"heartbeat_interval": 10, "unhealthy_after": 30, "remove_after": 60}'),
  )
  .describe("Lease times in seconds, within the operator's limits. Default: those of the cluster.");

const readOnly = z
  .unknown()
  .optional()
  .meta({ readOnly: true, description: 'Ignored, so that you can send back a record that you have read.' });

export const leaseId = z
  .int({ error: 'must be the lease_id from the response to the registration' })
  .positive('must be the lease_id from the response to the registration');

export const registrationBody = z.strictObject(
  {
    name: serviceName.describe('Name of the service.'),
    id: instanceId
      .optional()
      .describe(
        'Id of the instance. If you omit it, the registry generates one, and a repeated request registers a second instance.',
      ),
    version: version.describe('A semantic version.'),
    interfaces: interfaces.describe(
      'Address by interface type, such as REST, gRPC, CLI or MCP. REST and gRPC must be URIs. At most 256.',
    ),
    metadata: metadata.optional(),
    ttl: ttl.optional(),
    checks: checkBodies.optional(),
    permanent: flag.optional().describe('true: the instance needs no heartbeats, and stays until it is deregistered.'),
    candidate: flag
      .optional()
      .describe('true: the instance takes part in the election of the leader of its service and environment.'),
    confirms_handover: flag
      .optional()
      .describe(
        'true: if this candidate loses its place as the leader, the next one is elected only after it has resigned with stopped: true, or after unhealthy_after. It must send heartbeats.',
      ),
    lease_id: leaseId
      .optional()
      .describe(
        'Optional. The last lease of the instance, to register it again. The request fails if the instance has a newer lease. Dependencies are not checked then.',
      ),
    ...Object.fromEntries(readOnlyFields.map((field) => [field, readOnly])),
  } satisfies Record<keyof RegistrationBody, z.ZodType>,
  objectError('must be a JSON object'),
) as unknown as z.ZodType<RegistrationBody>;

export const targetBody = z.strictObject(
  {
    name: serviceName,
    id: instanceId,
    lease_id: leaseId.optional().describe('Optional. The request fails if the instance has a newer lease.'),
  },
  objectError('must be a JSON object'),
);

export const reason = z
  .string({ error: 'must be a text such as "planned restart"' })
  .refine(isShortReason, `must have at most ${maxReasonCharacters} characters`)
  .meta({ maxLength: maxReasonCharacters });

export const deregistrationBody = z.strictObject(
  { ...targetBody.shape, reason: reason.optional() },
  objectError('must be a JSON object'),
);

export const leaderTokenProblem = 'must be the leader_token from the response to a heartbeat';

export const resignationBody = z.strictObject(
  {
    name: serviceName,
    id: instanceId,
    leader_token: z
      .int({ error: leaderTokenProblem })
      .positive(leaderTokenProblem)
      .optional()
      .describe('Fencing token of the leadership that ends. It is required unless you send lease_id.'),
    lease_id: leaseId
      .optional()
      .describe(
        'Replaces leader_token after a deregistration, and needs stopped: true. It has no effect while the instance still has this lease.',
      ),
    stopped: flag
      .optional()
      .describe(
        'true: the leader has stopped its work, so the next one may begin. Only the process that led should send it.',
      ),
  },
  objectError('must be a JSON object such as {"leader_token": 7}'),
);

export const updateBody = z.strictObject(
  {
    ...Object.fromEntries([...fixedFields, ...readOnlyFields].map((field) => [field, readOnly])),
    ...targetBody.shape,
    version: version.optional(),
    interfaces: z
      .record(z.string(), z.string({ error: 'must be a string or null' }).nullable(), {
        error: 'must be an object from interface type to address or null',
      })
      .optional()
      .describe('Interfaces to add or change. null removes an interface.'),
    metadata: z
      .record(z.string(), z.unknown(), { error: 'must be a JSON object' })
      .nullish()
      .describe('Keys to add or change. null removes a key. null in place of the object removes all keys.'),
  } satisfies Record<keyof InstanceUpdate, z.ZodType>,
  objectError('must be a JSON object'),
);

const runSeconds = z
  .int({ error: 'must be a whole number of seconds' })
  .min(0, 'must not be negative')
  .max(maxRunSeconds, `must be at most ${maxRunSeconds}`)
  .optional();

const restartRun = z.strictObject(
  {
    id: z
      .string({ error: 'must be a string' })
      .regex(/^[\w.-]{1,64}$/, 'must have 1 to 64 letters, digits, "_", "." or "-"')
      .describe('A random id of the run.'),
    step: z
      .enum(runSteps, { error: 'must be "begin", "renew", "abandon" or "cancel"' })
      .optional()
      .describe(
        'begin, the default, takes the drain. renew keeps the run alive for 30 s. abandon leaves the drain to the next run. cancel, with draining false, ends the drain only if the run began it.',
      ),
    due_in: runSeconds.describe('Seconds until the restart is overdue. A run begins with 600 by default.'),
    hold: runSeconds.describe('Seconds for which the instances of a node must at least stay up after its boot.'),
  },
  objectError('must be a JSON object such as {"id": "f3a9c1"}'),
);

export const drainGuardFields = {
  min_up: z
    .int({ error: 'must be a whole number' })
    .min(0, 'must not be negative')
    .max(maxMinUp, `must be at most ${maxMinUp}`)
    .optional()
    .describe(
      'Refuses the drain unless so many other instances are up. A greater metadata.min_up applies in any case. If both are absent, a restart keeps one instance up if the service has several.',
    ),
  force: flag.optional().describe('Drains even if too few instances remain. The history records that.'),
  restart: flag
    .optional()
    .describe(
      'Begins or ends only the drain of a restart. For an instance, it outlasts a deregistration. For a node, it also ends when the instances have stayed up after the next boot.',
    ),
  run: restartRun
    .optional()
    .describe(
      'The run that holds the drain of the restart. While it lives, other restarts of the instance or node are refused.',
    ),
};

export const maintenanceBody = z.strictObject(
  {
    name: serviceName,
    id: instanceId,
    draining: flag.optional().describe('Whether clients should use another instance while one is up.'),
    weight: z
      .int({ error: 'must be a whole number' })
      .min(1, 'must be at least 1. To send no requests to the instance, drain it')
      .max(maxWeight, `must be at most ${maxWeight}`)
      .optional()
      .describe('Share of the requests, relative to the other instances of the service. Default: 100.'),
    reason: reason.optional().describe('Why the settings change. The history shows the reason.'),
    ...drainGuardFields,
  },
  objectError('must be a JSON object such as {"draining": true}'),
);

export function isName(value: unknown): value is string {
  return typeof value === 'string' && value.length <= maxNameCharacters && namePattern.test(value);
}

export function isInstanceId(value: unknown): value is string {
  return typeof value === 'string' && value.length <= maxIdCharacters && idPattern.test(value);
}

export function isTag(value: unknown): boolean {
  return typeof value === 'string' && tagPattern.test(value);
}
