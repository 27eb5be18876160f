import { existsSync, readdirSync, realpathSync } from 'node:fs';
import { isIP } from 'node:net';
import { basename, dirname, join, resolve } from 'node:path';
import { logFolder, snapshotFolder } from '../../consensus/storage/folders.ts';
import { memberPath } from '../../consensus/storage/member-file.ts';
import type { MemberPlace } from '../../member/backup/backup.ts';
import type { Backup } from '../../member/backup/backup-files.ts';
import { areDifferent, type Fingerprints, fingerprintsOf } from '../../member/backup/fingerprints.ts';
import { restoreFileIn } from '../../member/backup/restore-file.ts';
import { isEveryInterface } from '../../server/config/addresses.ts';
import { asWritten, configOf, type GivenOption, gatherOptions } from '../../server/config/given-options.ts';
import { isInherited } from '../../server/config/inheritance.ts';
import { configVariable } from '../../server/config/option-table.ts';
import { withOwnerRights } from '../../server/config/owner-rights.ts';
import { writingAsOwner } from '../../server/config/owner-writes.ts';
import { peerList } from '../../server/config/peers.ts';
import { secretsOfRootMember } from '../../server/config/root-member.ts';
import { readClusterSecretFile, readTokenFile, secretFileIn } from '../../server/config/secret-files.ts';
import { writeSecretFile } from '../../server/config/secret-writing.ts';
import { publicAddress } from '../../server/inviter.ts';
import { optionsFileIn, storeOptions, tokenFileIn } from '../../server/member-files.ts';
import { isLoopback } from '../../shared/base/loopback.ts';
import { shellWord } from '../../shared/base/text/shell-word.ts';
import { endpointText } from '../../shared/replicated/endpoints.ts';
import { givenFlags, type ServeFlags, withoutEmptiedConfig } from '../options/member-flags.ts';
import { orUsageError, usageError } from '../terminal/exit-codes.ts';
import { clientTokenVariables, ignoredTokenText, withoutClientToken } from './client-token.ts';
import { chooseDnsPort } from './inherited-dns.ts';
import type { OptionsFile } from './invited-member.ts';
import { tryToListen } from './ports.ts';
import { restoreWarningsOf } from './restore-warnings.ts';

type Stored = Record<string, string | number | boolean>;

interface Choice {
  readonly options: Stored;
  readonly warnings: readonly string[];
}

/** These options describe the membership in the old cluster, so a restore drops them. */
const ofOldCluster = ['peers', 'join', 'replaces', 'role', 'rejoin'];

const secretFiles = [
  { option: 'cluster-secret-file', name: 'cluster-secret', read: readClusterSecretFile },
  { option: 'auth-token-file', name: 'auth-token', read: readTokenFile },
] as const;

/**
 * Reports a refused file before anything is restored. Each file is checked again when it is read.
 * @throws CommandError if a link among the old data leads root to a file that is closed to the link's maker
 */
function checkLinksIn(directory: string): void {
  const folders = [logFolder, snapshotFolder].map((name) => join(directory, name)).filter(existsSync);
  const inFolders = folders.flatMap((folder) => readdirSync(folder).map((name) => join(folder, name)));
  for (const file of [restoreFileIn(directory), join(directory, memberPath), ...inFolders].filter(existsSync)) {
    orUsageError(`${file}: `, () => withOwnerRights(file, {}, () => {}));
  }
}

/**
 * Stores the options and secrets of a member that is restored from a backup. The member starts as a cluster of one, and
 * invites the other members. It keeps the name, address and secret of an old member, because old members that come back
 * need these to find the new cluster.
 */
export class RestoredMember {
  readonly #dataDir: string;
  readonly #oldDirectory: string | null;
  readonly #config: string | undefined;
  readonly #file: OptionsFile | undefined;
  readonly #given: ReadonlyMap<string, GivenOption>;
  /** The secrets to store, by the name of their file in the data directory. */
  readonly #secrets = new Map<string, readonly string[]>();

  /**
   * Reads the operator's options and secret files, so that mistakes are found before anything is restored.
   * @param oldDirectory the data directory to restore from, or `null` for a backup file
   * @param file the place for the options, if it is not the data directory
   * @throws CommandError
   */
  constructor(dataDir: string, allFlags: ServeFlags, oldDirectory: string | null, file?: OptionsFile) {
    this.#file = file;
    const { flags, environment } = withoutEmptiedConfig(allFlags);
    this.#dataDir = resolve(dataDir);
    this.#oldDirectory = oldDirectory;
    const directories = [this.#dataDir, ...(oldDirectory === null ? [] : [oldDirectory])];
    this.#config = flags.config ?? (environment[configVariable] || directories.map(optionsFileIn).find(existsSync));
    const problems: string[] = [];
    const sources = {
      flags: givenFlags(flags),
      environment: withoutClientToken(environment),
      configFile: this.#config,
    };
    this.#given = gatherOptions(sources, problems);
    if (problems.length > 0) throw usageError(`invalid options:\n  ${problems.join('\n  ')}`);
    if (oldDirectory !== null && existsSync(oldDirectory)) checkLinksIn(realpathSync(oldDirectory));
    const besideConfig = this.#config && existsSync(this.#config) ? [dirname(realpathSync(this.#config))] : [];
    for (const { option, name, read } of secretFiles) {
      const given = this.#given.get(option);
      const copied = this.#fileToCopy(option, name, [...besideConfig, ...directories]);
      const file = copied ?? given?.text ?? '';
      const isEntrusted = secretsOfRootMember(oldDirectory ?? this.#dataDir, this.#secrets.get('cluster-secret'));
      const use = { namedIn: given ? configOf(given) : this.#configLeadingTo(file), isEntrusted };
      try {
        if (copied) this.#secrets.set(name, read(file, undefined, use));
        // The new options will name this file, and they belong to root.
        else if (existsSync(file)) withOwnerRights(file, use, () => {});
      } catch (error) {
        const source = given ? asWritten(option, { ...given, text: file }) : `the cluster secret ${file}`;
        throw usageError(`${source}: ${(error as Error).message}`);
      }
    }
  }

  /** The folder for backups that the operator's options name. */
  get backupDir(): string | undefined {
    return this.#given.get('backup-dir')?.text;
  }

  /** A secret that no option names is found through the configuration, unless the operator has named its directory. */
  #configLeadingTo(file: string): string | undefined {
    const directory = resolve(dirname(file));
    if (this.#oldDirectory !== null && directory === resolve(this.#oldDirectory)) return undefined;
    return directory === this.#dataDir ? configOf(this.#given.get('data-dir')) : this.#config;
  }

  /**
   * Finds the secret file to copy into the new data directory. A file that the configuration names outside a data
   * directory is not copied, because the member can keep using it there.
   */
  #fileToCopy(option: string, name: string, directories: readonly string[]): string | undefined {
    const given = this.#given.get(option);
    if (given?.form === 'flag') return given.text;
    if (given && existsSync(given.text) && !existsSync(optionsFileIn(dirname(given.text)))) return undefined;
    if (!given && (name === 'auth-token' || this.#given.has(name))) return undefined;
    const candidates = directories.map((directory) => join(directory, given ? basename(given.text) : name));
    return [given?.text ?? '', ...candidates].find(existsSync);
  }

  /**
   * Writes the options and secrets into the data directory, and returns a text with the next steps for the operator.
   */
  async store(backup: Backup): Promise<string> {
    const choice = await this.choose(backup);
    return this.#nextSteps(choice.options, await this.write(backup, choice));
  }

  /** Chooses the options of the member, and writes nothing. */
  async choose(backup: Backup): Promise<Choice> {
    const { origin } = backup;
    const given = [...this.#given].filter(([name]) => !ofOldCluster.includes(name));
    const common = Object.entries(origin?.options ?? {}).filter(
      ([name]) => isInherited(name) && !ofOldCluster.includes(name),
    );
    const stored: Stored = {
      ...(origin && { 'cluster-id': origin.clusterId }),
      // With a configuration file, no options come from the backup: an option that the file omits keeps its default.
      ...(this.#config ? this.#ownPeers() : { ...Object.fromEntries(common), ...(await this.#placeIn(backup)) }),
      ...Object.fromEntries(given.map(([name, { text }]) => [name, text])),
      'data-dir': this.#dataDir,
    };
    // Clients may know any old member by its DNS name, which can now lead to any new one. New members inherit the list.
    const names = (origin?.members ?? [])
      .flatMap(({ rest }) => hostOf(rest) ?? [])
      .filter((name) => !isIP(name) && !isLoopback(name));
    if (this.#file && names.length > 0 && this.#given.get('allowed-hosts')?.form !== 'flag')
      stored['allowed-hosts'] = [...new Set([...String(stored['allowed-hosts'] ?? '').split(','), ...names])]
        .filter(Boolean)
        .join(',');
    const tokenFile = tokenFileIn(this.#dataDir);
    // A copied secret needs no option, because a member looks for the secret in its data directory.
    if (this.#secrets.has('cluster-secret'))
      for (const name of ['cluster-secret', 'cluster-secret-file']) delete stored[name];
    // If the old cluster had a token and none was given, the options still name a token file. The member then refuses
    // to start until the file exists, instead of letting anybody write.
    const lacksToken = origin?.hasToken && !stored['auth-token'] && !stored['auth-token-file'];
    if (this.#secrets.has('auth-token') || lacksToken) stored['auth-token-file'] = tokenFile;
    if (stored['auth-token-file']) delete stored['auth-token'];
    // A later restore from the real cluster's folder must not take a trial's backup for the newest one.
    if (!this.#given.has('backup-dir') && this.#isTrial(backup, stored)) delete stored['backup-dir'];
    // Paths are stored as absolute paths, because later starts can have another working directory.
    for (const name of ['backup-dir', 'auth-token-file', 'cluster-secret-file', 'tls-cert', 'tls-key'])
      if (stored[name]) stored[name] = resolve(String(stored[name]));
    return { options: stored, warnings: await this.#moveDnsPort(stored, backup) };
  }

  /** A member with neither the name nor the secret of an old member runs beside the old cluster, and does not replace it. */
  #isTrial({ origin, meta }: Backup, stored: Stored): boolean {
    const oldIds = origin?.members?.map(({ id }) => id) ?? meta.membership.voters;
    if (this.#file || oldIds.includes(String(stored['node-id']))) return false;
    const given = fingerprintsOf(this.#secretsOf(secretFiles[0], stored), []).clusterSecrets;
    return given.length === 0 || areDifferent(origin?.fingerprints?.clusterSecrets ?? [], given);
  }

  /** Writes the options and secrets, and returns the warnings for the operator. */
  async write({ origin }: Backup, { options: stored, warnings: dnsWarnings }: Choice): Promise<readonly string[]> {
    // The member may be started with other options than the stored ones, and must then know that its data was secured.
    const recorded = { options: origin?.options, hasToken: origin?.hasToken };
    await writingAsOwner(this.#dataDir, (directory) => {
      for (const [name, lines] of this.#secrets) writeSecretFile(join(directory, name), lines);
      if (!this.#file) storeOptions(directory, stored);
      writeSecretFile(restoreFileIn(directory), [JSON.stringify(recorded)]);
    });
    this.#file?.write(stored);
    const warnings = restoreWarningsOf({
      origin,
      fingerprints: origin?.fingerprints ?? this.#fingerprintsInOldDirectory(),
      stored,
      file: this.#optionsFile,
      hasConfig: this.#config !== undefined,
      clusterSecrets: this.#secretsOf(secretFiles[0], stored),
      authTokens: this.#secretsOf(secretFiles[1], stored),
    });
    const notes = clientTokenVariables(process.env).map((variable) => `note: ${ignoredTokenText(variable)}.`);
    return [...dnsWarnings, ...warnings, ...notes];
  }

  get #optionsFile(): string {
    return this.#file?.config ?? optionsFileIn(this.#dataDir);
  }

  /**
   * Returns the secrets with which the member will start, from an option, a copied file or a file that an option names.
   */
  #secretsOf({ option, name, read }: (typeof secretFiles)[number], stored: Stored): readonly string[] {
    if (stored[name]) return [String(stored[name])];
    return this.#secrets.get(name) ?? readIfPossible(String(stored[option] ?? ''), read);
  }

  /** Computes fingerprints from the secret files in the old data directory, because earlier releases recorded none. */
  #fingerprintsInOldDirectory(): Fingerprints | undefined {
    if (this.#oldDirectory === null) return undefined;
    const secrets = readIfPossible(secretFileIn(this.#oldDirectory), readClusterSecretFile);
    if (secrets.length === 0) return undefined;
    return fingerprintsOf(secrets, readIfPossible(tokenFileIn(this.#oldDirectory), readTokenFile));
  }

  /** Changes `stored` if the DNS port from the backup is not available on this machine. @returns the warning about the change */
  async #moveDnsPort(stored: Stored, { origin }: Backup): Promise<readonly string[]> {
    if (!stored['dns-port'] || this.#given.has('dns-port')) return [];
    const host = String(stored.host ?? '127.0.0.1');
    const restPort = Number(stored['rest-port'] ?? 8_500);
    // If the REST port is taken, the old member probably still runs. It must stop before the new member starts, which
    // also frees the DNS port.
    if ((await tryToListen(restPort, host)) === 'EADDRINUSE') return [];
    const oldRestPort = portOf(origin?.members?.find(({ id }) => id === origin.savedBy)?.rest) ?? restPort;
    const ownPorts = [restPort, Number(stored['grpc-port']), Number(stored['peer-port'])];
    const place = { inherited: Number(stored['dns-port']), host, ownPorts, offset: restPort - oldRestPort };
    const { port, warning } = await chooseDnsPort(place, this.#optionsFile);
    stored['dns-port'] = port;
    return warning === null ? [] : [warning];
  }

  /** Keeps this member's own entry in `peers`, because that address can be a host name or belong to a NAT. */
  #ownPeers(): Stored {
    const peers = this.#given.get('peers')?.text ?? '';
    // If the operator has put a list of all new members into the data directory's options file, the whole list is kept.
    const isPrepared = this.#config === optionsFileIn(this.#dataDir) && !this.#given.has('join');
    if (isPrepared && peers.includes(',')) return { peers };
    const id = this.#given.get('node-id')?.text ?? 'node-1';
    const address = peerList.safeParse(peers).data?.get(id);
    const hasMoved = ['host', 'peer-port'].some((name) => this.#given.get(name)?.form === 'flag');
    return address && !hasMoved ? { peers: `${id}=${address}` } : {};
  }

  /** Chooses the name and the ports of the old member that ran on this machine, or else of the member that saved the backup. */
  async #placeIn({ origin, meta }: Backup): Promise<Stored> {
    const all: readonly MemberPlace[] =
      origin?.members ??
      meta.membership.voters.map((id) => ({
        id,
        peer: meta.membership.joined.find((each) => each.id === id)?.address,
      }));
    const chosen = this.#given.get('node-id')?.text;
    const isOldName = all.some(({ id }) => id === chosen);
    const candidates = all
      .filter(({ id }) => !isOldName || id === chosen)
      .sort((one, other) => Number(other.id === origin?.savedBy) - Number(one.id === origin?.savedBy));
    const isHere = await Promise.all(candidates.map((each) => isOwnAddress(hostOf(each.peer ?? each.rest))));
    const named = candidates.find((each) => hostOf(each.peer ?? each.rest) === this.#given.get('host')?.text);
    const place = (this.#given.has('host') && named) || (candidates[isHere.indexOf(true)] ?? candidates[0]);
    if (!place) return {};
    const id = chosen ?? place.id;
    const oldHost = hostOf(place.peer ?? place.rest) ?? 'localhost';
    const host = isHere.includes(true) || isLoopback(oldHost) ? oldHost : (publicAddress() ?? 'localhost');
    const portFor = (name: string, old: number | undefined, fallback: number) =>
      Number(this.#given.get(name)?.text ?? old ?? fallback);
    const restPort = portFor('rest-port', portOf(place.rest), (portOf(place.peer) ?? 8_503) - 3);
    const grpcPort = portFor('grpc-port', portOf(place.grpc), restPort + 2);
    const peerPort = portFor('peer-port', portOf(place.peer), restPort + 3);
    const stored = { 'node-id': id, 'rest-port': restPort, 'grpc-port': grpcPort, 'peer-port': peerPort };
    if (this.#given.has('host') || this.#given.has('peer-host') || ['127.0.0.1', 'localhost'].includes(host))
      return stored;
    const clientHost = origin?.host ?? hostOf(place.rest) ?? host;
    // If the old cluster served clients only on loopback, the restored member does so, too: only its peer port uses
    // `host`.
    if (isLoopback(clientHost) && !isLoopback(host)) {
      return { ...stored, 'peer-host': host, peers: `${id}=${endpointText({ host, port: peerPort })}` };
    }
    if (!isEveryInterface(clientHost)) return { ...stored, host };
    return {
      ...stored,
      host: clientHost,
      'rest-address': `http://${endpointText({ host, port: restPort })}`,
      'grpc-address': endpointText({ host, port: grpcPort }),
      peers: `${id}=${endpointText({ host, port: peerPort })}`,
    };
  }

  #nextSteps(stored: Stored, warnings: readonly string[]): string {
    const config = shellWord(optionsFileIn(this.#dataDir));
    const place = this.#oldDirectory === null ? 'The backup is in' : 'The recovered data is in the new data directory';
    return [
      `${place} ${this.#dataDir}. Now start the member ${stored['node-id'] ?? 'node-1'}, which begins the new cluster and serves clients on port ${stored['rest-port'] ?? 8_500}:\n`,
      `  chora-manifest serve --config ${config}\n`,
      'Then run this once for each further member, and run the command that it prints on the machine of that member:\n',
      `  chora-manifest member invite --config ${config}\n`,
      'If all members have the same --peers in their own configuration, they need no invitation: start this member as usual, and the other members with empty data directories. The cluster then serves nothing until all of them run.',
      'Do not start members with the data of the old cluster: if a majority of them runs, the old cluster continues. See docs/recovery.md.',
      ...warnings,
      '',
    ].join('\n');
  }
}

function readIfPossible(file: string, read: (file: string) => readonly string[]): readonly string[] {
  try {
    return read(file);
  } catch {
    return [];
  }
}

/** @param address a URL, or HOST:PORT */
function hostOf(address: string | undefined): string | undefined {
  return /^(?:\w+:\/\/)?(?:\[(.+)\]|([^:/]+))/
    .exec(address ?? '')
    ?.slice(1)
    .find(Boolean);
}

function portOf(address: string | undefined): number | undefined {
  return Number(/:(\d+)\/?$/.exec(address ?? '')?.[1]) || undefined;
}

async function isOwnAddress(host: string | undefined): Promise<boolean> {
  return host !== undefined && (await tryToListen(0, host)) === null;
}
