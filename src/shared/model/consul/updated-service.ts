/**
 * An instance from Consul's API stores the service as it was registered, and the native fields that `native-fields.ts` has
 * derived from it. An update changes only the native fields. So wherever they differ from what the service yields, they are
 * newer, and the service must follow them. The next registration of the owner replaces both forms.
 */

import { type ConsulService, importMarkOf } from '../../replicated/consul/compat.ts';
import { environmentKey } from '../../replicated/consul/meta.ts';
import { nodeKey } from '../../replicated/nodes/nodes.ts';
import type { Metadata, Registration } from '../../replicated/records.ts';
import { sealed } from '../../replicated/validation/validation.ts';
import { externalKey } from '../nodes/node-records.ts';
import { metadataOf, nativeTagsOf, versionOf, versionTagPrefix } from './native-fields.ts';
import { withShownAddresses } from './shown-addresses.ts';
import { updatedAddress } from './updated-address.ts';

type Meta = ConsulService['meta'];

/**
 * A stored instance can lack these keys in its metadata although its `Meta` has them, because they were not always copied.
 * So their absence does not prove an update, and an update that removes one also removes it from the stored `Meta`.
 */
const notAlwaysCopied: readonly string[] = ['dependencies', 'environment', 'min_up'];

/** A read asks for the service of each instance several times. */
const known = new WeakMap<Registration, ConsulService>();

/** Returns the service of an instance from Consul's API as reads show it, and `undefined` for any other instance. */
export function consulServiceOf(registration: Registration): ConsulService | undefined {
  const service = registration.compat?.consul;
  if (!service) return undefined;
  // Nobody can update the instances of a host agent or a source. Their owners always send both forms together.
  if (service.hosted || registration.source !== undefined) return withShownAddresses(service);
  const current = known.get(registration) ?? withShownAddresses(withUpdates(withoutImportMark(service), registration));
  known.set(registration, current);
  return current;
}

/** The mark of an import is no field of Consul's API. */
function withoutImportMark(service: ConsulService): ConsulService {
  if (!importMarkOf(service)) return service;
  const { ImportMark: _mark, ...others } = service.others;
  return { ...service, others };
}

function withUpdates(registered: ConsulService, registration: Registration): ConsulService {
  const { version, metadata } = registration;
  const { service, meta: ofAddress } = updatedAddress(registered, registration);
  const [tags, meta] = [updatedTags(registered.tags, metadata.tags), updatedMeta(registered, metadata)];
  if (version === versionOf(registered)) return { ...service, tags, meta: { ...meta, ...ofAddress } };
  return {
    ...service,
    tags: tags.map((tag) => (tag.startsWith(versionTagPrefix) ? versionTagPrefix + version : tag)),
    meta: { ...meta, ...ofAddress, version },
  };
}

/** Tags that only Consul's API shows, such as those for Traefik, stay. */
function updatedTags(registered: readonly string[], current: readonly string[] = []): readonly string[] {
  if (registered.length === current.length && registered.every((tag, at) => tag === current[at])) return registered;
  const removed = new Set(nativeTagsOf(registered).filter((tag) => !current.includes(tag)));
  return [...registered.filter((tag) => !removed.has(tag)), ...current.filter((tag) => !registered.includes(tag))];
}

function updatedMeta({ meta, external }: ConsulService, metadata: Metadata): Meta {
  const separate = external ? ['tags', nodeKey, externalKey] : ['tags'];
  const differing = [...new Set([...Object.keys(meta), ...Object.keys(metadata)])].filter(
    (key) => !separate.includes(key) && metadata[key] !== meta[key],
  );
  if (differing.length === 0) return meta;
  const copied = new Map(Object.entries(metadataOf({ meta, tags: [] })));
  const [current, entries] = [new Map(Object.entries(metadata)), new Map(Object.entries(meta))];
  for (const key of differing) {
    const text = textOf(key, current.get(key));
    if (text === textOf(key, copied.get(key)) || (!current.has(key) && notAlwaysCopied.includes(key))) continue;
    if (text === undefined) entries.delete(key);
    else entries.set(key, text);
  }
  // This key would override `environment` for a program that registers what it has read.
  if (entries.has(environmentKey) && metadata.environment && metadata.environment !== copied.get('environment'))
    entries.set(environmentKey, metadata.environment);
  return Object.fromEntries(entries);
}

/** `Meta` has only texts, so it shows no objects, and no lists other than the dependencies. */
function textOf(key: string, value: unknown): string | undefined {
  if (key === 'dependencies' && Array.isArray(value)) return value.join(',') || undefined;
  return value === undefined || typeof value === 'object' ? undefined : String(value);
}

/** Completes an update with the removals that a read could not recognise (see `notAlwaysCopied`). */
export function withRemovedMeta(after: Registration, before: Registration): Registration {
  const service = after.compat?.consul;
  const removed = notAlwaysCopied.filter((key) => key in before.metadata && !(key in after.metadata));
  if (!service || removed.length === 0) return after;
  const keys = removed.includes('environment') ? [...removed, environmentKey] : removed;
  const meta = Object.fromEntries(Object.entries(service.meta).filter(([key]) => !keys.includes(key)));
  return sealed({ ...after, compat: { consul: { ...service, meta } } });
}
