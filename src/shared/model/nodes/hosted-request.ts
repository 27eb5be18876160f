/** Validates the bodies of `PUT /v1/agent/hosted` and `PUT /v1/agent/hosted/results`. */

import { z } from 'zod';
import { isLoopback } from '../../base/loopback.ts';
import { checkFields } from '../../replicated/checks/check-schemas.ts';
import { invalidField } from '../../replicated/errors.ts';
import { hostedCheckKinds, maxHostedChecks } from '../../replicated/nodes/hosted-checks.ts';
import { agentCheckId, nodeNames } from '../../replicated/nodes/nodes.ts';
import { checkJson } from '../../replicated/validation/json-values.ts';
import { safeParse } from '../../replicated/validation/safe-parse.ts';
import { type Confirmation, maxConfirmedInstances } from './confirmations.ts';
import type { HostedInstance } from './hosted.ts';
import { maxNodeMetaBytes } from './node-records.ts';
import { maxCauseCharacters, maxRefusedServices } from './refused-services.ts';

const text = z.string({ error: 'must be a string' });
const line = text.regex(/^[^\p{Cc}\p{Bidi_Control}]*$/u, 'must not contain control characters');

const node = z.object(
  {
    name: text
      .regex(nodeNames.pattern, `${nodeNames.rule}, such as "db-1"`)
      .refine((name) => !isLoopback(name), 'must not be a name of loopback, because every machine has that name'),
    address: z.union([z.ipv4(), z.ipv6()], { error: 'must be an IP address such as "10.0.0.7"' }),
    meta: z
      .record(
        text.regex(/^(?!consul-)[\w-]{1,128}$/),
        text.max(512, 'must have at most 512 characters'),
        'must be an object of strings, whose keys have at most 128 letters, digits, "_" and "-", and do not begin with "consul-"',
      )
      .refine((meta) => Object.keys(meta).length <= 64, 'must have at most 64 keys')
      .refine(
        (meta) => Buffer.byteLength(JSON.stringify(meta)) <= maxNodeMetaBytes,
        `must have at most ${maxNodeMetaBytes} bytes as JSON`,
      ),
    version: text,
  },
  { error: 'must be an object with name, address, meta and version' },
);

const check = z.object(
  {
    id: line
      .pipe(checkFields.id)
      .refine((id) => id !== agentCheckId, `must not be "${agentCheckId}", because the member adds that check`),
    name: line,
    notes: text,
    kind: z.enum(hostedCheckKinds, { error: `must be one of ${hostedCheckKinds.join(', ')}` }),
    status: z.enum(['passing', 'warning', 'critical'], { error: 'must be passing, warning or critical' }),
    output: text,
    of_node: z.boolean({ error: 'must be true or false' }),
    is_https: z.boolean({ error: 'must be true or false' }).optional(),
    remove_after: checkFields.remove_after.optional(),
    interval: checkFields.interval.optional(),
    timeout: checkFields.timeout.optional(),
    failures_before_critical: checkFields.failures_before_critical.optional(),
    failures_before_warning: checkFields.failures_before_warning.optional(),
    success_before_passing: checkFields.success_before_passing.optional(),
  },
  { error: 'must be an object' },
);

const shortId = text.regex(/^\w{1,64}$/, 'must have 1 to 64 letters and digits');

/** Unknown fields are ignored, because an agent can run a newer release than the members. */
const hostedInstance = z.object(
  {
    node,
    claim: z.object({ id: shortId, previous: shortId.optional() }, { error: 'must be an object with id' }).optional(),
    service: z.record(z.string(), z.unknown(), { error: 'must be a service, or null for the node' }).nullable(),
    checks: z
      .array(check, { error: 'must be an array' })
      .refine((all) => new Set(all.map(({ id }) => id)).size === all.length, 'must not have two checks with one id'),
    check_targets: shortId.optional(),
    refused: z
      .array(
        z.object({
          name: line.max(256),
          of_token: z.boolean(),
          since_ms: z.number(),
          cause: line.max(2 * maxCauseCharacters).optional(),
        }),
      )
      .optional(),
    maintenance: z.string({ error: 'must be a reason, or null' }).nullish(),
    is_resumed: z.boolean({ error: 'must be true or false' }).optional(),
  },
  { error: 'must be a JSON object' },
);

const unchangedInstance = z.object(
  {
    name: text,
    id: text,
    lease_id: z.number({ error: 'must be a number' }),
    in_maintenance: z.boolean({ error: 'must be true or false' }).optional(),
    results: z.array(check.pick({ status: true, output: true }), { error: 'must be an array' }),
  },
  { error: 'must be an object' },
);

const confirmation = z.object(
  {
    node: z.object(
      { name: node.shape.name, address: node.shape.address },
      { error: 'must be an object with name and address' },
    ),
    claim: hostedInstance.shape.claim,
    instances: z.array(unchangedInstance, { error: 'must be an array' }),
  },
  { error: 'must be a JSON object' },
);

/** @throws RegistryError `validation_error` with the field */
export function parseHostedInstance(body: unknown): HostedInstance {
  checkJson(body);
  const { checks, refused } = Object(body);
  // The length is checked first, because the schema would collect the mistakes of all entries.
  if (Array.isArray(checks) && checks.length > maxHostedChecks) {
    const message = `A service and its node can have at most ${maxHostedChecks} checks together. Remove or combine some.`;
    throw invalidField('checks', message);
  }
  if (Array.isArray(refused) && refused.length > maxRefusedServices) {
    const message = `refused can have at most ${maxRefusedServices} entries.`;
    throw invalidField('refused', message);
  }
  return parseWith(hostedInstance, body);
}

/** @throws RegistryError `validation_error` with the field */
export function parseConfirmation(body: unknown): Confirmation {
  checkJson(body);
  const { instances } = Object(body);
  const entries: unknown[] = Array.isArray(instances) ? instances : [];
  if (entries.length > maxConfirmedInstances) {
    const message = `instances has ${entries.length} entries. The limit is ${maxConfirmedInstances}. Send several requests.`;
    throw invalidField('instances', message);
  }
  const tooLong = entries.findIndex((entry) => Object(entry).results?.length > maxHostedChecks);
  if (tooLong >= 0) {
    const field = `instances.${tooLong}.results`;
    throw invalidField(field, `${field} can have at most ${maxHostedChecks} entries, one for each check.`);
  }
  return parseWith(confirmation, body);
}

function parseWith<T>(schema: z.ZodType<T>, body: unknown): T {
  const { data, error } = safeParse(schema, body);
  if (!error) return data;
  const [{ path = [], message = '' } = {}] = error.issues;
  const field = path.join('.').slice(0, 200) || undefined;
  throw invalidField(field, `${field ?? 'The body'} ${message}.`);
}
