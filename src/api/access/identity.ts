import type { Eventually } from '../../base/eventually.ts';
import type { IdentityRecord, Rights } from '../../model/tokens.ts';

/** Who calls, and with which rights. */
export interface Identity extends Rights {
  readonly kind: IdentityRecord['kind'];
  readonly name: string;
  /** On the wall clock. */
  readonly expiresAtMs: number | null;
  /** Of a token in the replicated state. */
  readonly hash?: string;
  /** Of a workload: whether it cannot get a new token. */
  readonly isIssuerDown?: () => boolean;
  /** Of a workload: whether its issuer has withdrawn the key that signed its token. */
  readonly isWithdrawn?: () => boolean;
}

/** Recognises the tokens that a platform gives to its workloads. */
export interface WorkloadIssuers {
  /**
   * The identity can have expired.
   * @returns `null` unless the token claims to be from one of the issuers
   * @throws RegistryError `unauthorized`, or `service_unavailable` without the keys of the issuer
   */
  identify(token: string): Eventually<Identity> | null;
}

/** For the history. It names only the address of callers that share their identity with all others. */
export function actorOf({ kind, name }: Identity, client: string): string {
  if (kind === 'anonymous' || kind === 'auth-token') return client;
  // The end of a subject says most, and the whole text must fit into a command.
  return `${name.length > 64 ? `…${name.slice(-63)}` : name} (${client})`;
}

export function toIdentityRecord({ kind, name, write, admin, expiresAtMs }: Identity): IdentityRecord {
  return { kind, name, write, admin, expires_at: expiresAtMs === null ? null : new Date(expiresAtMs).toISOString() };
}
