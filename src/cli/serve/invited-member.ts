import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { makeDirectory, privateUmask } from '../../consensus/storage/make-directory.ts';
import { memberPath } from '../../consensus/storage/member-file.ts';
import { redeem } from '../../consensus/transport/tls/invitations.ts';
import { isEveryInterface } from '../../server/config/addresses.ts';
import { parseConfig } from '../../server/config/config-file.ts';
import { gatherOptions } from '../../server/config/given-options.ts';
import { type OptionSpec, optionTable } from '../../server/config/option-table.ts';
import type { MemberOptions } from '../../server/config/options.ts';
import { renderPeers } from '../../server/config/peers.ts';
import { readGuardedFile } from '../../server/config/saved-file.ts';
import { secretFileIn } from '../../server/config/secret-files.ts';
import { writeSecretFile } from '../../server/config/secret-writing.ts';
import type { Admission, JoinRequest } from '../../server/inviter.ts';
import { invitationFileIn, movingAway, optionsFileIn, storeOptions, tokenFileIn } from '../../server/member-files.ts';
import { stableAddress } from '../../shared/base/own-address.ts';
import { shellWord } from '../../shared/base/text/shell-word.ts';
import { endpointText } from '../../shared/replicated/endpoints.ts';
import { givenFlags, memberOptionsFrom, ownOptionsFrom, type ServeFlags } from '../options/member-flags.ts';
import { CommandError, exitCodes } from '../terminal/exit-codes.ts';
import { chooseDnsPort } from './inherited-dns.ts';
import { judgeHosts } from './listening-hosts.ts';
import { checkPorts, portsOf } from './ports.ts';
import { uninterrupted } from './uninterrupted.ts';

/** `join` does not accept these options of `serve`, because the cluster decides them. */
const ofCluster = [
  'cluster-id',
  'peers',
  'join',
  'replaces',
  'role',
  'storage',
  'auth-token',
  'cluster-secret',
  'cluster-secret-file',
];
export const joinOptions = (optionTable as readonly OptionSpec[]).filter(({ name }) => !ofCluster.includes(name));
const listenFlags = ['host', 'peer-host', 'peer-port'];
export const pathFlags = ['data-dir', 'backup-dir', 'auth-token-file', 'tls-cert', 'tls-key'];

/**
 * A new member shows this note if it inherits `tls: auto`. It also inherits that value from a member with certificate
 * files, because the files are not copied.
 */
export const certificateNote =
  'note: this member gets its certificate from the CA of the cluster. If clients trust only another CA, start it with --tls-cert and --tls-key.';

const digestOf = (invitation: string): string => createHash('sha256').update(invitation).digest('hex');

export type JoinFlags = ServeFlags & { readonly peerAddress?: string };

/** A place for a member's options outside its data directory. */
export interface OptionsFile {
  readonly config: string;
  write(options: Readonly<Record<string, unknown>>): void;
}

/**
 * Manages the files that `join` stores in the data directory of a new member, from which `serve` can start the member.
 */
export class InvitedMember {
  /** The path of the file that stores the member's options. */
  readonly config: string;
  readonly #write: OptionsFile['write'];
  readonly #flags: JoinFlags;
  readonly #optionsFrom: typeof memberOptionsFrom;
  /** The options as the operator gave them, without the options that the cluster passes on. */
  readonly #options: MemberOptions;
  /** This marker file exists until `join` has reported success, so that a restarted `join` shows the progress again. */
  readonly #joiningFile: string;

  /** @throws CommandError if the options are invalid */
  constructor(flags: JoinFlags, file?: OptionsFile) {
    this.#flags = flags;
    // `setup` brings its own file, and leaves the serving to a unit.
    this.#optionsFrom = file ? memberOptionsFrom : ownOptionsFrom;
    // `rejoin` and `secure` are turned off for this validation, because they require options that only the invitation
    // provides. `#redeem` stores the values that the operator gave.
    this.#options = this.#optionsFrom({ ...flags, rejoin: 'false', secure: 'false' });
    this.config = file?.config ?? optionsFileIn(this.#options.dataDir);
    this.#write = (options) => (file ? file.write(options) : storeOptions(this.#options.dataDir, options));
    this.#joiningFile = join(this.#options.dataDir, 'joining');
  }

  get isJoining(): boolean {
    return existsSync(this.#joiningFile);
  }

  joined(): void {
    rmSync(this.#joiningFile, { force: true });
  }

  hasAccepted(invitation: string): boolean {
    const usedFile = invitationFileIn(this.#options.dataDir);
    return existsSync(usedFile) && readFileSync(usedFile, 'utf8').trim() === digestOf(invitation);
  }

  /**
   * Redeems the invitation and stores the member's options. If an earlier start has redeemed it, only updates the
   * stored paths and the peer address.
   * @param host the address on which the client ports must be free. A host agent can have the same ports on loopback.
   * @returns notes for the operator about the inherited options, or `null` if the invitation was already redeemed
   * @throws CommandError
   */
  async accept(address: string, invitation: string, host = this.#options.host): Promise<readonly string[] | null> {
    if (this.hasAccepted(invitation)) {
      this.#storeNewDirectory();
      this.#storeNewAddress();
      return null;
    }
    try {
      await judgeHosts(this.#options, ['unresolved']);
      await prepare({ ...this.#options, host });
      return await uninterrupted(async (protect) => {
        const notes = await this.#redeem(address, invitation, protect);
        writeSecretFile(this.#joiningFile, []);
        // This file is written last, so that an interrupted first start never counts as complete.
        writeSecretFile(invitationFileIn(this.#options.dataDir), [digestOf(invitation)]);
        return notes;
      });
    } catch (error) {
      throw error instanceof CommandError ? error : new CommandError((error as Error).message);
    }
  }

  /** @param beforeSpending called just before the invitation is sent, after which only its stored result is of use */
  async #redeem(address: string, invitation: string, beforeSpending: () => void): Promise<readonly string[]> {
    const [flags, options] = [this.#flags, this.#options];
    const given = gatherOptions({ flags: givenFlags(flags), environment: process.env }, []);
    const isHostGiven = given.has('host') || given.has('peer-host');
    let ownHost = options.peerHost;
    let ownAddress = '';
    const admission = (await redeem(address, invitation, (localAddress): JoinRequest => {
      beforeSpending();
      if (!isHostGiven || isEveryInterface(ownHost)) ownHost = stableAddress(localAddress);
      ownAddress = flags.peerAddress ?? endpointText({ host: ownHost, port: options.peerPort });
      return { nodeId: given.get('node-id')?.text, address: ownAddress };
    })) as Admission;
    const { nodeId, inviter, clusterSecrets } = admission;
    const authTokens = options.authTokens ?? admission.authTokens;
    const tokenFile = tokenFileIn(options.dataDir);
    const own = [...given].filter(([name]) => joinOptions.some((spec) => spec.name === name));
    const stored: Record<string, string | number | boolean | null> = {
      ...admission.options,
      // If the cluster serves clients only on loopback, the new member does so, too: only its peer port uses `ownHost`.
      ...(isHostGiven ? {} : { [admission.isPublic ? 'host' : 'peer-host']: ownHost }),
      ...(isEveryInterface(options.host) && {
        'rest-address': `http://${endpointText({ host: ownHost, port: options.restPort })}`,
        'grpc-address': endpointText({ host: ownHost, port: options.grpcPort }),
      }),
      ...(!given.has('auth-token-file') && authTokens && { 'auth-token-file': tokenFile }),
      ...Object.fromEntries(own.map(([name, { text }]) => [name, text])),
      'node-id': nodeId,
      'data-dir': options.dataDir,
      join: true,
      peers: renderPeers(new Map(Object.entries({ ...admission.peers, [inviter]: address, [nodeId]: ownAddress }))),
    };
    const notes: string[] = [];
    if (stored['dns-port'] && !given.has('dns-port')) {
      const { restPort, grpcPort, peerPort } = options;
      const place = {
        inherited: Number(stored['dns-port']),
        host: String(stored.host ?? options.host),
        ownPorts: [restPort, grpcPort, peerPort],
        offset: restPort - admission.restPort,
      };
      const { port, warning } = await chooseDnsPort(place, this.config);
      stored['dns-port'] = port;
      if (warning) notes.push(warning);
    }
    // Paths are stored as absolute paths, because later starts can have another working directory.
    for (const name of pathFlags) if (stored[name]) stored[name] = resolve(String(stored[name]));
    writeSecretFile(secretFileIn(options.dataDir), clusterSecrets);
    if (!given.has('auth-token-file') && authTokens) writeSecretFile(tokenFile, authTokens);
    this.#write(stored);
    return notes;
  }

  /**
   * Reads the stored options, which an operator may have edited. Problems in the file were already reported when it was read
   * as options.
   */
  #stored(): Record<string, unknown> {
    return parseConfig(readGuardedFile(this.config), this.config, () => {}) as Record<string, unknown>;
  }

  /** Corrects the stored paths of the data directory and the token file after the directory was moved or copied. */
  #storeNewDirectory(): void {
    const dataDir = resolve(this.#options.dataDir);
    const before = gatherOptions({ flags: {}, environment: {}, configFile: this.config }, []).get('data-dir')?.text;
    if (before === undefined || before === dataDir) return;
    const stored = this.#stored();
    if (stored['auth-token-file'] === join(before, 'auth-token')) stored['auth-token-file'] = tokenFileIn(dataDir);
    this.#write({ ...stored, 'data-dir': dataDir });
  }

  /**
   * Updates the stored peer address if the operator repeats `join` with another address. The invitation works only
   * once, so a wrong address cannot be fixed by joining again.
   * @throws CommandError
   */
  #storeNewAddress(): void {
    const [flags, config] = [this.#flags, this.config];
    const before = this.#optionsFrom({ config }, {});
    const { nodeId, peers, peerHost, peerPort } = this.#optionsFrom({ ...flags, config });
    const stored = peers.get(nodeId) ?? '';
    // The peer address follows a new host or port only if it was the listening address. Otherwise it is a NAT address
    // or a host name, and must not change.
    const isDirect =
      stored === endpointText({ host: before.peerHost, port: before.peerPort }) && !isEveryInterface(peerHost);
    const address = flags.peerAddress ?? (isDirect ? endpointText({ host: peerHost, port: peerPort }) : stored);
    if (address === stored) return;
    const listening = Object.entries(givenFlags(flags)).filter(([name]) => listenFlags.includes(name));
    const changed = {
      ...this.#stored(),
      ...Object.fromEntries(listening),
      peers: renderPeers(new Map([...peers, [nodeId, address]])),
    };
    // The options are validated before they are stored, because a mistake would prevent all later starts.
    this.#optionsFrom({ ...flags, config, peers: changed.peers });
    this.#write(changed);
  }
}

/**
 * Checks the data directory and the ports first, because the invitation can be used only once.
 * @throws CommandError, Error
 */
async function prepare(options: MemberOptions): Promise<void> {
  const { dataDir, host } = options;
  if (existsSync(dataDir) && readdirSync(dataDir).some((name) => name !== 'lost+found')) {
    const config = optionsFileIn(dataDir);
    const restart = existsSync(config)
      ? `. To start its member, run: chora-manifest serve --config ${shellWord(config)}`
      : '';
    // The hint suggests moving the directory only if it holds a member's data. Other files may belong to another
    // program.
    const move = existsSync(join(dataDir, memberPath))
      ? `\nIf its member has left the cluster, or the cluster was restored, stop that member. Then run this, and repeat "join":\n  ${movingAway(dataDir).command}`
      : '';
    throw new CommandError(
      `the data directory ${dataDir} is not empty`,
      exitCodes.failure,
      `a new member needs an empty --data-dir${restart}${move}`,
    );
  }
  process.umask(privateUmask);
  await makeDirectory(dataDir);
  // A test file is written, because only a write detects a full disk.
  const probe = join(dataDir, 'probe');
  try {
    writeSecretFile(probe, []);
    rmSync(probe);
  } catch (error) {
    throw new CommandError(
      `cannot write to the data directory ${dataDir}: ${(error as Error).message}`,
      exitCodes.failure,
      'check its free space and its permissions, and run this command again',
    );
  }
  await checkPorts(portsOf(options), host);
}
