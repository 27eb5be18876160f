import { z } from 'zod';
import { endpointOf, endpointsOf, endpointText } from '../endpoints.ts';
import { invalidField, type RegistryError } from '../errors.ts';
import { hostedCheckKinds, maxHostedChecks } from '../nodes/hosted-checks.ts';
import { maxTtlSeconds, type Ttl } from '../records.ts';
import { flag, objectError, wholeFrom } from '../validation/common-schemas.ts';
import { checkKinds, type TargetSpec } from './check-kinds.ts';
import { type Check, type CheckBody, checkStatuses, checkTypes, maxChecks, maxThreshold } from './checks.ts';

const defaultIntervalSeconds = 10;
const defaultTimeoutSeconds = 5;

const text = z.string({ error: 'must be a string' });
const seconds = z
  .number({ error: 'must be a number of seconds' })
  .positive('must be more than 0 seconds')
  .max(maxTtlSeconds, `must be at most ${maxTtlSeconds} seconds`);
const threshold = wholeFrom(1, maxThreshold);
const httpToken = /^[\w!#$%&'*+.^`|~-]+$/;

export const checkFields = {
  id: text
    .min(1, 'must not be empty')
    .max(512, 'must have at most 512 characters')
    .describe(
      'Unique among the checks of the instance. Default: the type. Further checks of a type are named http-2, http-3, and so on.',
    ),
  type: z
    .enum(checkTypes, { error: `must be one of ${checkTypes.join(', ')}` })
    .describe('ttl is not probed: it passes while heartbeats arrive.'),
  target: text
    .max(2_048, 'must have at most 2048 characters')
    .describe(
      'A URL or path for http and mcp, host:port for tcp and h2ping, host:port/service for grpc. Default: the interface.',
    ),
  interval: seconds.describe(`Seconds between two probes, at least 1. Default: ${defaultIntervalSeconds}.`),
  timeout: seconds.describe(
    `Seconds for one probe. Default: ${defaultTimeoutSeconds}, or the interval if that is shorter.`,
  ),
  method: text.regex(httpToken, 'must be an HTTP method such as "HEAD"').describe('For http. Default: GET.'),
  tls: flag.describe('For grpc and h2ping: use TLS.'),
  tls_skip_verify: flag.describe('Accept any certificate of the target.'),
  tls_server_name: text
    .regex(/^[\w.-]{1,253}$/, 'must be a host name')
    .describe('The name that the certificate must have. Default: the host of the target.'),
  remove_after: seconds.describe('Removes the instance when the check has been critical for so many seconds.'),
  disable_redirects: flag.describe('For http: treat a redirect as a failure instead of following it.'),
  failures_before_critical: threshold.describe('Failed probes in a row that make the check critical. Default: 1.'),
  failures_before_warning: threshold.describe(
    'Failed probes in a row that make the check a warning. At most failures_before_critical, which is the default.',
  ),
  success_before_passing: threshold.describe('Successful probes in a row that make the check pass again. Default: 1.'),
};

const secretFields = {
  headers: z
    .record(text.regex(httpToken), text.regex(/^[\t -~]*$/, 'must have only printable ASCII characters'), {
      error: 'must be an object of header names and values, such as {"X-Key": "secret"}',
    })
    .describe('Request headers for http and mcp. Reads never return them, because they can hold secrets.'),
  body: text.describe('Request body for http. Reads never return it, because it can hold secrets.'),
};

const readOnly = z.unknown().meta({ readOnly: true, description: 'Ignored.' });

const checkBody = z
  .strictObject(
    { ...checkFields, ...secretFields, status: readOnly, output: readOnly, since: readOnly, of_node: readOnly },
    objectError('must be an object such as {"type": "tcp"}'),
  )
  .partial()
  .extend({ type: checkFields.type });

export const checkBodies = z
  .array(checkBody, { error: 'must be an array such as [{"type": "http", "target": "/health"}]' })
  .max(maxChecks, `must have at most ${maxChecks} checks`)
  .describe('Health checks. An instance with checks needs no heartbeats, unless one has the type ttl.');

/** The checks of an instance of a host agent, which a client cannot register in any other way. */
export const hostedChecks = z
  .array(checkBody.extend({ type: z.enum(['ttl', 'reported']) }))
  .max(maxHostedChecks + 1)
  .refine(([first]) => first?.type === 'ttl', 'must begin with a ttl check');

const textMap = z.record(z.string(), z.string());

/** The fields that a member adds to a registration. The leader validates them, because the member may run another release. */
export const storedParts = z.object({
  origin: z
    .strictObject({
      address: z.string(),
      member: z.string().optional(),
      hosts: z.array(z.string()).optional(),
      explicit: z.array(z.int()).max(maxChecks).optional(),
    })
    .optional(),
  compat: z
    .strictObject({
      consul: z.strictObject({
        agent: z.string(),
        id: z.string(),
        name: z.string(),
        address: z.string(),
        port: z.int(),
        tags: z.array(z.string()),
        meta: textMap,
        weights: z.strictObject({ passing: z.int().positive(), warning: z.int() }),
        others: z.record(z.string(), z.unknown()),
        checks: z.array(
          z.strictObject({
            name: z.string(),
            notes: z.string(),
            status: z.enum(checkStatuses),
            kind: z.enum(hostedCheckKinds).optional(),
            ofNode: z.boolean().optional(),
            shown: z.record(z.string(), z.union([z.string(), z.boolean()])).optional(),
          }),
        ),
        external: z.strictObject({ meta: textMap, hasNodeAddress: z.boolean().optional() }).optional(),
        hosted: z.strictObject({ meta: textMap, claim: z.string().optional() }).optional(),
      }),
    })
    .optional(),
});

type Interfaces = Readonly<Record<string, string>>;

/** A stored check has its options in this order. A leader of any release compares the JSON text, so never reorder them. */
const allOptions = [...new Set(Object.values(checkKinds).flatMap(({ options }) => options))];

/**
 * Validates checks and adds their defaults. A complete check comes back unchanged, which lets the leader verify a registration.
 * @throws RegistryError `validation_error` with the field
 */
export function completeChecks(bodies: readonly CheckBody[], interfaces: Interfaces, ttl: Ttl): Check[] {
  const checks: Check[] = [];
  for (const [position, body] of bodies.entries()) {
    const wrong = (field: string, problem: string) =>
      invalidField(`checks.${position}.${field}`, `checks.${position}.${field} ${problem}.`);
    const { type } = body;
    const earlier = checks.filter((each) => each.type === type).length;
    if (earlier > 0 && type === 'ttl')
      throw wrong('type', 'can be ttl only once, because an instance has only one lease. Remove the second ttl check');
    const id = body.id ?? (earlier === 0 ? type : `${type}-${earlier + 1}`);
    if (checks.some((each) => each.id === id))
      throw wrong('id', 'is already the id of another check. Give each check its own id');
    const options = allOptions.filter((option) => body[option]);
    const foreign = options.find((option) => !checkKinds[type].options.includes(option));
    if (foreign) throw wrong(foreign, `does not apply to checks of the type ${type}. Omit it`);
    checkThresholds(body, wrong);
    const { interval = ttl.heartbeat_interval, timeout = ttl.unhealthy_after } = type === 'reported' ? body : {};
    const rule = checkKinds[type].target;
    const probe = rule
      ? { target: targetOf(rule, body, interfaces, wrong), ...parseTimes(body, wrong) }
      : { target: '', interval, timeout };
    checks.push({ id, type, ...probe, ...Object.fromEntries(options.map((option) => [option, body[option]])) });
  }
  return checks;
}

type Wrong = (field: keyof Check, problem: string) => RegistryError;

function parseTimes({ interval = defaultIntervalSeconds, timeout }: CheckBody, wrong: Wrong) {
  if (interval < 1) throw wrong('interval', 'must be at least 1 second');
  return { interval, timeout: timeout ?? Math.min(interval, defaultTimeoutSeconds) };
}

function checkThresholds({ failures_before_warning = 1, failures_before_critical = 1 }: CheckBody, wrong: Wrong): void {
  if (failures_before_warning <= failures_before_critical) return;
  const problem = `must be at most failures_before_critical, which is ${failures_before_critical}`;
  throw wrong('failures_before_warning', problem);
}

function targetOf(rule: TargetSpec, body: CheckBody, interfaces: Interfaces, wrong: Wrong): string {
  return rule.form === 'url' ? parseUrl(rule, body, interfaces, wrong) : parseAddress(rule, body, interfaces, wrong);
}

function parseUrl(
  rule: TargetSpec & { form: 'url' },
  { type, target }: CheckBody,
  interfaces: Interfaces,
  wrong: Wrong,
): string {
  const interfaceType = rule.interface;
  const base = interfaces[interfaceType] ?? '';
  const [given, relativeTo] = target?.startsWith('/') ? [target, base] : [target || base];
  const url = URL.parse(given, relativeTo);
  if (url?.username || url?.password) {
    throw wrong('target', 'contains a user or password, which probes do not send. Send credentials in headers');
  }
  if (url && /^https?:$/.test(url.protocol) && endpointOf(url.href)) return url.href;
  const fullUrl = `a URL such as "http://10.0.0.1:9000/${rule.examplePath}"`;
  const usesInterface = !target || target.startsWith('/');
  if (!usesInterface || /^https?:\/\//i.test(base)) throw wrong('target', `must be ${fullUrl}`);
  if (base === '') {
    const missing = `the instance has no ${interfaceType} interface`;
    if (!target) throw wrong('target', `must be ${fullUrl}, because ${missing}`);
    throw wrong('target', `is a path, but ${missing}. Add an interface named ${interfaceType}, or use ${fullUrl}`);
  }
  throw wrong(
    'type',
    `is ${type}, but the ${interfaceType} interface is not an HTTP URL. Members cannot probe a command, such as a stdio server. ` +
      `Omit the check and set permanent: true. If the server also speaks HTTP, set the target to ${fullUrl}`,
  );
}

function parseAddress(
  rule: TargetSpec & { form: 'address' },
  { target }: CheckBody,
  interfaces: Interfaces,
  wrong: Wrong,
): string {
  const ofInterface = endpointsOf(interfaces).find((each) => !rule.interface || each.type === rule.interface);
  const given = target || (ofInterface ? endpointText(ofInterface) : '');
  if (rule.pattern.test(given) && endpointOf(given)) return given;
  const missing = rule.interface ? `${rule.interface} interface` : 'interface with a host and a port';
  const cause = given === '' ? `, because the instance has no ${missing}` : '';
  throw wrong('target', `must be host:port such as "10.0.0.1:5432"${cause}`);
}
