import {
  createHash,
  createPublicKey,
  type KeyObject,
  randomBytes,
  timingSafeEqual,
  X509Certificate,
} from 'node:crypto';
import { once } from 'node:events';
import type { Duplex } from 'node:stream';
import { connect, type TLSSocket } from 'node:tls';
import { plainAddress } from '../../../shared/base/networks.ts';
import { parseAddress } from '../address.ts';
import { deriveAuthorityKey } from './peer-certificates.ts';
import { ServerNames } from './server-names.ts';

/**
 * The most open invitations, because each costs an HMAC in every handshake without a member's server name. A further
 * invitation replaces the oldest.
 */
export const maxInvitations = 16;

const exchangeMs = 10_000;
const maxMessageBytes = 64 * 1024;

/** An invitation consists of the SHA-256 hash of the CA's public key, and the invitation's own secret key. */
const invitationPattern = /^mjt_([\w-]{43})\.([\w-]{32})$/;

export const isInvitation = (text: string) => invitationPattern.test(text);

/** Returns whether a member with this secret has issued the invitation. */
export function isInvitationOf(invitation: string, secret: string, clusterId: string): boolean {
  return invitationPattern.exec(invitation)?.[1] === fingerprintOf(deriveAuthorityKey(secret, clusterId));
}

/**
 * Handles the request of an invited member, and returns the settings that it needs to join.
 * @throws Error with a message for the new member's operator. The invitation stays valid in that case.
 */
export type Admit = (request: unknown) => object;

export type InvitationOutcome = { readonly granted: object } | { readonly error: Error };

/** What the issuing member attaches to an invitation. */
export interface Terms {
  /** A member name that is reserved for the new member while the invitation is valid. */
  readonly name?: string;
  /**
   * Runs before `admit`, for checks that have to wait.
   * @throws Error with a message for the new member's operator
   */
  prepare?(): Promise<void>;
  /** Runs after each attempt with the right key, before the response is sent. It must not reject. */
  report?(address: string, outcome: InvitationOutcome): Promise<void>;
}

interface OpenInvitation extends Terms {
  readonly key: string;
  readonly serverNames: ServerNames;
  /**
   * The expiry time on the monotonic clock, so that a correction of the wall clock cannot end or extend an invitation.
   */
  readonly expiresAtMs: number;
  readonly admit: Admit;
}

/**
 * The invitations to join the cluster that this member has issued. They are lost when its process ends. A new member
 * has no certificate, so its connection never reaches the peer protocol: it carries one line of JSON in each direction.
 * See `docs/security.md`.
 */
export class Invitations {
  /** The unused invitations, oldest first. */
  readonly #open = new Set<OpenInvitation>();

  /**
   * Creates an invitation and returns its token.
   * @param secret the cluster secret from which this member's certificate is issued
   */
  create(secret: string, clusterId: string, validMs: number, admit: Admit, terms: Terms = {}): string {
    const key = randomBytes(24).toString('base64url');
    this.#open.add({ ...terms, key, serverNames: serverNamesOf(key), expiresAtMs: performance.now() + validMs, admit });
    const [oldest] = this.#open;
    if (oldest && this.#open.size > maxInvitations) this.#open.delete(oldest);
    return `mjt_${fingerprintOf(deriveAuthorityKey(secret, clusterId))}.${key}`;
  }

  /** Whether the invitation with this token can still be used. */
  isOpen(token: string): boolean {
    const invitation = this.#find(token);
    return invitation !== undefined && this.#isValid(invitation);
  }

  revoke(token: string): void {
    const invitation = this.#find(token);
    if (invitation) this.#open.delete(invitation);
  }

  #find(token: string): OpenInvitation | undefined {
    return [...this.#open].find(({ key }) => token.endsWith(`.${key}`));
  }

  reserves(name: string): boolean {
    return [...this.#open].some((each) => each.name === name && this.#isValid(each));
  }

  /**
   * Returns the handler for a connection with this TLS server name; `null` if the name belongs to no valid invitation.
   */
  accept(serverName: string): ((connection: TLSSocket) => void) | null {
    const invitation = [...this.#open].find((each) => this.#isValid(each) && each.serverNames.accept(serverName));
    return invitation ? (connection) => void this.#serve(connection, invitation) : null;
  }

  #isValid(invitation: OpenInvitation): boolean {
    if (performance.now() >= invitation.expiresAtMs) this.#open.delete(invitation);
    return this.#open.has(invitation);
  }

  async #serve(connection: TLSSocket, invitation: OpenInvitation): Promise<void> {
    const timer = setTimeout(() => connection.destroy(), exchangeMs).unref();
    connection.on('error', () => connection.destroy()).once('close', () => clearTimeout(timer));
    const address = plainAddress(connection.remoteAddress ?? '');
    const line = await readLine(connection);
    // The client must also send the key itself, because an eavesdropper can copy the server name and send it first.
    const key = line?.slice(0, invitation.key.length) ?? '';
    if (!line || !timingSafeEqual(sha256(key), sha256(invitation.key)) || !this.#isValid(invitation)) {
      connection.destroy();
      return;
    }
    const outcome = await this.#use(invitation, line.slice(key.length), connection).then(
      (granted) => ({ granted }),
      (error: Error) => ({ error }),
    );
    await invitation.report?.(address, outcome);
    connection.end(`${JSON.stringify('error' in outcome ? { error: outcome.error.message } : outcome)}\n`);
  }

  async #use(invitation: OpenInvitation, request: string, connection: Duplex): Promise<object> {
    await invitation.prepare?.();
    // Nothing is awaited from here on, so only one of several connections can use the invitation.
    if (connection.destroyed) throw new Error('The new member has disconnected.');
    if (!this.#isValid(invitation)) {
      throw new Error('The invitation was used or revoked, or has expired. Create a new invitation.');
    }
    const granted = invitation.admit(JSON.parse(request));
    this.#open.delete(invitation);
    return granted;
  }
}

/**
 * Uses an invitation. Its key is sent only to a member of the cluster that issued it.
 * @param address the peer address of the member that issued it
 * @param requestFrom builds the request, given the IP address from which this machine reaches that member
 * @throws Error with a message for the operator
 */
export async function redeem(
  address: string,
  invitation: string,
  requestFrom: (localAddress: string) => object,
): Promise<unknown> {
  const [, fingerprint = '', key = ''] = invitationPattern.exec(invitation) ?? [];
  const servername = serverNamesOf(key).create('');
  // The CA is not known yet, only its hash. So the certificate is verified below.
  const socket = connect({ ...parseAddress(address), servername, minVersion: 'TLSv1.3', rejectUnauthorized: false });
  const timer = setTimeout(() => socket.destroy(new Error('no response')), exchangeMs);
  try {
    await once(socket, 'secureConnect').catch((error: NodeJS.ErrnoException) => {
      throw new Error(explainFailure(address, error));
    });
    socket.on('error', () => socket.destroy());
    if (!isIssuedBy(socket, fingerprint)) {
      throw new Error(`${address} is not a member of the cluster that issued the invitation. Check the address.`);
    }
    socket.write(`${key}${JSON.stringify(requestFrom(socket.localAddress ?? ''))}\n`);
    const line = await readLine(socket);
    if (line === null) throw new Error(`${address} closed the connection. Try again.`);
    const { granted, error } = JSON.parse(line) as { readonly granted?: unknown; readonly error?: string };
    if (error !== undefined) throw new Error(error);
    return granted;
  } finally {
    clearTimeout(timer);
    socket.destroy();
  }
}

function explainFailure(address: string, { code = '', message }: NodeJS.ErrnoException): string {
  return code.endsWith('ALERT_HANDSHAKE_FAILURE')
    ? `${address} does not accept the invitation: it was used or revoked, has expired, has ended with the token that created it, or this member did not issue it or has restarted since. Create a new invitation.`
    : `Cannot connect to ${address} (${code || message}). Check that it is the peer port of a running member, and the firewall.`;
}

function isIssuedBy(socket: TLSSocket, fingerprint: string): boolean {
  const { raw, issuerCertificate } = socket.getPeerCertificate(true);
  if (!issuerCertificate) return false;
  const authority = new X509Certificate(issuerCertificate.raw).publicKey;
  return fingerprintOf(authority) === fingerprint && new X509Certificate(raw).verify(authority);
}

/** Hashes the CA's public key. The certificate is not hashed, because each member issues its own for the same CA. */
function fingerprintOf(key: KeyObject): string {
  const publicKey = key.type === 'public' ? key : createPublicKey(key);
  return sha256(publicKey.export({ type: 'spki', format: 'der' })).toString('base64url');
}

const sha256 = (data: string | Buffer) => createHash('sha256').update(data).digest();

const serverNamesOf = (key: string) => new ServerNames([key], 'invitation', '');

/** Reads one line. Returns `null` if the connection ends first, or the line is too long. */
function readLine(connection: Duplex): Promise<string | null> {
  return new Promise((resolve) => {
    let text = '';
    connection.setEncoding('utf8').once('close', () => resolve(null));
    connection.on('data', (part: string) => {
      text += part;
      if (part.includes('\n')) resolve(text.slice(0, text.indexOf('\n')));
      else if (text.length > maxMessageBytes) connection.destroy();
    });
  });
}
