import { existsSync, lstatSync, readlinkSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { json } from 'node:stream/consumers';
import type { OutgoingRequest } from '../../client/rest/requests.ts';
import { memberPath } from '../../consensus/storage/member-file.ts';
import { ReadOnlyFiles } from '../../consensus/storage/read-only-files.ts';
import { StorageLockedError } from '../../consensus/storage/storage.ts';
import { parseConfig } from '../../server/config/config-file.ts';
import type { MemberOptions } from '../../server/config/options.ts';
import { ownerGuard } from '../../server/config/owner-rights.ts';
import { readGuardedFile } from '../../server/config/saved-file.ts';
import { writeSecretFile } from '../../server/config/secret-writing.ts';
import { anonymousOf, ownUrlOf, schemeOf } from '../../server/config/security.ts';
import { movingAway, optionsFileIn } from '../../server/member-files.ts';
import { memberVariables } from '../../shared/base/runtime/member-variables.ts';
import { shellWord } from '../../shared/base/text/shell-word.ts';
import { has } from '../../shared/model/advice/findings.ts';
import type { ClusterStatus } from '../../shared/model/service.ts';
import { callAsOperator } from '../cluster/operator-call.ts';
import { authoritiesWith } from '../options/authorities.ts';
import { givenFlags, memberOptionsFrom, type ServeFlags } from '../options/member-flags.ts';
import { needsToken } from '../options/member-token.ts';
import { type OptionsFile, pathFlags } from '../serve/invited-member.ts';
import { setupMarkBeside } from '../serve/lost-data.ts';
import type { CommandIo } from '../terminal/command-io.ts';
import { CommandError, exitCodes, usageError } from '../terminal/exit-codes.ts';
import { lookAt, type Sighting } from './old-members.ts';
import { commandLine, entriesOf, makePublicDirectory, SystemService } from './service.ts';

/** The member of this machine. Its configuration belongs to root, because root's commands act on what it says. */
export class InstalledMember implements OptionsFile {
  readonly service = new SystemService('manifest', 'manifest');
  readonly config = this.service.path('/etc/manifest/manifest.json');
  readonly dataDir = this.service.path('/var/lib/manifest');
  readonly backupDir = this.service.path('/var/backups/manifest');
  /** Whether a member has been set up here before, even if its data is gone. */
  readonly wasSetUp: boolean;

  /** @throws CommandError if the machine has another configuration */
  constructor() {
    const { config } = this;
    const found = lstatSync(config, { throwIfNoEntry: false });
    this.wasSetUp = found !== undefined;
    if (!found || existsSync(setupMarkBeside(config))) return;
    // A recovery leaves such a link, which holds no options itself.
    if (found.isSymbolicLink() && resolve(dirname(config), readlinkSync(config)) === optionsFileIn(this.dataDir))
      return;
    throw new CommandError(
      `${config} exists, and "setup" did not write it`,
      exitCodes.failure,
      'if its member has left the cluster or is being replaced, stop that member, move the file away, and repeat this command',
    );
  }

  get options(): MemberOptions {
    return memberOptionsFrom({ config: this.config });
  }

  get stored(): Record<string, unknown> {
    const file = this.config;
    return (existsSync(file) ? parseConfig(readGuardedFile(file), file, () => {}) : {}) as Record<string, unknown>;
  }

  /** Whether the member has run, with a configuration from `setup`. The link of a recovery leads to no file of root. */
  get canMove(): boolean {
    return this.wasSetUp && lstatSync(this.config).isFile() && existsSync(join(this.dataDir, memberPath));
  }

  write(options: Readonly<Record<string, unknown>>): void {
    const { config, service } = this;
    makePublicDirectory(dirname(config));
    writeSecretFile(setupMarkBeside(config), [
      'While this file exists, a member that has lost its data founds no new cluster.',
    ]);
    writeSecretFile(config, [JSON.stringify(options, null, 2)]);
    service.letRead(config);
  }

  /** Copies the configuration of a member that is being replaced, because an operator may have edited it. */
  keepEarlierConfig(): void {
    if (existsSync(this.config)) writeSecretFile(`${this.config}~`, [readGuardedFile(this.config).trimEnd()]);
  }

  /** @throws CommandError unless the data directory is empty */
  refuseData(): void {
    if (entriesOf(this.dataDir).length === 0) return;
    throw new CommandError(
      `${this.dataDir} has data that is not from this command`,
      exitCodes.failure,
      'to complete an earlier "setup", repeat it with its original arguments. If the member of this data has left the cluster ' +
        `or is being replaced, stop it, run this, and repeat the command:\n  ${movingAway(this.dataDir).command}`,
    );
  }

  /**
   * Adds `flags` to the stored options, so that a repetition can correct the cause of a failure.
   * @param isFinal whether the member is in use, and only its operator may change its options
   * @throws CommandError
   */
  store(flags: ServeFlags, isFinal: boolean): void {
    const file = this.config;
    const exists = existsSync(file);
    const { stored } = this;
    const changes = Object.entries(givenFlags(flags))
      .map(([name, value]) => [name, value && pathFlags.includes(name) ? resolve(value) : value] as const)
      .filter(([name, value]) => String(stored[name]) !== value);
    if (changes.length === 0) return;
    if (isFinal) {
      throw usageError(
        `this member is already set up, with another value of ${changes.map(([name]) => `--${name}`).join(', ')}`,
        `to change an option, edit ${file}, and restart the member. For its address, see "Move a member" in docs/members.md`,
      );
    }
    memberOptionsFrom({ ...flags, ...(exists && { config: file }) });
    this.write({ ...stored, ...Object.fromEntries(changes) });
  }

  /**
   * Gives the files to the member's user, starts the member, and waits until it has its place in the cluster.
   * @returns `null` if the operator has to start the member
   * @throws CommandError
   */
  async start(verb: 'start' | 'restart', flags: ServeFlags, io: CommandIo): Promise<ClusterStatus | null> {
    const { service, config, dataDir, options } = this;
    for (const name of ['.', ...entriesOf(dataDir)]) service.own(`${dataDir}/${name}`);
    service.letRead(config);
    if (options.backupDir) this.#prepareBackups(options.backupDir, flags);
    const status = () => this.call<ClusterStatus>({ method: 'GET', path: '/v1/cluster' });
    if (service.isManaged) {
      io.writeError(`Starting ${options.nodeId} as ${service.unit}.service.\n`);
      service.systemctl('enable');
      service.systemctl(verb);
    } else if (!(await status().catch(() => null))) {
      io.writeError(`The files are ready, but no systemd unit can run ${options.nodeId} here. Start it with:\n\n`);
      const assignments = Object.entries(memberVariables).map(([name, value]) => `${name}=${value}`);
      io.write(commandLine(service.command(['serve', '--config', config], assignments)));
      return null;
    }
    const joined = await service.waitFor(
      async () => checkJoined(await status(), options),
      (line) => io.writeError(`${line}\n`),
    );
    await this.#warnIfOpen(joined, io);
    return joined;
  }

  /** Asks the members themselves, because each has its own options, and a unit's variables override its configuration. */
  async #warnIfOpen({ members }: ClusterStatus, io: CommandIo): Promise<void> {
    const asking = { ca: authoritiesWith(this.options.clusterSecrets ?? []), timeoutMs: 5_000 };
    const needs = await Promise.all(members.map(({ rest_address }) => needsToken([rest_address], true, asking)));
    const open = members.filter((_, position) => needs[position] === false).map(({ id }) => id);
    if (open.length === 0) return;
    io.writeError(
      `warning: anybody can change the registry without a token through ${open.join(', ')}. ` +
        'Unless you intend this, follow "Secure a running cluster" in docs/access.md.\n',
    );
  }

  /** Root gives away only a directory that root has chosen. A stored path can come from another member. @throws CommandError */
  #prepareBackups(path: string, { backupDir: given }: ServeFlags): void {
    const { service } = this;
    if (path === this.backupDir || (given && path === resolve(String(given)))) service.makePrivateDirectory(path);
    else
      service.makeOwnDirectory(
        path,
        `if backups belong there, repeat this command with --backup-dir ${shellWord(path)}`,
      );
  }

  /** Returns `null` if the member does not respond, or if its options cannot be read without its data. */
  async look(): Promise<Sighting | null> {
    try {
      return this.wasSetUp ? await lookAt(ownUrlOf(this.options)) : null;
    } catch {
      return null;
    }
  }

  /** @throws CommandError if a member still has the data directory afterwards */
  async stop(): Promise<void> {
    if (this.service.isManaged) this.service.systemctl('stop');
    await new ReadOnlyFiles(this.dataDir, ownerGuard).lock().catch((error: unknown) => {
      if (!(error instanceof StorageLockedError)) throw error;
      throw new CommandError(
        `a member runs with ${this.dataDir}`,
        exitCodes.failure,
        'stop it, and repeat this command',
      );
    });
  }

  /** Sends a request to this member as its admin. */
  async call<T>(request: OutgoingRequest): Promise<T> {
    const { options, config } = this;
    // An operator's own certificate usually has only the name that the member advertises.
    const url = options.tlsCert ? options.restAddress : ownUrlOf(options);
    const ofMember = { ca: authoritiesWith(options.clusterSecrets ?? []), token: undefined, isForWrites: false };
    const response = await callAsOperator({ url, config, ofMember }, request);
    return (request.method === 'DELETE' ? undefined : await json(response)) as T;
  }

  /** Root's commands find the configuration by themselves. */
  get #configFlag(): string {
    return this.service.isPersonal ? ` --config ${shellWord(this.config)}` : '';
  }

  get webUiSteps(): string {
    const [options, config] = [this.options, this.#configFlag];
    const hasTls = schemeOf(options) === 'https';
    const needsSignIn = anonymousOf(options) === 'none';
    if (needsSignIn && !hasTls) return '';
    const steps = [`The web UI is at ${options.restAddress}/ui/`];
    if (hasTls && !options.tlsCert)
      steps.push(
        '  For browsers, run "chora-manifest gateway" with a certificate that they trust, in --tls-cert and --tls-key.',
        `  Or import the cluster's CA, but only into a separate browser profile: chora-manifest ca${config} > manifest-ca.pem`,
        '  Anybody who has the cluster secret can pose as any website to a browser that trusts this CA.',
      );
    if (needsSignIn) steps.push(`  Sign in with a token from: chora-manifest token create web-ui --read${config}`);
    return `${steps.join('\n')}\n`;
  }

  get nextStep(): string {
    const config = this.#configFlag;
    return `To add a host with an agent, run this here: chora-manifest nodes invite NAME --write SERVICE,…${config}\n`;
  }
}

/** @throws Error that says what the member still waits for */
function checkJoined(status: ClusterStatus, { nodeId, replaces, peers }: MemberOptions): ClusterStatus {
  const own = status.members.find(({ id }) => id === nodeId);
  const hasRole = own?.member_role === 'voter' ? own.voter : own?.lag === 0;
  const isMoving = has(status.findings ?? [], 'moving', nodeId);
  if (status.leader && hasRole && !isMoving && !status.members.some(({ id }) => id === replaces)) return status;
  const unreached = `Check that the members can connect to ${peers.get(nodeId)}, or correct that address with --peer-address.`;
  const advice = status.cluster_identity === null ? unreached : (status.advice ?? '');
  throw new Error(`${nodeId} does not serve yet. ${advice}`.trim());
}
