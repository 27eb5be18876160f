/** The messages for what the state machine refuses because of a source. */

import { invalidField, RegistryError } from '../../replicated/errors.ts';
import type { InstanceKey } from '../../replicated/queries/catalog-queries.ts';
import type { Excess, RefusedItem, SourceRefusal } from '../../replicated/sources/source-commands.ts';
import { maxSources } from '../../replicated/sources/sources.ts';
import { environmentRefusalError, outsideEnvironments } from '../environment-errors.ts';

/**
 * Returns the error for a writer that tries to change an instance of a source.
 * @param datacenter the region of the instance, if it is a copy
 */
export function ownedBySource({ name, id }: InstanceKey, source: string, datacenter?: string): RegistryError {
  if (datacenter !== undefined) {
    return new RegistryError(
      'source_conflict',
      `Instance '${id}' of service '${name}' is a copy from the region '${datacenter}', and cannot be changed here. Send the request to that region, where the instance has the id '${id.slice(source.length + 1)}'.`,
      { details: { source } },
    );
  }
  return new RegistryError(
    'source_conflict',
    `Instance '${id}' of service '${name}' belongs to the source '${source}', and only that source can change it. Change it in the system that the source copies, or drain it here.`,
    { details: { source } },
  );
}

/** Returns the error for a remote source that has the name of the cluster itself. */
export function ownDatacenter(name: string, exists: boolean): RegistryError {
  const leftover = exists
    ? ` To remove the copies that have this name, run "chora-manifest sources delete ${name}".`
    : '';
  return invalidField(
    'name',
    `A remote source cannot have the name '${name}', because that is the datacenter of this cluster. Give each region its own --datacenter, or choose another name for the source.${leftover}`,
  );
}

/** @param environments the environments to which the caller is limited */
export function sourceError(name: string, refusal: SourceRefusal, environments: readonly string[] = []): RegistryError {
  switch (refusal.cause) {
    case 'lease-ended':
      return new RegistryError(
        'lease_mismatch',
        `This lease of the source '${name}' has ended. Open the source again, and compare all its instances.`,
        { field: 'lease_id' },
      );
    case 'missing':
      return new RegistryError(
        'not_found',
        `There is no source '${name}'. "chora-manifest sources" lists the sources.`,
        { field: 'name' },
      );
    case 'too-many':
      return new RegistryError(
        'rate_limit_exceeded',
        `The registry already has ${maxSources} sources, which is the limit. Delete a source that is no longer needed.`,
        { retryAfterSeconds: 10 },
      );
    case 'held':
      return new RegistryError(
        'source_conflict',
        `The source '${name}' is held by ${refusal.source.holder}. Stop that process and its standbys, and then delete the source.`,
        { details: { source: name } },
      );
    case 'other-origin': {
      const { kind, origin } = refusal.source;
      return new RegistryError(
        'source_conflict',
        `The source '${name}' has the instances of another system (${origin ? `${kind}, ${origin}` : kind}). Give each system its own source name. If this system replaces the other, first run "chora-manifest sources delete ${name}".`,
        { field: 'origin', details: { source: name } },
      );
    }
    case 'other-remote':
      return new RegistryError(
        'source_conflict',
        `The source '${name}' has ${refusal.source.remote ? 'copies from another region' : 'local instances'}, so remote cannot change. Choose another source name, or first run "chora-manifest sources delete ${name}".`,
        { field: 'remote', details: { source: name } },
      );
    case 'outside':
      return outsideEnvironments(refusal.instance, refusal.crossing, environments);
  }
}

/**
 * @param environments the environments to which the caller is limited
 * @param wanted the environment that the refused item names
 */
export function refusedItemError(
  item: RefusedItem,
  environments: readonly string[] = [],
  wanted?: string,
): RegistryError {
  switch (item.cause) {
    case 'other-owner':
      return item.owner === null
        ? new RegistryError(
            'source_conflict',
            `Instance '${item.id}' of service '${item.name}' was registered without a source, so a source cannot replace it. Deregister that instance first.`,
          )
        : new RegistryError(
            'source_conflict',
            `Instance '${item.id}' of service '${item.name}' belongs to the source '${item.owner}', and only that source can change it. Give the instance another id, or rename one of the two sources.`,
            { details: { source: item.owner } },
          );
    case 'outside':
      return outsideEnvironments(item, item.crossing, environments);
    case 'other-environment':
    case 'reserved-id':
    case 'taken-id':
    case 'too-many-environments':
      return environmentRefusalError(item, wanted);
    default:
      return new RegistryError('rate_limit_exceeded', excessText(item));
  }
}

function excessText({ cause, unit }: Excess): string {
  const option = unit === 'instances' ? 'max-instances' : 'max-state-bytes';
  const texts = {
    'registry-full': `The registry is full. Remove instances that are not needed, or raise ${option} on all members.`,
    'copies-full': `The copies from all other regions together may take at most half of ${option}. Copy fewer services, or raise ${option} on all members.`,
    'reserved-for-local': `The last quarter of ${option} is reserved for local instances, and a copy cannot use it. Copy fewer services, or raise ${option} on all members.`,
    'source-full': `One source may take at most half of ${option}. Copy fewer instances, or raise ${option} on all members.`,
  };
  return texts[cause];
}
