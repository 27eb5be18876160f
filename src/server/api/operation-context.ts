import type { ServedOptions } from '../../shared/model/service.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import type { Access } from './access/access.ts';
import type { Identity } from './access/identity.ts';
import type { ApiLimits, ApiOptions } from './api-options.ts';

/** The services and settings that operations use. */
export interface Services extends ApiOptions {
  readonly limits: ApiLimits;
  readonly access: Access;
}

/** The identity and the rights of the caller of an operation. */
export interface Permissions {
  readonly identity: Identity;
  /**
   * Returns the error to send if the caller must not change this instance, or `null` if the change is allowed.
   * @param target the instance as the request names it, not validated yet
   */
  refusalToChange(target: unknown): RegistryError | null;
  /** Returns the error to send if the caller lacks a right on keys. @param action such as `read the key "a"` */
  refusalTo(action: string): RegistryError;
  /**
   * Resolves when this member has caught up, and the rights of `identity` still hold. An operation calls this before it
   * reports a lacking right in its result, unless `refusalToChange` has returned the refusal.
   * @throws RegistryError `service_unavailable` if the rights have changed, or if this member cannot tell
   */
  confirmRights(): Promise<void>;
  /**
   * Returns the options for a write to one service, with the environments that the caller has for that service. An
   * operation needs this if its input does not name the service.
   */
  optionsFor(service: string, options: ServedOptions): ServedOptions;
  /**
   * A renewal calls this before it does more than to renew a lease.
   * @throws RegistryError `unauthorized` if the caller's token has expired, and is accepted only for renewals
   */
  requireValidToken(): void;
  /**
   * Returns a function that adds an entry for this caller to the audit, and does not wait for the entry. An operation
   * needs this if only some of its inputs are audited.
   */
  auditing(operation: string): (target: string, error?: RegistryError['code']) => void;
}

export function onlyMembers(): RegistryError {
  return new RegistryError('not_found', 'A gateway cannot do this. Send the request to a member.');
}

/** Returns a service that only members have. @throws RegistryError `not_found` in a gateway */
export function ofMember<Service>(service: Service | undefined): Service {
  if (service) return service;
  throw onlyMembers();
}
