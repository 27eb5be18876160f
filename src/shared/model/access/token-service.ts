import {
  matchesPattern,
  type Rights,
  type StoredToken,
  type TokenRequest,
  type TokenUpdate,
} from '../../replicated/access/tokens.ts';
import type { IdentityRecord, TokenChangeRecord, TokenRecord } from '../responses/access.ts';

export type { CreatedToken, IdentityRecord, TokenChangeRecord, TokenRecord } from '../responses/access.ts';

/** The possible rights of a caller without a token. */
export const anonymousRights = ['none', 'read', 'write'] as const;
export type AnonymousRight = (typeof anonymousRights)[number];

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

/** The instances that the holder of a source puts must also be allowed by `write` and `environments`. */
export function mayHoldSource({ admin, sources = [] }: Pick<Rights, 'admin' | 'sources'>, name: string): boolean {
  return admin || sources.some((pattern) => matchesPattern(pattern, name));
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
