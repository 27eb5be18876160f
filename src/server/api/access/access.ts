import { isIP } from 'node:net';
import type { Eventually } from '../../../shared/base/eventually.ts';
import { isLoopback } from '../../../shared/base/loopback.ts';
import { inNetworks, plainAddress } from '../../../shared/base/networks.ts';
import { HostCheck } from '../../../shared/listeners/host-check.ts';
import { isLocalRequest } from '../../../shared/listeners/local-request.ts';
import { type AnonymousRight, identityText, mayHoldSource } from '../../../shared/model/access/token-service.ts';
import { mayChange } from '../../../shared/model/access/write-rights.ts';
import type { Source } from '../../../shared/model/service.ts';
import { type ErrorProblem, RegistryError } from '../../../shared/replicated/errors.ts';
import { membersService } from '../../../shared/replicated/members-service.ts';
import type { ApiOptions } from '../api-options.ts';
import { unknownIssuerText } from './claimed-issuer.ts';
import { type Caller, type CredentialOptions, Credentials, deletedToken, tokenOf } from './credentials.ts';
import { nameIn } from './grants.ts';
import { type Identity, toIdentityRecord } from './identity.ts';
import { reportRefusal } from './limited-readers.ts';
import { namedClientOf } from './named-client.ts';

/** What a caller needs for an operation. `none` stays open whatever the configuration. */
export type Right = 'none' | 'read' | 'write' | 'write-keys' | 'backup' | 'admin';

/** The kinds of things that a write can name. The `write` patterns of a token apply to services and locks. */
export type Subject = 'service' | 'lock' | 'source';

/** Whether a right is one of those for operators. The audit records every operation that needs such a right. */
export function isOperatorRight(right: Right): right is 'backup' | 'admin' {
  return right === 'backup' || right === 'admin';
}

export function isWriteRight(right: Right | undefined): boolean {
  return right === 'write' || right === 'write-keys';
}

type AccessOptions = CredentialOptions &
  Pick<ApiOptions, 'allowedHosts' | 'anonymous' | 'tls' | 'trustedProxies' | 'whoServes'>;

/** The token of a workload still renews leases for this time after its expiry, while its issuer is down. */
export const issuerOutageMs = 24 * 3_600_000;

/** Decides who may do what, for all protocols. */
export class Access {
  readonly hosts: HostCheck;
  readonly anonymous: Identity;
  readonly #options: AccessOptions;
  readonly #anonymousRight: AnonymousRight;
  readonly #credentials: Credentials;
  readonly #isProxy: (address: string) => boolean;

  constructor(options: AccessOptions) {
    this.hosts = new HostCheck(options.allowedHosts ?? []);
    this.#options = options;
    this.#isProxy = inNetworks(options.trustedProxies ?? []);
    this.#anonymousRight = options.anonymous ?? (options.authToken === null ? 'write' : 'read');
    const rights =
      this.#anonymousRight === 'write' ? { write: ['*'], write_keys: [''], sources: ['*'] } : { write: [] };
    this.anonymous = { kind: 'anonymous', name: 'anonymous', ...rights, admin: false, expiresAtMs: null };
    this.#credentials = new Credentials(options, this.anonymous);
  }

  /**
   * Finds out who calls. The identity may have expired or lack the right, so pass it to `authorize`.
   * @throws RegistryError `unauthorized` or `forbidden`; `service_unavailable` if this member cannot tell
   */
  identify(right: Right, caller: Caller): Eventually<Identity> {
    if (right === 'none') return this.anonymous;
    if (this.#options.tls?.allowsPlaintext === false && !caller.socket.encrypted) throw plaintext();
    return this.#credentials.identify(caller);
  }

  /** Whether a request without a token is refused, wherever it comes from. */
  requiresToken(right: Right): boolean {
    if (right === 'none') return false;
    if (right === 'read') return this.#anonymousRight === 'none';
    return (
      this.#anonymousRight !== 'write' || (isOperatorRight(right) && Boolean(this.#options.operator?.clusterSecrets))
    );
  }

  /**
   * Finds the address of the client. Each proxy appends its client to X-Forwarded-For, and only entries from trusted proxies
   * count.
   */
  sourceOf(caller: Caller, { kind }: Identity): Source {
    const header = caller.header('x-forwarded-for');
    const forwarded = header?.split(',') ?? [];
    let source = caller.socket.remoteAddress ?? '';
    while (forwarded.length > 0 && this.#isProxy(source)) {
      if (isIP(forwarded.at(-1)?.trim() ?? '') === 0) break;
      source = forwarded.pop()?.trim() ?? '';
    }
    const address = plainAddress(source);
    // A proxy on this machine can name its client in another header. That client must not pass for a local one.
    const isProxy =
      header === undefined
        ? isLoopback(address) && !isLocalRequest(caller, { allowsAgents: true })
        : forwarded.length > 0;
    const machine = this.#isProxy(caller.socket.remoteAddress ?? '') ? undefined : namedClientOf(caller);
    return { address, isProxy, machine, hasToken: kind !== 'anonymous' };
  }

  /** Returns why an identity is no longer valid, or `null` if it is valid. A valid result counts as a use of the token. */
  endOf(
    { name, hash, updates, expiresAtMs, isIssuerDown, isWithdrawn }: Identity,
    isRenewal: boolean,
  ): RegistryError | null {
    const stored = hash === undefined ? null : this.#options.tokens?.find(hash);
    if (stored === undefined) return deletedToken();
    if (stored && stored.updates !== updates) return new ChangedRights(name);
    if (isWithdrawn?.()) return withdrawn();
    if (expiresAtMs !== null && Date.now() >= expiresAtMs) {
      const isExcused = isRenewal && Date.now() < expiresAtMs + issuerOutageMs && isIssuerDown?.();
      if (!isExcused) return expired(name, expiresAtMs);
    }
    if (stored) this.#options.tokens?.noteUse(stored);
    return null;
  }

  /**
   * Returns why this identity must not change the target, or `null` if it may.
   * @param target a registration or another request body, not yet validated
   */
  refusalToChange(identity: Identity, target: unknown, subject: Subject = 'service'): RegistryError | null {
    const name = nameIn(target);
    // A target without a name needs no check here, because the validation refuses it.
    if (name === undefined) return null;
    if (name === membersService && subject === 'service') {
      return new RegistryError(
        'forbidden',
        `Only members of the cluster can register, renew or deregister instances of the service "${membersService}". Use another service name.`,
        { field: 'name', value: membersService },
      );
    }
    if (subject === 'source' ? mayHoldSource(identity, name) : mayChange(identity, name)) return null;
    return lacksRight(identity, `change this ${subject}`, { field: 'name', value: name.slice(0, 100) });
  }

  /**
   * Throws unless the identity is valid and has the right.
   * @param isRenewal whether the caller only renews leases
   * @param forLimitedReaders whether the operation is open to limited readers
   */
  authorize(right: Right, identity: Identity, caller: Caller, isRenewal: boolean, forLimitedReaders = false): Identity {
    if (right === 'none') return identity;
    const end = this.endOf(identity, isRenewal);
    if (end) throw end;
    if (identity.admin || (right === 'backup' && identity.backup)) return identity;
    const isShared = identity.kind === 'anonymous' || identity.kind === 'auth-token';
    if (isOperatorRight(right)) {
      if (!isShared) throw lacksRight(identity, `do what needs the right "${right}"`);
      this.#checkLocalOperator(caller);
    }
    if (right === 'read') {
      if (identity === this.anonymous && this.#anonymousRight === 'none') throw this.#needsToken('Requests', caller);
      if (identity.readLimit && !forLimitedReaders) throw reportRefusal(identity);
    } else if (right === 'write-keys') {
      if (!identity.write_keys?.length) throw this.refusalTo('write keys', identity, caller);
    } else if (identity.write.length === 0 && identity.node === undefined) {
      throw isShared ? this.#needsToken('Writes', caller) : lacksRight(identity, 'change services');
    }
    return identity;
  }

  /** Returns the error for a caller that lacks a right on keys. @param action such as `write keys` */
  refusalTo(action: string, identity: Identity, caller: Caller): RegistryError {
    if (identity.kind !== 'anonymous') return lacksRight(identity, action);
    if (tokenOf(caller) !== null) return this.#needsToken('Writes', caller);
    return new RegistryError(
      'unauthorized',
      `A caller without a token may not ${action}. Send a token with that right in the header "X-Consul-Token".`,
    );
  }

  /** The error names this member, so that a client can check an address before it sends a token there. */
  #needsToken(what: 'Requests' | 'Writes', caller: Caller): RegistryError {
    const token = tokenOf(caller);
    if (token !== null) return new RegistryError('unauthorized', unknownIssuerText(token) ?? 'The token is wrong.');
    const message = `${what} require a token. Send the header "Authorization: Bearer TOKEN".`;
    return new RegistryError(
      'unauthorized',
      message,
      what === 'Requests' ? { details: this.#options.whoServes?.() } : {},
    );
  }

  /**
   * Without a cluster secret, admin requests are allowed only for processes on this machine that may write. Anybody else could
   * use an invitation to obtain the `auth-token`.
   */
  #checkLocalOperator(caller: Caller): void {
    const { operator } = this.#options;
    if (operator?.clusterSecrets) throw needsAdminToken(caller);
    this.hosts.refuseForeign(caller.header('host'));
    // On every interface, the member can be in a container whose published port makes remote callers use its own address.
    const includes = ({ remoteAddress, localAddress }: Caller['socket']) =>
      operator?.listensOnOneAddress === true && remoteAddress === localAddress;
    if (isLocalRequest(caller, { includes })) return;
    throw new RegistryError(
      'forbidden',
      'Without a cluster secret, this request is only allowed from the machine of the member, and not through a proxy or a host agent. Send it directly to the member, or give the members a secret with --cluster-secret-file.',
    );
  }
}

function plaintext(): RegistryError {
  return new RegistryError(
    'forbidden',
    'This registry requires TLS. Use https:// for REST, and give clients and gateways its CA with --ca or MANIFEST_CA_FILE: "chora-manifest ca" prints it.',
    { details: { required: 'tls' } },
  );
}

function expired(name: string, atMs: number): RegistryError {
  const message = `The token expired at ${new Date(atMs).toISOString()}. Replace the token "${name}" with a new one.`;
  return new RegistryError('unauthorized', message, { details: { problem: 'token_expired' satisfies ErrorProblem } });
}

/** Clients retry after this error, so a stream or a long poll begins again with the new rights. */
export class ChangedRights extends RegistryError {
  constructor(name: string) {
    const message = `The rights of the token "${name}" have changed. Send the request again.`;
    super('service_unavailable', message, { retryAfterSeconds: 1 });
  }
}

function withdrawn(): RegistryError {
  return new RegistryError('unauthorized', 'The issuer has withdrawn the key of this token. Use a new one.');
}

function lacksRight(identity: Identity, what: string, facts = {}): RegistryError {
  const message = `The token "${identity.name}" may not ${what}. Its rights are: ${identityText(toIdentityRecord(identity))}. Use another token.`;
  return new RegistryError('forbidden', message, facts);
}

function needsAdminToken(caller: Caller): RegistryError {
  return new RegistryError(
    'unauthorized',
    tokenOf(caller)
      ? (unknownIssuerText(tokenOf(caller)) ??
          'The admin token is wrong. "chora-manifest" derives it from the cluster secret, and "member token" prints it. Name the file with the secret of the members: --cluster-secret-file.')
      : 'This request requires the admin token, which "chora-manifest" derives from the cluster secret, and "member token" prints. Name the file with the secret: --cluster-secret-file.',
    { details: { required: 'admin_token' } },
  );
}
