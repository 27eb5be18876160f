import semver from 'semver';
import { environmentKeyProblems } from '../model/consul/environment-keys.ts';
import { nativeId, nativeName } from '../model/consul/native-names.ts';
import { minUpProblem } from '../model/drains/minimum-texts.ts';
import { externalKey } from '../model/nodes/node-records.ts';
import { maxIndexedValues } from '../model/validation/instance-requests.ts';
import type { Compat, ConsulCheck } from '../replicated/consul/compat.ts';
import { nodeOf } from '../replicated/consul/compat.ts';
import { environmentIn, environmentKey } from '../replicated/consul/meta.ts';
import { endpointText } from '../replicated/endpoints.ts';
import { isFurther, suggestedEnvironment } from '../replicated/environment-names.ts';
import { nodeKey } from '../replicated/nodes/nodes.ts';
import type { Metadata, Registration, RegistrationBody } from '../replicated/records.ts';
import { checkInterface } from '../replicated/validation/interfaces.ts';
import { isTag, metadata as metadataSchema } from '../replicated/validation/registration-schemas.ts';
import type { ConsulDefinition } from './definitions.ts';

/** The native metadata gets at most this much of `Meta`, and as much again of the tags. Only Consul's clients see the rest. */
const maxCopiedBytes = 3_000;

/** Converts a service of Consul into a registration. It is permanent, because Consul's clients send no heartbeats. */
export function toRegistration(service: ConsulDefinition): {
  readonly body: RegistrationBody & Pick<Registration, 'id' | 'metadata'>;
  readonly compat: Compat;
} {
  const { agent, id, name, tags, meta, checks } = service;
  const versions = [meta.version, ...tags.map((tag) => /^version=(.*)/.exec(tag)?.[1])];
  const ttl = checks.find(({ check }) => check.type === 'ttl')?.check.timeout;
  const body = {
    name: nativeName(name),
    id: nativeId(agent, id),
    version: versions.map((version) => semver.valid(version)).find((version) => version !== null) ?? '0.0.0',
    interfaces: interfacesOf(service),
    metadata: {
      ...metadataOf(service),
      ...(service.external && { [nodeKey]: nodeOf(service).name, [externalKey]: true }),
    },
    ...(ttl && { ttl: { heartbeat_interval: ttl / 2, unhealthy_after: ttl, remove_after: 2 * ttl } }),
    checks: checks.map(({ check }) => check),
    permanent: true,
  };
  return {
    body,
    compat: { consul: { ...service, checks: checks.map(detailsOf) } },
  };
}

function detailsOf({ name, notes, status, ofNode, shown }: ConsulCheck): ConsulCheck {
  return { name, notes, status, ...(ofNode && { ofNode }), ...(shown && { shown }) };
}

/** Reverses `toRegistration`. Returns `null` for an instance that was not registered through Consul's API. */
export function toDefinition({ compat, checks = [] }: Registration): ConsulDefinition | null {
  if (!compat) return null;
  const defined = compat.consul.checks.flatMap((own, position) => {
    const check = checks[position];
    return check ? { ...own, check } : [];
  });
  return { ...compat.consul, checks: defined };
}

function interfacesOf({ address, port, meta, checks, others }: ConsulDefinition): Record<string, string> {
  const at = (to: number) => endpointText({ host: address.replace(/^\[(.*)\]$/, '$1'), port: to });
  const checkOf = (type: string) => checks.find(({ check, ofNode }) => !ofNode && check.type === type)?.check;
  const isSecure = meta.secure === undefined ? /^https:/i.test(checkOf('http')?.target ?? '') : meta.secure === 'true';
  const isRest = checkOf('http') || meta.secure !== undefined;
  const [type, main] = isRest
    ? ['REST', `${isSecure ? 'https' : 'http'}://${at(port)}`]
    : [checkOf('grpc') ? 'gRPC' : 'TCP', at(port)];
  const named = ((others.Ports ?? []) as readonly { Name: string; Port: number }[])
    .map(({ Name, Port }) => [Name, at(Port)] as const)
    .filter(([name, each]) => name !== '' && checkInterface(name, each) === null);
  return { ...Object.fromEntries(named), [port > 0 && checkInterface(type, main) === null ? type : 'TCP']: main };
}

/** Returns a warning for each entry of `Meta` that does not have the effect which its key has in native metadata. */
export function metaProblems(meta: ConsulDefinition['meta']): readonly string[] {
  const kept = metadataOf({ meta, tags: [] });
  const problems = Object.entries(meta).flatMap(([key, value]) => {
    if (value.trim() === '') return [];
    if (key === 'dependencies') {
      const isMistaken = (name: string) => /[^\w.-]/.test(name) || !kept.dependencies?.includes(nativeName(name));
      const mistaken = value.split(',').find((name) => name.trim() !== '' && isMistaken(name.trim()));
      if (mistaken === undefined) return [];
      return `The dependency ${JSON.stringify(mistaken.trim())} is not the name of a service. Separate names with commas.`;
    }
    if (key !== 'environment' && /^env(ironment)?$/i.test(key) && !meta.environment?.trim() && !kept.environment) {
      return `The key ${JSON.stringify(key)} sets no environment, so callers in every environment can reach the service. Use the key "environment".`;
    }
    if (Object.hasOwn(kept, key)) return [];
    if (key === 'environment') {
      const meant = suggestedEnvironment(value);
      const further = isFurther(meant) ? `, or set the key "${environmentKey}" to "${meant}"` : '';
      return `The environment ${JSON.stringify(value)} is unknown, so the service has no environment, and callers in every environment can reach it. Use development, staging or production${further}.`;
    }
    const rule = metadataSchema.safeParse({ [key]: value }).error?.issues[0]?.message;
    const cause = rule
      ? `that key ${rule} in Manifest's own API. Use another key`
      : `Manifest's own API shows only ${maxCopiedBytes} bytes of Meta. Shorten the entries`;
    return `Only Consul's API shows the entry ${JSON.stringify(key)}, because ${cause}.`;
  });
  const ofMinimum = minUpProblem(meta);
  return [...environmentKeyProblems(meta), ...problems, ...(ofMinimum === null ? [] : [ofMinimum])];
}

function metadataOf({ meta, tags }: Pick<ConsulDefinition, 'meta' | 'tags'>): Metadata {
  const environment = environmentIn(meta);
  const entries = Object.entries({ ...meta, ...(environment && { environment }) }).filter(([key, value]) =>
    key === 'environment' ? environment !== undefined : metadataSchema.safeParse({ [key]: value }).success,
  );
  const valid = fitting([...new Set(tags.filter(isTag))]).slice(0, maxIndexedValues);
  // These keys decide who may change the instance and when, so they are kept however large the rest of `Meta` is.
  const guards = entries.filter(([key]) => key === 'environment' || key === 'min_up');
  const dependencies = dependenciesIn(meta.dependencies ?? '');
  const needs = dependencies.length > 0 ? [['dependencies', dependencies] as const] : [];
  return {
    ...Object.fromEntries([...fitting([...needs, ...entries]), ...guards]),
    ...(valid.length > 0 && { tags: valid }),
  };
}

/** `Meta` has only texts, so it lists the names of the needed services with commas between them. */
function dependenciesIn(text: string): string[] {
  const names = new Set(text.split(',').map((name) => nativeName(name.trim())));
  const valid = [...names].filter((name) => metadataSchema.safeParse({ dependencies: [name] }).success);
  return valid.slice(0, maxIndexedValues);
}

function fitting<T>(values: readonly T[]): T[] {
  let bytes = 0;
  return values.filter((value) => {
    const more = Buffer.byteLength(JSON.stringify(value)) + 1;
    if (bytes + more > maxCopiedBytes) return false;
    bytes += more;
    return true;
  });
}
