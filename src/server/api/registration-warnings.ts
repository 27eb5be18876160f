import { objectOf } from '../../shared/base/sparse-objects.ts';
import { resemblesEnvironmentKey } from '../../shared/model/consul/environment-keys.ts';
import { minUpProblem } from '../../shared/model/drains/minimum-texts.ts';
import { type AddressUse, addressProblems } from '../../shared/model/validation/address-problems.ts';
import { callPolicyKeys, callPolicyProblem } from '../../shared/model/xds/call-policy.ts';
import { xdsObstacleOf } from '../../shared/model/xds/endpoint.ts';
import { longName } from '../../shared/replicated/environment-names.ts';
import type {
  InstanceUpdate,
  Metadata,
  RegistrationBody,
  RegistrationWarning,
} from '../../shared/replicated/records.ts';
import { nearestName } from '../../shared/replicated/validation/nearest-name.ts';
import { scrapeKeys } from './prometheus-targets.ts';

/** Interface types that clients look for by exactly these names. */
const interfaceTypes = ['REST', 'gRPC', 'CLI', 'MCP', 'Native'] as const;

const metadataKeys = ['description', 'dependencies', 'tags', 'environment', 'region', 'owner'] as const;

const knownKeys: ReadonlySet<string> = new Set([...metadataKeys, ...Object.values(scrapeKeys), ...callPolicyKeys]);

/** Maps names that people often use by mistake to the metadata key that they mean. */
const aliases = new Map<string, string>([
  ['depends', 'dependencies'],
  ['depends_on', 'dependencies'],
  ['dependson', 'dependencies'],
  ['dependency', 'dependencies'],
  ['requires', 'dependencies'],
  ['desc', 'description'],
  ['env', 'environment'],
  ['minup', 'min_up'],
  ['min-up', 'min_up'],
  ['grpc_retry', 'grpc_retries'],
  ['grpc_timeout', 'grpc_timeout_ms'],
]);

/** MCP clients support only these URL schemes. An address without a scheme is a command that starts the server. */
const mcpSchemes = ['http', 'https'];

const notForXds =
  'xDS omits this instance, because it needs an IP address and a port. If you do not use xDS, write dns:///HOST:PORT to avoid this warning.';

/**
 * Returns warnings about likely mistakes in a valid registration.
 * @param client the sender's address from `clientOf`; a sender on the member's own machine may register `localhost`
 */
export function warningsFor(
  { interfaces, metadata = {} }: Pick<RegistrationBody, 'interfaces' | 'metadata'>,
  client: string,
  hasRemoteCallers = false,
): readonly RegistrationWarning[] {
  const isRemote = !/^(127\.|0:0:0:0::)/.test(client);
  const warnings: RegistrationWarning[] = [];
  for (const type in interfaces) {
    for (const message of interfaceProblems(type, interfaces[type] ?? '', { isRemote, hasRemoteCallers })) {
      warnings.push({ field: `interfaces.${type}`, message });
    }
  }
  for (const key of Object.keys(metadata)) {
    const meant = keyMeantIn(metadata, key);
    if (meant === null) continue;
    warnings.push({ field: `metadata.${key}`, message: `The registry ignores "${key}". Did you mean "${meant}"?` });
  }
  return [...warnings, ...callPolicyWarnings(metadata), ...minimumWarnings(metadata)];
}

function minimumWarnings(metadata: Metadata): RegistrationWarning[] {
  const message = minUpProblem(metadata);
  return message === null ? [] : [{ field: 'metadata.min_up', message }];
}

function callPolicyWarnings(metadata: Readonly<Record<string, unknown>>): RegistrationWarning[] {
  const given = callPolicyKeys.filter((key) => Object.hasOwn(metadata, key));
  return given.flatMap((key) => {
    const message = callPolicyProblem(metadata, key);
    return message === null ? [] : [{ field: `metadata.${key}`, message }];
  });
}

/** Returns warnings about likely mistakes in the interfaces, the retries, the timeout and the minimum that a valid update sets. */
export function warningsForUpdate(
  { interfaces, metadata }: InstanceUpdate,
  client: string,
  hasRemoteCallers = false,
): readonly RegistrationWarning[] {
  const changed = Object.entries(interfaces ?? {}).filter((entry): entry is [string, string] => entry[1] !== null);
  // In an update, `null` removes the minimum.
  const minimum = minimumWarnings({ min_up: metadata?.min_up ?? undefined });
  return [
    ...warningsFor({ interfaces: objectOf(changed) }, client, hasRemoteCallers),
    ...callPolicyWarnings(metadata ?? {}),
    ...minimum,
  ];
}

function interfaceProblems(type: string, address: string, use: Omit<AddressUse, 'isEndpoint'>): string[] {
  const problems: string[] = [];
  const usual = interfaceTypes.find((each) => each.toLowerCase() === type.toLowerCase());
  if (usual !== undefined && usual !== type) {
    problems.push(`Interface types are case-sensitive, and clients look for "${usual}". Rename "${type}".`);
  }
  const scheme = usual === 'MCP' ? /^([a-z][a-z0-9+.-]*):\/\//i.exec(address)?.[1] : undefined;
  if (scheme !== undefined && !mcpSchemes.includes(scheme.toLowerCase())) {
    problems.push(`MCP clients cannot connect to ${scheme}://. Register an http:// or https:// URL.`);
  }
  // Only `host:port` gets a warning. Any other address without a scheme can be a command.
  if (usual === 'MCP' && /^[\w.:[\]-]+:\d+(\/\S*)?$/.test(address)) {
    problems.push(`MCP clients cannot connect to ${address}. Register an http:// or https:// URL.`);
  }
  problems.push(...addressProblems(address, { ...use, isEndpoint: usual === 'REST' || usual === 'gRPC' }));
  if (type === 'gRPC' && problems.length === 0) problems.push(...xdsProblems(address));
  return problems;
}

/**
 * Many users never use xDS. An address that names one of gRPC's own resolvers is meant for clients that dial it
 * directly, so it gets no warning.
 */
function xdsProblems(address: string): readonly string[] {
  if (/^(dns|unix|unix-abstract|ipv[46]|xds):/i.test(address)) return [];
  return xdsObstacleOf({ gRPC: address }) === null ? [] : [notForXds];
}

/** Returns the key under which an entry of the metadata was probably meant to stand, or `null` if it needs no warning. */
function keyMeantIn(metadata: Metadata, key: string): string | null {
  // The key of Consul's API matters even beside `environment`, which a preview can have inherited from its base.
  if (resemblesEnvironmentKey(key)) {
    const isRedundant =
      metadata.environment && (!metadata[key] || longName(metadata[key]) === longName(metadata.environment));
    return isRedundant ? null : 'environment';
  }
  const meant = metadataKeyMeant(key);
  return meant === null || Object.hasOwn(metadata, meant) ? null : meant;
}

/**
 * Returns the known key that a misspelled key probably means, or `null` if the key is known or resembles no known key.
 */
function metadataKeyMeant(key: string): string | null {
  if (knownKeys.has(key)) return null;
  const lowered = key.toLowerCase();
  return aliases.get(lowered) ?? nearestName(lowered, metadataKeys, 1);
}
