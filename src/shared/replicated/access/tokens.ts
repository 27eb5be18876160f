/** The stored form of access tokens and their rights (docs/access.md). */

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

export const identityKinds = ['anonymous', 'auth-token', 'admin-token', 'token', 'workload'] as const;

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

/** @param pattern a name with at most one `*`, which stands for any text */
export function matchesPattern(pattern: string, name: string): boolean {
  const at = pattern.indexOf('*');
  if (at < 0) return pattern === name;
  return (
    name.length >= pattern.length - 1 && name.startsWith(pattern.slice(0, at)) && name.endsWith(pattern.slice(at + 1))
  );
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
