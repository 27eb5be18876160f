/** Derives the version, the interfaces and the metadata that Manifest's own APIs show for a service of Consul. */

import semver from 'semver';
import { withoutBrackets } from '../../base/text/brackets.ts';
import type { ShownService } from '../../replicated/consul/compat.ts';
import { environmentIn } from '../../replicated/consul/meta.ts';
import { endpointText } from '../../replicated/endpoints.ts';
import type { Metadata } from '../../replicated/records.ts';
import { checkInterface } from '../../replicated/validation/interfaces.ts';
import { isName, isTag, metadata as metadataSchema } from '../../replicated/validation/registration-schemas.ts';
import { sharedKey } from '../selector/reach.ts';
import { maxIndexedValues } from '../validation/instance-requests.ts';
import { nativeName } from './native-names.ts';

/** The native metadata gets at most this much of `Meta`, and as much again of the tags. Only Consul's clients see the rest. */
export const maxCopiedBytes = 3_000;

export const versionTagPrefix = 'version=';

/** An entry of the field `Ports`. */
export interface NamedPort {
  readonly Name: string;
  readonly Port: number;
  readonly Default?: boolean;
}

/** A check of the service itself, and not of its node. Its type hints at the protocol of the service. */
interface OwnCheck {
  readonly type: string;
  readonly target?: string | undefined;
}

export function versionOf({ meta, tags }: Pick<ShownService, 'meta' | 'tags'>): string {
  const inTags = tags
    .filter((tag) => tag.startsWith(versionTagPrefix))
    .map((tag) => tag.slice(versionTagPrefix.length));
  // `semver` needs a slow exception to refuse a missing version.
  const given = [meta.version, ...inTags].filter(Boolean);
  return given.map((version) => semver.valid(version)).find((each) => each !== null) ?? '0.0.0';
}

export function namedPortsOf({ others }: Pick<ShownService, 'others'>): readonly NamedPort[] {
  return (others.Ports ?? []) as readonly NamedPort[];
}

/** @returns the interfaces, and the type of the interface that has the `Address` and the `Port` of the service */
export function interfacesOf(
  service: ShownService,
  checks: readonly OwnCheck[],
): { readonly interfaces: Readonly<Record<string, string>>; readonly mainType: string } {
  const { address, port, meta } = service;
  const at = (to: number) => endpointText({ host: withoutBrackets(address), port: to });
  const checkOf = (type: string) => checks.find((check) => check.type === type);
  const isSecure = meta.secure === undefined ? /^https:/i.test(checkOf('http')?.target ?? '') : meta.secure === 'true';
  const isRest = checkOf('http') || meta.secure !== undefined;
  const [type, main] = isRest
    ? ['REST', `${isSecure ? 'https' : 'http'}://${at(port)}`]
    : [checkOf('grpc') ? 'gRPC' : 'TCP', at(port)];
  const named = namedPortsOf(service)
    .map(({ Name, Port }) => [Name, at(Port)] as const)
    .filter(([name, each]) => name !== '' && checkInterface(name, each) === null);
  const mainType = port > 0 && checkInterface(type, main) === null ? type : 'TCP';
  return { interfaces: { ...Object.fromEntries(named), [mainType]: main }, mainType };
}

export function metadataOf({ meta, tags }: Pick<ShownService, 'meta' | 'tags'>): Metadata {
  const environment = environmentIn(meta);
  const entries = Object.entries({ ...meta, ...(environment && { environment }) }).filter(([key, value]) =>
    key === 'environment' ? environment !== undefined : metadataSchema.safeParse({ [key]: value }).success,
  );
  const valid = nativeTagsOf(tags);
  // These keys decide who may call or change the instance, so they are kept however large the rest of `Meta` is.
  const guards = entries.filter(([key]) => key === 'environment' || key === 'min_up' || key === sharedKey);
  const dependencies = dependenciesIn(meta.dependencies ?? '');
  const needs = dependencies.length > 0 ? [['dependencies', dependencies] as const] : [];
  return {
    ...Object.fromEntries([...fitting([...needs, ...entries]), ...guards]),
    ...(valid.length > 0 && { tags: valid }),
  };
}

export function nativeTagsOf(tags: readonly string[]): readonly string[] {
  return fitting([...new Set(tags.filter(isTag))]).slice(0, maxIndexedValues);
}

/** `Meta` has only texts, so it lists the names of the needed services with commas between them. */
function dependenciesIn(text: string): string[] {
  const names = new Set(text.split(',').map((name) => nativeName(name.trim())));
  const valid = [...names].filter(isName);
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
