import { resolve } from 'node:path';
import type { Logger } from 'pino';
import { z } from 'zod';
import { isMember, memberIds } from '../consensus/raft/membership.ts';
import type { Membership } from '../consensus/raft/types.ts';
import { parseAddress } from '../consensus/transport/address.ts';
import type { GrpcTransport } from '../consensus/transport/grpc/grpc-transport.ts';
import type { Member } from '../member/member.ts';
import { unlessInPeers } from '../member/membership/known-members.ts';
import { isNewLearner, memberRoleOf } from '../member/membership/membership-keeper.ts';
import { isLoopback } from '../shared/base/loopback.ts';
import { bestSource, interfaceAddresses } from '../shared/base/own-address.ts';
import { removeCommand } from '../shared/model/advice/advice-text.ts';
import { endpointText } from '../shared/replicated/endpoints.ts';
import { RegistryError } from '../shared/replicated/errors.ts';
import type { Identity } from './api/access/identity.ts';
import type { Invitation, InvitationRequest } from './api/api-options.ts';
import { isEveryInterface } from './config/addresses.ts';
import { inheritedOptionsOf, type NamedOptions } from './config/inheritance.ts';
import { isHostAndPort, nodeName } from './config/option-schemas.ts';
import type { MemberOptions } from './config/options.ts';
import { secretFileIn } from './config/secret-files.ts';
import { newSecret, writeSecretFile } from './config/secret-writing.ts';
import { refuseLosableSecret } from './security/founder-secret.ts';
import { IssuedInvitations } from './security/issued-invitations.ts';

const joinRequest = z.object({
  /** The name of the new member, if its operator has chosen a name. */
  nodeId: nodeName.optional(),
  /** The address at which the other members reach the new member. */
  address: z.string().refine(isHostAndPort),
});

export type JoinRequest = z.infer<typeof joinRequest>;

/** What a new member receives for its invitation. The two members can run different releases, so fields may only be added. */
export interface Admission {
  readonly nodeId: string;
  /** The name of the inviting member. It is not in `peers`, because the new member already has a working address for it. */
  readonly inviter: string;
  readonly peers: Readonly<Record<string, string>>;
  /** Whether clients on other machines can reach the inviter. */
  readonly isPublic: boolean;
  readonly clusterSecrets: readonly string[];
  readonly authTokens: readonly string[] | null;
  /** Further options of `serve`, by name. */
  readonly options: NamedOptions;
  /** Without this field, a new member of 0.9.0 warns that it may lack options of its cluster. */
  readonly hasAllOptions: true;
  /** The REST port of the inviter. A new member on the same machine derives its DNS port from it. */
  readonly restPort: number;
}

/** Issues the invitations of one member, and admits the new members that present an invitation. */
export class Inviter {
  readonly issued: IssuedInvitations;
  readonly #member: Member;
  readonly #transport: GrpcTransport;
  readonly #logger: Logger;
  readonly #changed: (options: MemberOptions) => void;
  readonly #needsDataDir: boolean;
  #options: MemberOptions;
  /** A single member without a cluster secret adopts this secret with its first invitation. */
  readonly #newSecret = newSecret();
  /** The names that this member has given to new members. The cluster may not know these names yet. */
  readonly #given = new Set<string>();

  /**
   * @param changed called when the member has got a cluster secret
   * @param needsDataDir whether the member refuses to start after it has lost its data directory
   */
  constructor(
    member: Member,
    transport: GrpcTransport,
    options: MemberOptions,
    logger: Logger,
    changed: (options: MemberOptions) => void,
    needsDataDir = false,
  ) {
    this.#needsDataDir = needsDataDir;
    this.#member = member;
    this.#transport = transport;
    this.#options = options;
    this.#logger = logger;
    this.#changed = changed;
    this.issued = new IssuedInvitations(transport.invitations, member, options, logger);
  }

  /** A single member can start without secrets. Its first invitation creates a secret. */
  get clusterSecrets(): readonly string[] | null {
    return this.#options.clusterSecrets;
  }

  /**
   * @param creator the invitation ends when this identity ends
   * @throws RegistryError
   */
  async invite(request: InvitationRequest, creator: Identity): Promise<Invitation> {
    // Both secrets give a valid admin token, and a new member gets both.
    if ((this.#options.clusterSecrets?.length ?? 0) > 1) {
      throw new RegistryError(
        'validation_error',
        'This member has two cluster secrets, so an invitation could give the new secret to somebody who knows the old secret. ' +
          'First complete "Replace the secret" in docs/security.md, or start the new member with "serve --join true".',
      );
    }
    // Without a majority nobody can be added, and this member may not know all names.
    await this.#member.registry.catchUp();
    const { replaces, valid_seconds } = request;
    const { membership } = this.#member.status();
    if (replaces !== undefined && !isMember(membership, replaces)) {
      const members = memberIds(membership).join(', ');
      throw new RegistryError('not_found', `There is no member "${replaces}". The members are ${members}.`);
    }
    if (replaces !== undefined && isNewLearner(membership, replaces)) {
      throw new RegistryError(
        'validation_error',
        `${replaces} does not vote yet, so its replacement would be one more voter. Run ${removeCommand(replaces)}. ` +
          `Then repeat the "member invite" or "member replace" command that invited ${replaces}.`,
        { field: 'replaces' },
      );
    }
    const role = replaces === undefined ? request.role : memberRoleOf(membership, replaces);
    if (request.role !== undefined && request.role !== role) {
      throw new RegistryError('validation_error', `The replacement of ${replaces} is a ${role}, too.`, {
        field: 'role',
      });
    }
    // A replacement adds no risk, and must not wait for a restart of this member while another member is down.
    if (replaces === undefined && !this.#needsDataDir) refuseLosableSecret(this.#options);
    const isSecretNew = this.#options.clusterSecrets === null;
    const [secret = ''] = this.#options.clusterSecrets ?? (await this.#createSecret());
    const name = this.#nextName();
    const admit = (asked: unknown) => {
      if (replaces !== undefined) refuseSecondReplacement(replaces, membership, this.#member.status().membership);
      return this.#admit(joinRequest.parse(asked), name, { ...request, role });
    };
    const offer = { node: name, role: role ?? 'voter', replaces, validMs: valid_seconds * 1_000 };
    const { token, record } = this.issued.create(secret, offer, creator, admit);
    this.#logger.info({ peer: name, invitation: record.id, by: creator.name, ...request }, 'invited a new member');
    return {
      id: record.id,
      token,
      address: reachableAddress(this.#options),
      node: name,
      expires_at: record.expires_at,
      ...(isSecretNew ? { secret_file: secretFileIn(resolve(this.#options.dataDir)) } : {}),
    };
  }

  async #createSecret(): Promise<readonly string[]> {
    const { peers, storage, dataDir } = this.#options;
    if (peers.size > 1 || storage !== 'disk') {
      throw new RegistryError(
        'validation_error',
        'New members need a cluster secret. Create one with "chora-manifest secret --file cluster-secret", and restart all members with --cluster-secret-file.',
      );
    }
    const clusterSecrets = [this.#newSecret];
    try {
      // The port is opened before the file is written. Once the file exists, every later start needs that port.
      await this.#transport.open(clusterSecrets);
      writeSecretFile(secretFileIn(dataDir), clusterSecrets);
    } catch (error) {
      throw new RegistryError(
        'service_unavailable',
        `This member cannot accept new members. ${(error as Error).message}`,
      );
    }
    this.#options = { ...this.#options, clusterSecrets };
    this.#changed(this.#options);
    this.#logger.info({ file: secretFileIn(dataDir) }, 'created the cluster secret and opened the peer port');
    return clusterSecrets;
  }

  #isUsed(name: string): boolean {
    return this.#given.has(name) || this.#member.hasHad(name);
  }

  #nextName(): string {
    let number = 1;
    while (this.#isUsed(`node-${number}`) || this.#transport.invitations.reserves(`node-${number}`)) number++;
    return `node-${number}`;
  }

  #admit(request: JoinRequest, reserved: string, { replaces, role }: InvitationRequest): Admission {
    const { nodeId: chosen, address } = request;
    const options = this.#options;
    // Another member can have given the reserved name away.
    const nodeId = chosen ?? (this.#isUsed(reserved) ? this.#nextName() : reserved);
    if (this.#isUsed(nodeId))
      throw new Error(`The name ${nodeId} was used before. Choose another --node-id, or omit it.`);
    const { membership } = this.#member.status();
    // A founder can have an entry without an address.
    const joined = unlessInPeers(membership.joined, (id) => options.peers.has(id)).filter(({ address }) => address);
    const addresses = new Map([...options.peers, ...joined.map(({ id, address }) => [id, address] as const)]);
    const members = [...addresses].filter(([id]) => isMember(membership, id));
    const [owner] = members.find(([id, taken]) => taken === address && id !== replaces) ?? [];
    if (owner)
      throw new Error(`${address} is the address of ${owner}. Use "member replace ${owner}", or another --peer-port.`);
    this.#given.add(nodeId);
    this.#logger.info({ peer: nodeId, address }, 'a new member used its invitation and got the cluster secret');
    return {
      nodeId,
      inviter: options.nodeId,
      peers: Object.fromEntries(members.filter(([id, taken]) => id !== options.nodeId && taken !== address)),
      isPublic: !isLoopback(options.host),
      clusterSecrets: options.clusterSecrets ?? [],
      authTokens: options.authTokens,
      options: { ...inheritedOptionsOf(options), ...(replaces && { replaces }), ...(role && { role }) },
      hasAllOptions: true,
      restPort: options.restPort,
    };
  }
}

/**
 * Refuses an invitation if another member has already replaced `old`. A member that was only removed can still be replaced.
 * @throws Error with a message for the operator
 */
function refuseSecondReplacement(old: string, whenInvited: Membership, now: Membership): void {
  if (isMember(now, old) || memberIds(now).length < memberIds(whenInvited).length) return;
  throw new Error(`${old} has left, and another member has joined since. To add one more, use "member invite".`);
}

/**
 * The peer address that other machines can use. A single member that listens on all interfaces has none configured, so it is
 * derived.
 */
export function reachableAddress({ peers, nodeId, peerHost, restAddress }: MemberOptions): string {
  const configured = peers.get(nodeId) ?? '';
  const { host, port } = parseAddress(configured);
  if (!isLoopback(host) || isLoopback(peerHost) || peers.size > 1) return configured;
  if (!isEveryInterface(peerHost)) return endpointText({ host: peerHost, port });
  const { hostname } = new URL(restAddress);
  if (!isLoopback(hostname)) return `${hostname}:${port}`;
  return endpointText({ host: publicAddress() ?? host, port });
}

/** The first address of this machine that other machines may reach. */
export function publicAddress(): string | undefined {
  const outward = interfaceAddresses().filter(
    (each) => !/^lo\d*(:|$)/.test(each.interface) && !each.address.includes(':'),
  );
  return bestSource(outward.map(({ address }) => address));
}
