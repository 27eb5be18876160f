/** This file has the types for access tokens and their rights (docs/access.md). */

import type { ReadGrant } from './access/read-limits.ts';

/** The possible rights of a caller without a token. */
export const anonymousRights = ['none', 'read', 'write'] as const;
export type AnonymousRight = (typeof anonymousRights)[number];

/** The rights of a token. Every token may read all services, unless it has `read_services`. */
export interface Rights {
  /** The names of the services that the token may change. Each name can have one `*`, which stands for any text. */
  readonly write: readonly string[];
  /** An admin token may do everything. */
  readonly admin: boolean;
  /** If present, the token may change only instances of these environments. The list is never empty. */
  readonly environments?: readonly string[] | undefined;
  /**
   * If present, the token is a limited reader: it sees only the services that match these patterns or `write`, and only
   * in its `environments`. The list is never empty.
   */
  readonly read_services?: readonly string[] | undefined;
  /** If true, the token may download backups. */
  readonly backup?: boolean | undefined;
  /** The token may read the keys that start with one of these prefixes. The empty prefix covers all keys. */
  readonly read_keys?: readonly string[] | undefined;
  /** The token may read, write and delete the keys that start with one of these prefixes. */
  readonly write_keys?: readonly string[] | undefined;
  /** The names of the sources that the token may hold and delete. Each name can have one `*`. */
  readonly sources?: readonly string[] | undefined;
  /**
   * The node to which the token belongs, in any letter case. The token may change that node, and `write` applies only to
   * the instances on it.
   */
  readonly node?: string | undefined;
}

export interface TokenRequest extends Rights {
  readonly name: string;
  /** If this is absent, the token is valid until it is deleted. */
  readonly valid_seconds?: number | undefined;
}

/** A change of a token's rights. An absent right stays as it is, and `null` removes a right or a limit. */
export type TokenUpdate = { readonly [Name in keyof Rights]?: Rights[Name] | null | undefined } & {
  readonly add_write?: readonly string[] | undefined;
};

export interface TokenRecord extends Rights {
  readonly name: string;
  readonly created_at: string;
  readonly created_by: string;
  readonly expires_at: string | null;
  /** The time of the last request with this token. The recorded time can be up to a minute too early. */
  readonly last_used_at: string | null;
}

export interface CreatedToken extends TokenRecord {
  /** The secret of the token. Only the response that creates the token contains it. */
  readonly token: string;
}

export interface TokenChangeRecord extends Rights {
  readonly type: 'created' | 'updated' | 'deleted';
  readonly name: string;
  readonly at: string;
  readonly actor: string;
}

export const identityKinds = ['anonymous', 'auth-token', 'admin-token', 'token', 'workload'] as const;

/** The identity and the rights that a member has determined for a caller. */
export interface IdentityRecord extends Rights {
  readonly kind: (typeof identityKinds)[number];
  /** The rights of a JWT that matches several rules. If present, they replace `write` and `environments`. */
  readonly grants?: readonly Pick<Rights, 'write' | 'environments'>[] | undefined;
  /** What a limited JWT may read, rule by rule. If present, it replaces `read_services`. */
  readonly read_grants?: readonly ReadGrant[] | undefined;
  /** The name of the token, or the subject of a workload's JWT. */
  readonly name: string;
  readonly expires_at: string | null;
}

/** A token as the replicated state stores it. */
export interface StoredToken extends Rights {
  readonly name: string;
  /**
   * The SHA-256 hash of the secret, in hexadecimal. The secret is random and long, so a slow password hash would add no
   * security.
   */
  readonly hash: string;
  readonly createdAtMs: number;
  readonly createdBy: string;
  readonly expiresAtMs: number | null;
  readonly usedAtMs: number | null;
  /** How often the rights were changed. It is absent until the first change. */
  readonly updates?: number | undefined;
  /**
   * The revision of the registry when an update last changed which instances the token sees, or the last revision before
   * a limited reader was created. Only rights that need feature level 14 set it.
   */
  readonly visibilityRevision?: number | undefined;
  /**
   * Whether the registry has ever removed the node for which this token was enrolled. That tells a host that has gone
   * from one that has not started yet. It needs feature level 12.
   */
  readonly wasNodeRemoved?: true | undefined;
}

/** The APIs of a member use this interface to look up and manage the tokens of the cluster. */
export interface TokenService {
  /** Looks up a token in this member's own state, which can lag behind the leader's. */
  find(hash: string): StoredToken | undefined;
  /** This is true if the member has heard from a leader in the last few seconds. */
  readonly isUpToDate: boolean;
  /** Resolves when `find` reflects all changes of tokens that were acknowledged before this call. */
  catchUp(): Promise<void>;
  noteUse(token: StoredToken): void;
  create(request: TokenRequest, hash: string, actor: string): Promise<TokenRecord>;
  update(name: string, update: TokenUpdate, actor: string): Promise<TokenRecord>;
  delete(name: string, actor: string): Promise<void>;
  /** Returns all tokens, sorted by name. */
  list(): Promise<readonly TokenRecord[]>;
  /** Returns the creations, updates and deletions of tokens, the latest first. */
  changes(): Promise<readonly TokenChangeRecord[]>;
}

/** @param pattern a name with at most one `*`, which stands for any text */
export function matchesPattern(pattern: string, name: string): boolean {
  const at = pattern.indexOf('*');
  if (at < 0) return pattern === name;
  return (
    name.length >= pattern.length - 1 && name.startsWith(pattern.slice(0, at)) && name.endsWith(pattern.slice(at + 1))
  );
}

/** The instances that the holder of a source puts must also be allowed by `write` and `environments`. */
export function mayHoldSource({ admin, sources = [] }: Pick<Rights, 'admin' | 'sources'>, name: string): boolean {
  return admin || sources.some((pattern) => matchesPattern(pattern, name));
}

export function isTokenOfNode({ node }: Rights, name: string): boolean {
  return node?.toLowerCase() === name.toLowerCase();
}

/** Copies only the rights. It omits the optional rights that are not set, so that older tokens keep their stored bytes. */
export function rightsOf(rights: Rights): Rights {
  const { write, admin, environments, read_services, backup, read_keys, write_keys, sources, node } = rights;
  return {
    write,
    admin,
    ...(environments && { environments }),
    ...(read_services && { read_services }),
    ...(backup && { backup }),
    ...(read_keys?.length ? { read_keys } : {}),
    ...(write_keys?.length ? { write_keys } : {}),
    ...(sources?.length ? { sources } : {}),
    ...(node ? { node } : {}),
  };
}

/** Formats rights for display, for example as `write billing-*, orders in staging; backup; read keys "app/"`. */
export function rightsText(rights: Rights): string {
  const { write, admin, environments, read_services, backup, read_keys, write_keys, sources, node } = rights;
  if (admin) return 'admin';
  const place = environments ? ` in ${environments.join(', ')}` : '';
  const writes = write.length > 0 && `write ${write.join(', ')}${place}`;
  const reads = read_services && `read services ${read_services.join(', ')}${place}`;
  const keys = [keysText('read', read_keys), keysText('write', write_keys)];
  const holds = sources?.length && `hold sources ${sources.join(', ')}`;
  return (
    [node && `node ${node}`, writes, reads, backup && 'backup', ...keys, holds].filter(Boolean).join('; ') || 'read'
  );
}

/** Formats the rights of a caller. A JWT has the patterns of each rule only in the environments of that rule. */
export function identityText(identity: Rights & Pick<IdentityRecord, 'grants' | 'read_grants'>): string {
  const { admin, grants, read_grants } = identity;
  if (admin || !(grants ?? read_grants)) return rightsText(identity);
  const texts = [
    ...(grants ?? [identity]).map(({ write, environments }) => ({ write, environments })),
    ...(read_grants ?? []).map(({ services, environments }) => ({ read_services: services, environments })),
    { ...identity, write: [], ...(read_grants && { read_services: undefined }) },
  ].map((part) => rightsText({ write: [], ...part, admin }));
  return texts.filter((text) => text !== 'read').join('; ') || 'read';
}

/** The prefixes are quoted, because they can contain spaces and commas. */
function keysText(verb: string, prefixes: readonly string[] = []): string {
  if (prefixes.length === 0) return '';
  if (prefixes.includes('')) return `${verb} all keys`;
  return `${verb} keys ${prefixes.map((prefix) => JSON.stringify(prefix)).join(', ')}`;
}
