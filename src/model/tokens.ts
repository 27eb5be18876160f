/** Tokens and rights as clients see them (docs/access.md). */

/** What a caller without a token may do. */
export const anonymousRights = ['none', 'read', 'write'] as const;
export type AnonymousRight = (typeof anonymousRights)[number];

/** Every token may read. */
export interface Rights {
  /** Names of the services that it may change. Each can have one `*`, which stands for any text. */
  readonly write: readonly string[];
  /** May do everything. */
  readonly admin: boolean;
}

export interface TokenRequest extends Rights {
  readonly name: string;
  /** Absent: until it is deleted. */
  readonly valid_seconds?: number | undefined;
}

export interface TokenRecord extends Rights {
  readonly name: string;
  readonly created_at: string;
  readonly created_by: string;
  readonly expires_at: string | null;
  /** Up to a minute before the last request. */
  readonly last_used_at: string | null;
}

export interface CreatedToken extends TokenRecord {
  /** The secret. No other response has it. */
  readonly token: string;
}

export interface TokenChangeRecord extends Rights {
  readonly type: 'created' | 'deleted';
  readonly name: string;
  readonly at: string;
  readonly actor: string;
}

export const identityKinds = ['anonymous', 'auth-token', 'admin-token', 'token', 'workload'] as const;

/** Who a member takes a caller for. */
export interface IdentityRecord extends Rights {
  readonly kind: (typeof identityKinds)[number];
  /** Of the token, or the subject of a workload. */
  readonly name: string;
  readonly expires_at: string | null;
}

/** A token in the replicated state. */
export interface StoredToken extends Rights {
  readonly name: string;
  /** SHA-256 of the secret, hexadecimal. The secret is random and long, so a slow hash would add nothing. */
  readonly hash: string;
  readonly createdAtMs: number;
  readonly createdBy: string;
  readonly expiresAtMs: number | null;
  readonly usedAtMs: number | null;
}

/** The tokens of a cluster, as a member offers them to its APIs. */
export interface TokenService {
  /** In this member's state, which can lag behind. */
  find(hash: string): StoredToken | undefined;
  /** Whether this member has heard from a leader in the last seconds. */
  readonly isUpToDate: boolean;
  /** Resolves when `find` knows all changes that were acknowledged before. */
  catchUp(): Promise<void>;
  noteUse(token: StoredToken): void;
  create(request: TokenRequest, hash: string, actor: string): Promise<TokenRecord>;
  delete(name: string, actor: string): Promise<void>;
  /** By name. */
  list(): Promise<readonly TokenRecord[]>;
  /** Latest first. */
  changes(): Promise<readonly TokenChangeRecord[]>;
}

/** @param pattern with at most one `*` */
export function matchesPattern(pattern: string, name: string): boolean {
  const at = pattern.indexOf('*');
  if (at < 0) return pattern === name;
  return (
    name.length >= pattern.length - 1 && name.startsWith(pattern.slice(0, at)) && name.endsWith(pattern.slice(at + 1))
  );
}

/** Such as `write billing-*, orders`. */
export function rightsText({ write, admin }: Rights): string {
  return admin ? 'admin' : write.length > 0 ? `write ${write.join(', ')}` : 'read';
}
