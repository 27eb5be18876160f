import { createHmac, hkdfSync, randomBytes, timingSafeEqual } from 'node:crypto';
import type { NodeId } from '../../raft/types.ts';

const domain = '.peer.manifest';

/** A server name begins with a nonce and a proof of 32 hexadecimal digits each, with a dot between them. */
const charactersBeforeDomain = 65;

/**
 * How many used names are remembered to refuse replays. Members open connections rarely, so this covers a long time.
 */
const maxUsedNames = 10_000;

/**
 * Creates and verifies the server name (SNI) in a TLS ClientHello. The name proves that the client knows the cluster
 * secret. Anyone on the network can read it, so each name is valid for only one handshake with one member. Its format
 * must stay compatible between releases.
 */
export class ServerNames {
  readonly #keys: readonly Buffer[];
  readonly #nodeId: NodeId;
  /** The nonces of the accepted names, oldest first. */
  readonly #used = new Set<string>();

  /** @param secrets the cluster secrets. New names use the first secret, and names of any secret are accepted. */
  constructor(secrets: readonly string[], clusterId: string, nodeId: NodeId) {
    this.#keys = secrets.map((secret) =>
      Buffer.from(hkdfSync('sha256', secret, clusterId, 'manifest peer server name v2', 32)),
    );
    this.#nodeId = nodeId;
  }

  /** @returns a new name for a handshake with `peer` */
  create(peer: NodeId): string {
    const nonce = randomBytes(16).toString('hex');
    return `${nonce}.${proofOf(nonce, peer, this.#keys[0] as Buffer).toString('hex')}${domain}`;
  }

  /** Whether a handshake with this name may continue. Each name is accepted only once. */
  accept(name: string): boolean {
    const [nonce = ''] = name.split('.', 1);
    if (this.#used.has(nonce) || !this.isFor(this.#nodeId, name)) return false;
    this.#used.add(nonce);
    const [oldest = ''] = this.#used;
    if (this.#used.size > maxUsedNames) this.#used.delete(oldest);
    return true;
  }

  /** Whether a member of this cluster has created the name for a handshake with `receiver`. */
  isFor(receiver: NodeId, name: string): boolean {
    const [, nonce, proof = ''] = /^([0-9a-f]{32})\.([0-9a-f]{32})\.peer\.manifest$/.exec(name) ?? [];
    const sent = Buffer.from(proof, 'hex');
    return nonce !== undefined && this.#keys.some((key) => timingSafeEqual(proofOf(nonce, receiver, key), sent));
  }

  wasUsed(name: string): boolean {
    return this.#used.has(name.split('.', 1)[0] ?? '');
  }
}

/**
 * Extracts the text in a ClientHello that could be a member's server name. It avoids a regular expression, which would
 * take 70 ms for 64 KB of hexadecimal digits.
 */
export function findServerName(message: Buffer): string {
  const end = message.indexOf(domain);
  return message.toString('latin1', Math.max(0, end - charactersBeforeDomain), end + domain.length);
}

function proofOf(nonce: string, peer: NodeId, key: Buffer): Buffer {
  return createHmac('sha256', key).update(`${nonce} ${peer}`).digest().subarray(0, 16);
}
