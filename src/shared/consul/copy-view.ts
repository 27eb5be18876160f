import { longStep, slice } from '../base/slices.ts';
import type { IndexedScope, ListingView } from '../model/consul/compat-service.ts';
import { byIdOfCopy } from '../model/consul/instance-indexes.ts';
import type { InstanceKey } from '../replicated/queries/catalog-queries.ts';
import type { Metadata } from '../replicated/records.ts';

/** An instance that a source has copied into the registry. */
export interface Copy extends InstanceKey {
  readonly source: string;
  readonly metadata: { readonly environment: Metadata['environment'] };
}

export function scopeOfCopy(serviceId: string): IndexedScope {
  return { of: 'indexed', lookups: [{ index: byIdOfCopy, key: serviceId }] };
}

/** Finds an instance of a source by the service id that Consul's API shows for it. */
export function copyView(serviceId: string): ListingView<Copy | null> {
  return {
    key: `copy with the id ${serviceId}`,
    *make(instances) {
      for (const { registration } of instances) {
        if (slice.isOver(longStep)) yield;
        const { name, id, source, compat, metadata } = registration;
        if (source && (compat?.consul.id ?? id) === serviceId)
          return { name, id, source, metadata: { environment: metadata.environment } };
      }
      return null;
    },
    bytesOf: (copy) => JSON.stringify(copy).length,
  };
}
