import type { Socket } from 'node:net';
import { andThen, type Eventually } from '../../../shared/base/eventually.ts';
import { memoize } from '../../../shared/base/memoize.ts';
import type { IncomingRequest } from '../../../shared/listeners/local-request.ts';
import type { TokenService } from '../../../shared/model/access/token-service.ts';
import { enrolAgain } from '../../../shared/model/nodes/enrol-again.ts';
import type { ReadLimit } from '../../../shared/replicated/access/read-limits.ts';
import { rightsOf, type StoredToken } from '../../../shared/replicated/access/tokens.ts';
import { type ErrorProblem, RegistryError } from '../../../shared/replicated/errors.ts';
import type { ApiOptions } from '../api-options.ts';
import type { Identity } from './identity.ts';
import { readLimitOf } from './limited-readers.ts';
import { adminTokenOf, hasChecksum, hashOf, tokenPrefix } from './secrets.ts';

/** The parts of a request that identify its caller. */
export interface Caller extends IncomingRequest {
  readonly socket: Pick<Socket, 'remoteAddress' | 'localAddress'> & { readonly encrypted?: boolean };
}

export type CredentialOptions = Pick<ApiOptions, 'authToken' | 'operator' | 'tokens' | 'issuers'>;

const admin: Identity = { kind: 'admin-token', name: 'admin-token', write: ['*'], admin: true, expiresAtMs: null };
const writer: Identity = {
  kind: 'auth-token',
  name: 'auth-token',
  write: ['*'],
  sources: ['*'],
  admin: false,
  expiresAtMs: null,
};

/** An `Authorization` header longer than this is not cached with its connection. */
const maxKeptCharacters = 2_048;

const adminHashesOf = memoize(new WeakMap<readonly string[], readonly string[]>(), (secrets: readonly string[]) =>
  secrets.map(adminTokenOf).map(hashOf),
);

/** A gateway alternates between many tokens on one connection, so their limits are kept apart from the connection. */
const limitOfToken = memoize(new WeakMap<StoredToken, ReadLimit>(), (token: StoredToken) =>
  readLimitOf([token], token.node),
);

/** The token of an `Authorization: Bearer TOKEN` header; `null` without one. */
export function tokenOf(caller: Caller): string | null {
  return /^Bearer +(\S+)$/i.exec(caller.header('authorization') ?? '')?.[1] ?? null;
}

export function deletedToken(): RegistryError {
  return new RegistryError(
    'unauthorized',
    `The token was deleted, or is from another cluster. Ask for a new one. ${enrolAgain}`,
    { details: { problem: 'token_deleted' satisfies ErrorProblem } },
  );
}

/** Maps the token of a request to an identity. */
export class Credentials {
  readonly #options: CredentialOptions;
  readonly #anonymous: Identity;
  readonly #writerHashes: readonly string[];
  /** The last identity of each connection. A client repeats the same header, and hashing it costs a tenth of a lookup. */
  readonly #lastOf = new WeakMap<Caller['socket'], { readonly header: string; readonly identity: Identity }>();

  constructor(options: CredentialOptions, anonymous: Identity) {
    this.#options = options;
    this.#anonymous = anonymous;
    this.#writerHashes = [options.authToken ?? []].flat().map(hashOf);
  }

  /**
   * The returned identity may have expired or been deleted; `Access` checks that.
   * @throws RegistryError `unauthorized` or `service_unavailable`
   */
  identify(caller: Caller): Eventually<Identity> {
    const header = caller.header('authorization');
    if (header === undefined) return this.#anonymous;
    const last = this.#lastOf.get(caller.socket);
    if (last?.header === header && this.#isCurrent(last.identity)) return last.identity;
    return andThen(this.#ownerOf(tokenOf(caller) ?? ''), (identity) => {
      if (header.length <= maxKeptCharacters) this.#lastOf.set(caller.socket, { header, identity });
      return identity;
    });
  }

  #isCurrent({ hash, updates }: Identity): boolean {
    const stored = hash === undefined ? undefined : this.#options.tokens?.find(hash);
    return !stored || stored.updates === updates;
  }

  /** An unknown kind of token counts as no token, because it can be meant for a proxy in front of the registry. */
  #ownerOf(token: string): Eventually<Identity> {
    const { operator, tokens, issuers } = this.#options;
    const hash = hashOf(token);
    if (this.#writerHashes.includes(hash)) return writer;
    if (operator?.clusterSecrets && adminHashesOf(operator.clusterSecrets).includes(hash)) return admin;
    if (tokens && token.startsWith(tokenPrefix)) return findStoredOwner(token, hash, tokens);
    return issuers?.identify(token) ?? this.#anonymous;
  }
}

function findStoredOwner(token: string, hash: string, tokens: TokenService): Eventually<Identity> {
  const stored = tokens.find(hash);
  if (stored) return resolveIdentity(stored);
  if (!hasChecksum(token)) throw new RegistryError('unauthorized', 'The token is damaged. Copy all of it again.');
  // Another member can have created it a moment ago.
  return tokens.catchUp().then(() => resolveIdentity(tokens.find(hash)));
}

function resolveIdentity(stored: StoredToken | undefined): Identity {
  if (!stored) throw deletedToken();
  const { name, expiresAtMs, hash, updates, visibilityRevision } = stored;
  const readLimit = stored.read_services && limitOfToken(stored);
  return { kind: 'token', name, ...rightsOf(stored), readLimit, expiresAtMs, hash, updates, visibilityRevision };
}
