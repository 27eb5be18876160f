import { mergePatch } from '../base/merge-patch.ts';
import { environmentKeyProblems } from '../model/consul/environment-keys.ts';
import { interfacesOf, maxCopiedBytes, metadataOf, versionOf } from '../model/consul/native-fields.ts';
import { nativeId, nativeName } from '../model/consul/native-names.ts';
import { updatedAddress } from '../model/consul/updated-address.ts';
import { minUpProblem } from '../model/drains/minimum-texts.ts';
import { externalKey } from '../model/nodes/node-records.ts';
import { patchBetween } from '../model/patches.ts';
import type { Compat, ConsulCheck } from '../replicated/consul/compat.ts';
import { importMarkOf, nodeOf } from '../replicated/consul/compat.ts';
import { environmentKey } from '../replicated/consul/meta.ts';
import { isFurther, suggestedEnvironment } from '../replicated/environment-names.ts';
import { nodeKey } from '../replicated/nodes/nodes.ts';
import type { Registration, RegistrationBody } from '../replicated/records.ts';
import { updatableFields } from '../replicated/stored/fields.ts';
import { metadata as metadataSchema } from '../replicated/validation/registration-schemas.ts';
import { picked } from '../replicated/validation/validation.ts';
import type { ConsulDefinition } from './definitions.ts';

type MappedBody = RegistrationBody & Pick<Registration, 'id' | 'metadata'>;

/** Converts a service of Consul into a registration. It is permanent, because Consul's clients send no heartbeats. */
export function toRegistration(service: ConsulDefinition): { readonly body: MappedBody; readonly compat: Compat } {
  const { agent, id, name, checks } = service;
  const ownChecks = checks.filter(({ ofNode }) => !ofNode).map(({ check }) => check);
  const ttl = checks.find(({ check }) => check.type === 'ttl')?.check.timeout;
  const body = {
    name: nativeName(name),
    id: nativeId(agent, id),
    version: versionOf(service),
    interfaces: interfacesOf(service, ownChecks).interfaces,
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

/**
 * Reverses `toRegistration`. The addresses are the current ones, but the tags and the `Meta` are those that were registered.
 * @returns `null` for an instance that was not registered through Consul's API
 */
export function toDefinition(registration: Registration): ConsulDefinition | null {
  const { compat, checks = [] } = registration;
  if (!compat) return null;
  const defined = compat.consul.checks.flatMap((own, position) => {
    const check = checks[position];
    return check ? { ...own, check } : [];
  });
  return { ...updatedAddress(compat.consul, registration).service, checks: defined };
}

/**
 * A new check or a change of the node registers a service again. That must not undo the updates of its instance, so this
 * applies only the difference between the two definitions to the listed fields.
 */
export function keepingUpdates(body: MappedBody, listed: Registration | undefined): MappedBody {
  const current = listed && toDefinition(listed);
  if (!current) return body;
  // An import sends Consul's address again, which is no change even if an update has replaced that address.
  const before = importMarkOf(current) ? { ...current, ...listed.compat?.consul, checks: current.checks } : current;
  const patch = patchBetween(picked(toRegistration(before).body, updatableFields), picked(body, updatableFields));
  return Object.assign({ ...body }, mergePatch(picked(listed, updatableFields), patch));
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
      return `The key ${JSON.stringify(key)} sets no environment, so the service belongs to production. Use the key "environment".`;
    }
    if (Object.hasOwn(kept, key)) return [];
    if (key === 'environment') {
      const meant = suggestedEnvironment(value);
      const further = isFurther(meant) ? `, or set the key "${environmentKey}" to "${meant}"` : '';
      return `The environment ${JSON.stringify(value)} is unknown, so the service has no environment, and belongs to production. Use development, staging or production${further}.`;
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
