import { createHash, hkdfSync, timingSafeEqual } from 'node:crypto';
import type { Socket } from 'node:net';
import { isLoopback } from '../base/loopback.ts';
import { RegistryError } from '../model/errors.ts';
import { membersService } from '../model/members-service.ts';
import type { ApiOptions } from './api-options.ts';
import { HostCheck } from './host-check.ts';

/** What a caller needs for an operation. `none` stays open whatever the configuration. */
export type Right = 'none' | 'read' | 'write' | 'admin';

/** What shows who calls. */
export interface Caller {
  readonly socket: Pick<Socket, 'remoteAddress' | 'localAddress'>;
  /** @param name in lower case */
  header(name: string): string | undefined;
}

/** Tokens are compared by their digests, so that the duration reveals neither length nor prefix. */
const digest = (text: string): Buffer => createHash('sha256').update(text).digest();

/** The token of an `Authorization: Bearer TOKEN` header; `null` without one. */
export function tokenOf(caller: Caller): string | null {
  return /^Bearer +(\S+)$/i.exec(caller.header('authorization') ?? '')?.[1] ?? null;
}

/**
 * For operators. Derived with HKDF-SHA-256 (RFC 5869), so that the cluster secret itself is never sent to a client port. The
 * derivation must never change: the command line and the members of two releases have to agree on it.
 */
export function adminTokenOf(clusterSecret: string): string {
  return Buffer.from(hkdfSync('sha256', clusterSecret, '', 'manifest admin token v1', 32)).toString('base64url');
}

/** Decides who may do what, for all protocols. */
export class Access {
  readonly hosts: HostCheck;
  readonly #operator: ApiOptions['operations'];
  readonly #writeTokens: readonly Buffer[] | null;

  constructor({
    authToken,
    operations,
    allowedHosts = [],
  }: Pick<ApiOptions, 'authToken' | 'operations' | 'allowedHosts'>) {
    this.hosts = new HostCheck(allowedHosts);
    this.#operator = operations;
    this.#writeTokens = authToken === null ? null : [authToken].flat().map(digest);
  }

  /** @throws RegistryError `unauthorized` or `forbidden` */
  check(right: Right, caller: Caller): void {
    if (right === 'write') this.#checkWriter(caller);
    else if (right === 'admin') this.#checkOperator(caller);
  }

  /** @param target a registration or the like, not validated yet @returns why a client that may write must not change it */
  refusalToChange(target: unknown): RegistryError | null {
    if ((target as { readonly name?: unknown } | null | undefined)?.name !== membersService) return null;
    return new RegistryError(
      'forbidden',
      `Only members of the cluster can register, renew or deregister instances of the service "${membersService}". Use another service name.`,
      { field: 'name', value: membersService },
    );
  }

  #checkWriter(caller: Caller): void {
    if (!this.#writeTokens) return;
    const token = tokenOf(caller);
    if (isAmong(token, this.#writeTokens)) return;
    throw new RegistryError(
      'unauthorized',
      token === null ? 'Writes require a token. Send the header "Authorization: Bearer TOKEN".' : 'The token is wrong.',
    );
  }

  #checkOperator(caller: Caller): void {
    const secrets = this.#operator?.clusterSecrets;
    if (!secrets) {
      this.#checkLocalOperator(caller);
      return;
    }
    const token = tokenOf(caller);
    if (isAmong(token, secrets.map(adminTokenOf).map(digest))) return;
    throw new RegistryError(
      'unauthorized',
      token
        ? 'The admin token is wrong. "chora-manifest" derives it from the cluster secret, and "member token" prints it. Name the file with the secret of the members: --cluster-secret-file.'
        : 'This request requires the admin token, which "chora-manifest" derives from the cluster secret, and "member token" prints. Name the file with the secret: --cluster-secret-file.',
      { details: { required: 'admin_token' } },
    );
  }

  /**
   * Without a cluster secret, operators are the processes on the machine of the member that may write. Others would get the token
   * for writes with an invitation.
   */
  #checkLocalOperator(caller: Caller): void {
    this.hosts.refuseForeign(caller.header('host'));
    // A connection that was closed has no address.
    const { remoteAddress = '', localAddress } = caller.socket;
    const isOwnAddress = this.#operator?.listensOnOneAddress && remoteAddress === localAddress;
    if (!isOwnAddress && !isLoopback(remoteAddress.replace(/^::ffff:/i, ''))) {
      throw new RegistryError(
        'forbidden',
        'Without a cluster secret, this request is only allowed from the machine of the member.',
      );
    }
    this.#checkWriter(caller);
  }
}

function isAmong(token: string | null, digests: readonly Buffer[]): boolean {
  if (token === null) return false;
  const presented = digest(token);
  return digests.some((valid) => timingSafeEqual(presented, valid));
}
