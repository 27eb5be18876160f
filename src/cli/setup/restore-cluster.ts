import { existsSync, readFileSync, rmSync, statSync } from 'node:fs';
import { dirname, join, relative, resolve, sep } from 'node:path';
import { freeBytesIn } from '../../consensus/storage/free-space.ts';
import { memberPath } from '../../consensus/storage/member-file.ts';
import { type Backup, readBackupFile } from '../../member/backup/backup-files.ts';
import { areDifferent, fingerprintsOf } from '../../member/backup/fingerprints.ts';
import { unfinishedMarkIn } from '../../member/backup/restore-file.ts';
import { isDataDirectory, isDirectory, type RestoreSource, readDirectory } from '../../member/backup/restore-source.ts';
import { existingPartOf, ownerGuard } from '../../server/config/owner-rights.ts';
import { readClusterSecretFile, secretFileIn } from '../../server/config/secret-files.ts';
import { createSecretFile, writeSecretFile } from '../../server/config/secret-writing.ts';
import { tokenFileIn } from '../../server/member-files.ts';
import { refuseOtherAccess } from '../../server/security/open-access.ts';
import { errorText } from '../../shared/base/text/error-text.ts';
import type { ClusterStatus } from '../../shared/model/service.ts';
import { memberOptionsFrom, type ServeFlags } from '../options/member-flags.ts';
import { planFileIn } from '../serve/lost-data.ts';
import { checkPorts, portsOf } from '../serve/ports.ts';
import { differencesOf, readSource, writeRestore } from '../serve/restore.ts';
import { RestoredMember } from '../serve/restored-member.ts';
import type { CommandIo } from '../terminal/command-io.ts';
import { CommandError, exitCodes, orUsageError } from '../terminal/exit-codes.ts';
import { foundCluster } from './found-cluster.ts';
import { InstalledMember } from './installed-member.ts';
import { copyAside, emptyDirectory } from './moved-data.ts';
import { refuseLivingCluster, type Sighting, stillServes } from './old-members.ts';
import { entriesOf, makePublicDirectory } from './service.ts';

/** What a repetition needs to know. The file is written when the earlier data is safe, and belongs to root. */
interface Progress {
  readonly movedTo?: string | undefined;
  /** Identifies the argument of the command, once its data has been restored. */
  readonly restored?: string;
  readonly summary?: string;
}

/** The restored member needs this much for the first files of its log and its history. */
const startBytes = 64 * 1024 ** 2;

/**
 * Makes this machine the first member of a restored cluster, and prints a command for each missing member.
 * @param given a backup, a folder of backups, or a data directory
 * @throws CommandError
 */
export async function restoreCluster(given: string, flags: ServeFlags, members: number | undefined, io: CommandIo) {
  const restore = new Restore(resolve(given), flags);
  const summary = await restore.run(io).catch((error: unknown) => {
    throw error instanceof CommandError ? error : new CommandError(`nothing was restored: ${errorText(error)}`);
  });
  // A repetition can correct the other options, as that of a first `setup` can.
  const { clusterSecretFile: _secret, authTokenFile: _token, ...others } = flags;
  await foundCluster(others, members, io);
  io.writeError(`\n${summary}`);
}

class Restore {
  readonly #member = new InstalledMember();
  readonly #progressFile = join(dirname(this.#member.config), 'restore-progress');
  readonly #path: string;
  readonly #flags: ServeFlags;
  readonly #isUnfinished = existsSync(unfinishedMarkIn(this.#member.dataDir));
  readonly #progress: Progress | undefined;
  /** This field says whether an interrupted run has made the earlier data safe, so that the data directory holds nothing of value. */
  readonly #isCleared: boolean;

  constructor(path: string, flags: ServeFlags) {
    this.#path = path;
    this.#flags = flags;
    if (existsSync(this.#progressFile)) this.#progress = JSON.parse(readFileSync(this.#progressFile, 'utf8'));
    const hasData = (directory?: string) => directory !== undefined && existsSync(join(directory, memberPath));
    const isSafe = this.#progress && (!hasData(this.#member.dataDir) || hasData(this.#progress.movedTo));
    this.#isCleared = this.#isUnfinished && Boolean(isSafe);
  }

  /** Returns the text with which the command ends. */
  async run(io: CommandIo): Promise<string> {
    const member = this.#member;
    const own = await member.look();
    if (await this.#isDone(own)) {
      io.writeError(`${this.#path} has been restored here already, so the data stays as it is.\n`);
      return this.#progress?.summary ?? '';
    }
    if (own?.isReady) throw stillServes([own.node]);
    // The data of a running member cannot be read. So it is checked after the stop, or adds its removals then.
    const checked = own && this.#path === member.dataDir ? undefined : await this.#check(own);
    await member.stop();
    try {
      return await this.#write(own || !checked ? await this.#check(own) : checked);
    } catch (error) {
      const isUntouched = !existsSync(unfinishedMarkIn(member.dataDir));
      if (own && isUntouched && member.service.isManaged) member.service.systemctl('start');
      throw error;
    }
  }

  /** A file that has changed since is another backup. */
  get #identity(): string {
    const found = statSync(this.#path, { throwIfNoEntry: false });
    return found?.isFile() ? `${this.#path} ${found.size} ${found.mtimeMs}` : this.#path;
  }

  /** The same command also repairs the next loss, so it counts as done only while the restored cluster can work. */
  async #isDone(own: Sighting | null): Promise<boolean> {
    const { dataDir } = this.#member;
    if (this.#isUnfinished || this.#progress?.restored !== this.#identity || !existsSync(planFileIn(dataDir)))
      return false;
    if (own?.isReady || !existsSync(join(dataDir, memberPath))) return isDataDirectory(dataDir);
    const countVoters = async () => {
      if (!own) return (await readBackupFile(await readDirectory(dataDir, ownerGuard))).meta.membership.voters.length;
      const status = await this.#member.call<ClusterStatus>({ method: 'GET', path: '/v1/cluster' });
      return status.members.filter(({ voter }) => voter).length;
    };
    return (await countVoters().catch(() => 0)) === 1;
  }

  /** Returns where a file of the data directory is now, which an interrupted run may have moved. */
  #located(path: string): string {
    const inside = relative(this.#member.dataDir, resolve(path));
    const movedTo = this.#isCleared ? this.#progress?.movedTo : undefined;
    return movedTo && inside.split(sep)[0] !== '..' ? join(movedTo, inside) : path;
  }

  /** Checks everything that can be known in advance, and changes nothing. */
  async #check(own: Sighting | null): Promise<{ readonly source: RestoreSource; readonly restored: RestoredMember }> {
    const member = this.#member;
    const { dataDir, config, stored } = member;
    const source = await readSource(
      this.#located(this.#path),
      dataDir,
      String(stored['backup-dir'] ?? member.backupDir),
    );
    const { host } = this.#flags;
    // The configuration for another address has other values that repeat this address.
    const keepsConfig = existsSync(config) && (host === undefined || host === stored.host);
    const inherited = String(source.backup.origin?.options?.['backup-dir'] ?? '');
    const flags = {
      ...(keepsConfig ? { config } : { backupDir: isDirectory(inherited) ? inherited : member.backupDir }),
      ...this.#flags,
      clusterSecretFile: this.#findSecret(source),
      authTokenFile: this.#findToken(source),
    };
    const restored = new RestoredMember(dataDir, flags, isDataDirectory(source.path) ? source.path : null, member);
    await refuseLivingCluster(source.backup, own);
    await requireRoom(dataDir, source.backup);
    return { source, restored };
  }

  /** Returns `undefined` if the old cluster had no secret. @throws CommandError unless a file has the old secret */
  #findSecret({ path, backup }: RestoreSource): string | undefined {
    const { dataDir, stored } = this.#member;
    const given = this.#flags.clusterSecretFile;
    const usual = [isDirectory(path) ? path : dirname(path), dataDir].map(secretFileIn);
    const files = (given ? [given] : [stored['cluster-secret-file'] ?? [], usual].flat()).map((each) =>
      this.#located(String(each)),
    );
    const old = backup.origin?.fingerprints?.clusterSecrets;
    const found = files.filter((file) => given || existsSync(file));
    const isOld = (file: string) => {
      const secrets = orUsageError(`${file}: `, () => readClusterSecretFile(file));
      return !areDifferent(old ?? [], fingerprintsOf(secrets, []).clusterSecrets);
    };
    const secret = found.find(isOld);
    if (secret || old?.length === 0) return secret;
    throw new CommandError(
      `nothing was restored, because ${found[0] ? `${found[0]} is not` : 'this machine lacks'} the cluster secret of the backup`,
      exitCodes.failure,
      'add --cluster-secret-file with your copy, so that hosts and clients trust the restored cluster. If that secret is lost, see "Without setup" in docs/recovery-reference.md',
    );
  }

  /** Returns `undefined` if no file with a shared token is needed. @throws CommandError if the member would lack it */
  #findToken({ path, backup }: RestoreSource): string | undefined {
    const { stored } = this.#member;
    if (this.#flags.authTokenFile) return this.#located(String(this.#flags.authTokenFile));
    const hadToken = backup.origin?.hasToken && !stored['auth-token'];
    const files = [stored['auth-token-file'] ?? [], hadToken ? tokenFileIn(path) : []].flat();
    const found = files.map((each) => this.#located(String(each))).find((file) => existsSync(file));
    if (found || files.length === 0) return found;
    throw new CommandError(
      'nothing was restored, because this machine lacks the shared token of the old cluster',
      exitCodes.failure,
      'add --auth-token-file with your copy, or with a new token for your clients',
    );
  }

  async #write({ source, restored }: { source: RestoreSource; restored: RestoredMember }): Promise<string> {
    const member = this.#member;
    const { dataDir, backupDir, service } = member;
    const identity = this.#identity;
    const choice = await restored.choose(source.backup);
    // The token is not in its place yet.
    const options = memberOptionsFrom({ ...flagsOf(choice.options), authTokenFile: this.#findToken(source) });
    refuseOtherAccess(options, source.backup.origin, 'so far, the cluster of the backup');
    await checkPorts(portsOf(options), options.host);
    if (!this.#isUnfinished) {
      member.keepEarlierConfig();
      rmSync(this.#progressFile, { force: true });
    }
    service.makePrivateDirectory(dataDir);
    service.own(dataDir);
    let movedTo = this.#progress?.movedTo;
    const clear = async () => {
      if (!this.#isCleared) {
        movedTo = copyAside(dataDir);
        this.#save({ movedTo });
      }
      emptyDirectory(dataDir);
    };
    const store = async () => {
      const warnings = await restored.write(source.backup, choice);
      // A cluster that had no secret needs one for its invitations.
      createSecretFile(secretFileIn(dataDir));
      // An operator who has copied the backups to their usual place has done so as root.
      for (const name of ['.', ...entriesOf(backupDir)]) service.own(`${backupDir}/${name}`);
      const members = source.backup.meta.membership.voters.length;
      writeSecretFile(planFileIn(dataDir), [JSON.stringify({ members, invitations: [] })]);
      const moved = movedTo ? `- The earlier data of this machine is now in ${movedTo}.\n` : '';
      const summary = [differencesOf(source), moved, ...warnings.map((line) => `${line}\n`)].join('');
      this.#save({ movedTo, restored: identity, summary });
      return summary;
    };
    return writeRestore(source, dataDir, { clear, store });
  }

  #save(progress: Progress): void {
    makePublicDirectory(dirname(this.#progressFile));
    writeSecretFile(this.#progressFile, [JSON.stringify(progress)]);
  }
}

/** Returns the flags that stand for stored options. */
function flagsOf(options: Readonly<Record<string, unknown>>): ServeFlags {
  const keyOf = (name: string) => name.replace(/-([a-z])/g, (_, letter: string) => letter.toUpperCase());
  return Object.fromEntries(Object.entries(options).map(([name, value]) => [keyOf(name), String(value)]));
}

/** The member writes its own snapshot while the restored one still exists. @throws CommandError */
async function requireRoom(dataDir: string, { sizeBytes }: Backup): Promise<void> {
  const [needed, free] = [2 * sizeBytes + startBytes, await freeBytesIn(existingPartOf(dataDir))];
  if (free >= needed) return;
  const inMiB = (bytes: number) => `${Math.ceil(bytes / 1024 ** 2)} MiB`;
  throw new CommandError(
    `nothing was restored, because ${dataDir} needs ${inMiB(needed)} of free space, and has ${inMiB(free)}`,
    exitCodes.failure,
    'free some space, and repeat this command',
  );
}
