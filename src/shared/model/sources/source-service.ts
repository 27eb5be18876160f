/** The interface through which the APIs manage sources (docs/sources.md). */

import type { InstanceKey } from '../../replicated/queries/catalog-queries.ts';
import type { SourceChange, SourceInstance, SourceRecord, SourceTimes } from '../../replicated/sources/sources.ts';
import type { OpenSourceResult, SourceChangeResult } from '../responses/sources.ts';
import type { ReadResponse, ServedOptions } from '../service.ts';

export type { OpenSourceResult, SourceChangeResult } from '../responses/sources.ts';

export const maxChangeBytes = 512 * 1024;

export const maxOmissionCharacters = 500;

export interface OpenSourceRequest extends Partial<SourceTimes> {
  /** The name follows the rules for service names, and has at most 32 characters. */
  readonly name: string;
  /** The kind of system that owns the instances, such as `kubernetes` or `consul`. */
  readonly kind: string;
  /**
   * Identifies the owning system, for example by the fingerprint of its CA. While the source has instances, a request
   * with another kind or origin is refused, so that two systems with the same source name cannot remove each other's.
   */
  readonly origin?: string | undefined;
  /** Tells people which process holds the source. The default is the name of the caller's token and its address. */
  readonly holder?: string | undefined;
  /** A random id of the process. The current holder can open the source again at once with the same id. */
  readonly holder_id: string;
  /**
   * If true, the source holds the copy of another region, and only reads that ask for that region return its instances.
   * The name of the source is then the name of the region. This cannot change while the source has instances.
   */
  readonly remote?: boolean | undefined;
  /** Only a remote source has a distance, from 1 to 65535. `nearest` prefers the lowest one. The default is 100. */
  readonly distance?: number | undefined;
}

declare const validated: unique symbol;

/** A change that has only valid items. Only `parseSourceChange` returns this type. */
export interface ValidChange extends SourceChange {
  readonly put: readonly SourceInstance[];
  readonly remove: readonly InstanceKey[];
  /** This field exists only for the compiler. */
  readonly [validated]: true;
}

/**
 * The sources of a cluster. A member implements this interface on its own state, and the TypeScript client implements
 * it for the syncs and for the gateway. The implementation validates the inputs.
 */
export interface SourceService {
  /** @param request an `OpenSourceRequest` */
  open(request: unknown, options?: ServedOptions): Promise<OpenSourceResult>;
  /**
   * @param change a `SourceChange`
   * @throws RegistryError `lease_mismatch` if the lease has ended. The holder must then open the source again, and
   *   compare all instances again
   */
  change(change: unknown, options?: ServedOptions): Promise<SourceChangeResult>;
  /**
   * Does the same as `change`, but does not validate the change again. Only a member has this method, because the other
   * implementations send each change to a member.
   */
  applyChange?(change: ValidChange, options?: ServedOptions): Promise<SourceChangeResult>;
  /**
   * Removes the source and its instances. It is refused while the source has a holder.
   * @param source an object with the `name` of the source
   */
  delete(source: unknown, options?: ServedOptions): Promise<{ readonly removed: number }>;
  /** Returns all sources, sorted by name. */
  list(options?: ServedOptions): Promise<ReadResponse<readonly SourceRecord[]>>;
}
