import { type CheckBody, type CheckStatus, maxThreshold, type thresholdFields } from '../replicated/checks/checks.ts';
import type { ConsulCheck, ConsulService } from '../replicated/consul/compat.ts';
import { environmentKey } from '../replicated/consul/meta.ts';
import { environmentProblem, parseEnvironment } from '../replicated/environment-names.ts';
import { RegistryError } from '../replicated/errors.ts';
import { maxTtlSeconds } from '../replicated/records.ts';
import { checkJson } from '../replicated/validation/json-values.ts';
import { Fields, invalid } from './fields.ts';
import * as known from './known-fields.ts';
import { respellTarget } from './probe-targets.ts';

/**
 * This file parses the request bodies of Consul's write API. Some clients match the text of errors, so those messages
 * begin with Consul's own wording.
 */

export interface CheckDefinition extends ConsulCheck {
  /** The timeout of a check of the type `ttl` is its TTL. */
  readonly check: CheckBody & { readonly id: string };
}

export interface ConsulDefinition extends Omit<ConsulService, 'checks'> {
  readonly checks: readonly CheckDefinition[];
}

const minRemovalSeconds = 60;
const defaultTimeoutSeconds = 10;
const maxIdCharacters = 256;

/** Each of these fields has the target of a probe. As in Consul, the first one that is set decides the kind of the check. */
export const probeFields = ['HTTP', 'TCP', 'GRPC', 'H2PING'] as const;

const unsupportedChecks = [
  'Args',
  'ScriptArgs',
  'Script',
  'DockerContainerID',
  'AliasService',
  'AliasNode',
  'UDP',
  'OSService',
];

/**
 * Parses the body of a service registration.
 * @param source the client's address, which is used if the service names no address
 * @throws RegistryError `validation_error`, or `not_found` for a feature of Consul that Manifest does not have
 */
export function parseService(body: unknown, agent: string, source: string): ConsulDefinition {
  return parseServiceDefinition(fieldsOfBody(body, known.serviceFields), 'Name', agent, source);
}

/** @param nameField the field that has the service's name, which is `Service` in the catalog */
export function parseServiceDefinition(
  fields: Fields,
  nameField: string,
  agent: string,
  source: string,
): ConsulDefinition {
  const name = lineIn(fields, nameField);
  if (name === '') throw invalid(`Missing service name. Set ${nameField}.`);
  const id = lineIn(fields, 'ID') || name;
  if (Math.max(id.length, name.length) > maxIdCharacters) {
    throw invalid(`ID and Name must have at most ${maxIdCharacters} characters.`);
  }
  // Even an empty `SidecarService` counts, because it asks Consul for a sidecar with default settings.
  const connect = fields.object('Connect', known.connectFields);
  if (fields.has('Kind') || connect.has('Native') || connect.isSet('SidecarService')) {
    throw new RegistryError(
      'not_found',
      'Manifest has no service mesh. Register the service without Kind and Connect.',
    );
  }
  // Manifest ignores the locality, but reports a misspelled field in it as Consul does.
  fields.object('Locality', known.localityFields);
  const address = lineIn(fields, 'Address') || source;
  refuseUnspecifiedAddress(address);
  const ports = fields
    .objects('Ports', known.portFields)
    .map((each) => ({ Name: lineIn(each, 'Name'), Port: each.count('Port'), Default: each.flag('Default') }));
  const tagged = fields
    .objectMap('TaggedAddresses', known.taggedAddressFields)
    .map(([tag, each]) => [
      asLine(tag, 'TaggedAddresses'),
      { Address: lineIn(each, 'Address'), Port: each.count('Port') },
    ]);
  const checks = [
    fields.object('Check', known.embeddedCheckFields),
    ...fields.objects('Checks', known.embeddedCheckFields),
  ].filter((check) => check.hasAnyExcept('ServiceID'));
  return {
    agent,
    id,
    name,
    address,
    port: fields.count('Port') || (ports.find((each) => each.Default)?.Port ?? 0),
    tags: tagsIn(fields),
    meta: parseServiceMeta(fields),
    // Consul's Go client sends weights of 0 to the catalog unless the program sets them.
    weights: parseWeights(fields, nameField === 'Service' ? fields.has('Weights') : fields.isSet('Weights')),
    others: {
      ...(tagged.length > 0 && { TaggedAddresses: Object.fromEntries(tagged) }),
      ...(ports.length > 0 && { Ports: ports }),
      ...(fields.flag('EnableTagOverride') && { EnableTagOverride: true }),
    },
    checks: checks.map((check, position) => {
      const defaultId = checks.length === 1 ? `service:${id}` : `service:${id}:${position + 1}`;
      return parseCheckDefinition(
        check,
        lineIn(check, 'CheckID') || defaultId,
        lineIn(check, 'Name') || `Service '${name}' check`,
      );
    }),
  };
}

/** @throws RegistryError as `parseService` */
export function parseCheck(body: unknown): { readonly serviceId: string; readonly definition: CheckDefinition } {
  const fields = fieldsOfBody(body, known.standaloneCheckFields);
  const [name, serviceId] = [lineIn(fields, 'Name'), fields.text('ServiceID')];
  if (name === '') throw invalid('Missing check name. Set Name.');
  const definition = parseCheckDefinition(fields, lineIn(fields, 'ID') || lineIn(fields, 'CheckID') || name, name);
  if (serviceId !== '') return { serviceId, definition };
  throw new RegistryError(
    'not_found',
    'Manifest has no checks of nodes at this endpoint. Set ServiceID, or use a host agent or catalog/register.',
  );
}

/** @throws RegistryError `validation_error` */
export function parseCheckUpdate(body: unknown): { readonly status: CheckStatus; readonly output: string } {
  const fields = fieldsOfBody(body, known.checkUpdateFields);
  return { status: parseStatus(fields.text('Status')), output: fields.text('Output') };
}

/** Adds checks to a service or a node. A check whose id exists replaces the earlier check and keeps its position. */
export function withChecks<T extends Pick<ConsulDefinition, 'checks'>>(owner: T, more: readonly CheckDefinition[]): T {
  const byId = new Map([...owner.checks, ...more].map((each) => [each.check.id, each]));
  return { ...owner, checks: [...byId.values()] };
}

export function refuseUnspecifiedAddress(address: string, owner: 'service' | 'node' = 'service'): void {
  if (['0.0.0.0', '::', '[::]'].includes(address))
    throw invalid(`Invalid ${owner} address. Use the address at which clients reach the machine.`);
}

export function fieldsOfBody(body: unknown, names: readonly string[]): Fields {
  checkJson(body);
  return new Fields(body, names);
}

export function lineIn(fields: Fields, field: string): string {
  return asLine(fields.text(field), field);
}

/** Consul's own tools print names, ids and addresses raw, so such characters could control a terminal or disguise a name. */
function asLine(text: string, field: string): string {
  const [character] = /[\p{Cc}\p{Bidi_Control}]/u.exec(text) ?? [];
  if (character === undefined) return text;
  const code = character.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0');
  throw invalid(`Invalid ${field}: it contains the control character U+${code}. Remove that character.`);
}

/** A tag can hold several lines of configuration for a proxy, so it may contain tabs and line breaks. */
function tagsIn(fields: Fields): readonly string[] {
  const tags = fields.texts('Tags');
  for (const tag of tags) asLine(tag.replace(/[\t\n\r]/g, ''), 'Tags');
  return tags;
}

function parseStatus(text: string): CheckStatus {
  if (text === 'passing' || text === 'warning' || text === 'critical') return text;
  throw invalid('Invalid check status. Status must be "passing", "warning" or "critical".');
}

export function parseMeta(given: ConsulService['meta'], subject: string): ConsulService['meta'] {
  const entries = Object.entries(given);
  const isValid = ([key, value]: [string, string]) => /^(?!consul-)[\w-]{1,128}$/.test(key) && value.length <= 512;
  // A host agent adds the environment to a service that may already have all its keys.
  const count = entries.length - Number(Object.hasOwn(given, environmentKey));
  // The keys are sorted, so that equal registrations have the same JSON text.
  if (count <= 64 && entries.every(isValid)) return Object.fromEntries(entries.sort());
  throw invalid(
    `Invalid ${subject}. It can have 64 keys of letters, digits, "_" and "-" that do not begin with "consul-". A key can have 128 characters, and a value 512.`,
  );
}

/** A mistyped name is refused, because the service would otherwise get the calls of every environment. */
function parseServiceMeta(fields: Fields): ConsulService['meta'] {
  const meta = parseMeta(fields.textMap('Meta'), 'Service Meta');
  const name = meta[environmentKey]?.trim();
  if (!name || parseEnvironment(name)) return meta;
  throw invalid(`Invalid Service Meta. The key "${environmentKey}" ${environmentProblem(name)}.`);
}

function parseWeights(fields: Fields, areGiven: boolean): ConsulService['weights'] {
  if (!areGiven) return { passing: 1, warning: 1 };
  const weights = fields.object('Weights', known.weightsFields);
  if (weights.count('Passing') === 0) throw invalid('Invalid Weights. Passing must be at least 1.');
  return { passing: weights.count('Passing'), warning: weights.count('Warning') };
}

/** @param outer has `Notes` and `Status`, which the catalog keeps outside the definition of the probe */
export function parseCheckDefinition(fields: Fields, id: string, name: string, outer = fields): CheckDefinition {
  const unsupported = unsupportedChecks.find((field) => fields.has(field));
  if (unsupported) throw invalid(`Invalid check: ${unsupported} is not supported. Use HTTP, TCP, GRPC, H2PING or TTL.`);
  const removal = fields.seconds('DeregisterCriticalServiceAfter');
  const check = {
    ...parseProbe(fields),
    id,
    remove_after: removal ? Math.max(removal, minRemovalSeconds) : undefined,
  };
  return { check, name, notes: outer.text('Notes'), status: parseStatus(outer.text('Status') || 'critical') };
}

function parseProbe(fields: Fields): CheckBody {
  const [ttl, every] = [fields.seconds('TTL'), fields.seconds('Interval')];
  const kind = probeFields.find((field) => fields.has(field));
  if (every > 0 && ttl > 0) throw invalid('Invalid check: Interval and TTL cannot both be specified.');
  if (ttl > 0 && !kind) return { type: 'ttl', timeout: ttl };
  if (!kind || every === 0)
    throw invalid('Invalid check: set TTL, or Interval with one of HTTP, TCP, GRPC and H2PING.');
  const interval = Math.max(1, every);
  const timeout = Math.min(fields.seconds('Timeout') || defaultTimeoutSeconds, maxTtlSeconds);
  const target = respellTarget(fields.text(kind));
  const probe = { target, interval, timeout, ...thresholdsIn(fields) };
  if (kind === 'TCP') return { type: 'tcp', ...probe };
  const tls = {
    tls_skip_verify: fields.flag('TLSSkipVerify'),
    tls_server_name: fields.text('TLSServerName') || undefined,
  };
  if (kind === 'GRPC') return { type: 'grpc', ...probe, tls: fields.flag('GRPCUseTLS'), ...tls };
  if (kind === 'H2PING') {
    // Unlike a gRPC check, a ping uses TLS by default in Consul.
    return { type: 'h2ping', ...probe, tls: !fields.isSet('H2PingUseTLS') || fields.flag('H2PingUseTLS'), ...tls };
  }
  const request = {
    method: fields.text('Method') || undefined,
    body: fields.text('Body') || undefined,
    disable_redirects: fields.flag('DisableRedirects'),
  };
  return { type: 'http', ...probe, ...withHeaders(probe.target, fields.textsMap('Header')), ...request, ...tls };
}

/** Omits each threshold that has no effect, such as the 0 that many clients send for "not set". */
function thresholdsIn(fields: Fields): Pick<CheckBody, (typeof thresholdFields)[number]> {
  const read = (name: string) => Math.min(fields.integer(name), maxThreshold);
  const critical = read('FailuresBeforeCritical');
  const warning = read('FailuresBeforeWarning');
  const passing = read('SuccessBeforePassing');
  return {
    ...(critical > 1 && { failures_before_critical: critical }),
    ...(warning > 0 && warning < critical && { failures_before_warning: warning }),
    ...(passing > 1 && { success_before_passing: passing }),
  };
}

/** Moves credentials from the URL into an `Authorization` header, because reads show the URL but never the headers. */
function withHeaders(
  target: string,
  given: Readonly<Record<string, readonly string[]>>,
): Pick<CheckBody, 'target' | 'headers'> {
  const headers = Object.entries(given).map(([name, values]) => [name, values.join(', ')]);
  const [, scheme, user, rest] = /^(https?:\/\/)([^/?#]*)@(.*)$/is.exec(target) ?? [];
  if (user !== undefined) {
    const bytes = Buffer.from(user)
      .toString('latin1')
      .replace(/%([\da-f]{2})/gi, (_, hex) => String.fromCharCode(Number.parseInt(hex, 16)));
    headers.unshift(['Authorization', `Basic ${btoa(user.includes(':') ? bytes : `${bytes}:`)}`]);
  }
  return {
    target: user === undefined ? target : `${scheme}${rest}`,
    headers: headers.length > 0 ? Object.fromEntries(headers) : undefined,
  };
}
