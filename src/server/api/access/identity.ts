import { createHash } from 'node:crypto';
import type { Eventually } from '../../../shared/base/eventually.ts';
import type { IdentityRecord } from '../../../shared/model/access/token-service.ts';
import { limitOfToken } from '../../../shared/model/access/write-rights.ts';
import type { NodeLimit } from '../../../shared/replicated/access/node-limits.ts';
import type { ReadLimit } from '../../../shared/replicated/access/read-limits.ts';
import { type Rights, rightsOf } from '../../../shared/replicated/access/tokens.ts';

/** Who calls, and with which rights. */
export interface Identity extends Rights {
  readonly kind: IdentityRecord['kind'];
  readonly name: string;
  /** The expiry is a wall-clock time; `null` if the identity never expires. */
  readonly expiresAtMs: number | null;
  /**
   * The rights of a JWT that matches several rules. If present, they decide about writes instead of `write` and
   * `environments`, because each pattern applies only to the environments of its own rule.
   */
  readonly grants?: readonly Pick<Rights, 'write' | 'environments'>[];
  /** Only a limited reader has this field. It decides about reads instead of `read_services`. */
  readonly readLimit?: ReadLimit | undefined;
  /** The hash of the token, if the token is stored in the replicated state. */
  readonly hash?: string;
  /** How often the stored token had been updated when these rights were read. */
  readonly updates?: number | undefined;
  /** A watch cannot continue from this revision or an earlier one, because the token then saw other instances. */
  readonly visibilityRevision?: number | undefined;
  /** The issuer of a workload's JWT. Workloads of different issuers can have the same name. */
  readonly issuer?: string;
  /** Only workloads have this function. It tells whether the issuer is down, so that the workload cannot get a new token. */
  readonly isIssuerDown?: () => boolean;
  /** Only workloads have this function. It tells whether the issuer has withdrawn the key that signed the token. */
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

/** Names the caller in the history. Callers with a shared identity are named only by their address. */
export function actorOf({ kind, name }: Identity, client: string): string {
  if (kind === 'anonymous' || kind === 'auth-token') return client;
  // A long subject keeps its end, which is its most specific part. The whole text must fit into a log command.
  return `${name.length > 64 ? `…${name.slice(-63)}` : name} (${client})`;
}

/** The record has `grants` and `read_grants` only if the environments can differ between the caller's services. */
export function toIdentityRecord(identity: Identity): IdentityRecord {
  const { kind, name, grants, expiresAtMs } = identity;
  const read_grants = kind === 'workload' ? identity.readLimit?.grants : undefined;
  const expires_at = expiresAtMs === null ? null : new Date(expiresAtMs).toISOString();
  return {
    kind,
    name,
    ...rightsOf(identity),
    ...(grants?.some((grant) => grant.environments) && {
      grants: grants.map((grant) => ({ write: grant.write, environments: grant.environments })),
    }),
    ...(read_grants?.some((grant) => grant.environments) && { read_grants }),
    expires_at,
  };
}

/**
 * Returns the `creator` of the caller's sessions.
 * A hash keeps the text short. A token and the workloads of several issuers can all have the same name.
 */
export function creatorOf({ kind, issuer, name }: Identity): string {
  return kind === 'anonymous'
    ? ''
    : createHash('sha256')
        .update(JSON.stringify([kind, issuer, name]))
        .digest('base64url');
}

/** Returns `undefined` unless the caller's token belongs to a node. */
export function nodeLimitOfToken(identity: Identity): NodeLimit | undefined {
  const limit = limitOfToken(identity);
  return limit && { ...limit, creator: creatorOf(identity) };
}
