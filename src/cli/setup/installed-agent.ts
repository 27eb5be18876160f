import { chmodSync, existsSync, readFileSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { parseEnv } from 'node:util';
import { startsAnywayLine } from '../../agent/config/dry-run.ts';
import { machineFileIn, machineOf, setupHeading } from '../../agent/enrolled-machine.ts';
import { environmentVariables } from '../../agent/host-environment.ts';
import type { ManifestClient } from '../../client/manifest-client.ts';
import { writeSecretFile } from '../../server/config/secret-writing.ts';
import { formatList } from '../../shared/base/text/formats.ts';
import type { IdentityRecord } from '../../shared/model/access/token-service.ts';
import { parseEnvironment } from '../../shared/replicated/environment-names.ts';
import { askAsOperator } from '../cluster/operator-call.ts';
import type { OperatorFlags } from '../cluster/operator-options.ts';
import { clientFor } from '../options/connection-options.ts';
import { CommandError, exitCodes } from '../terminal/exit-codes.ts';
import { enrol, newHostToken } from './enrolment.ts';
import type { GivenInvitation } from './given-invitation.ts';
import { entriesOf, makePublicDirectory, SystemService, thisProgram } from './service.ts';

const textOf = (file: string): string => (existsSync(file) ? readFileSync(file, 'utf8') : '');
const variablesIn = (file: string) => parseEnv(textOf(file)) as NodeJS.Dict<string>;

/** The files from which `chora-manifest-agent.service` starts the host agent of this machine. */
export class InstalledAgent {
  readonly service = new SystemService('chora-manifest-agent', 'consul');
  readonly directory = this.service.path('/etc/manifest-agent');
  readonly #configDir = this.service.path('/etc/consul.d');
  readonly dataDir = this.service.path('/var/lib/chora-manifest-agent');
  readonly #defaultsFile = this.service.path('/etc/default/chora-manifest-agent');
  readonly #envFile = join(this.directory, 'agent.env');
  readonly #tokenFile = join(this.directory, 'token');
  /** The token waits here until the enrolment is stored, so that a repetition presents the same token. */
  readonly #pendingFile = join(this.directory, 'token.pending');
  readonly #hadData = entriesOf(this.dataDir).length > 0;

  /** @throws CommandError if the agent was configured in another way */
  constructor() {
    if (entriesOf(this.directory).length > 0 && !textOf(this.#envFile).startsWith(setupHeading)) {
      const problem = `${this.directory} has files that "setup" did not write`;
      throw new CommandError(problem, exitCodes.failure, 'move them away, and repeat this command');
    }
    const own = variablesIn(this.#defaultsFile);
    const overriding = [
      ...['MANIFEST_URL', 'MANIFEST_CA_FILE'].filter((name) => name in own),
      ...(own.AGENT_OPTIONS?.match(/--(url|ca|token-file)\b/g) ?? []),
    ];
    if (overriding.length === 0) return;
    throw new CommandError(
      `${this.#defaultsFile} already connects the agent to a cluster`,
      exitCodes.failure,
      `to use the invitation instead, remove ${formatList(overriding)} from that file, and repeat this command`,
    );
  }

  get isEnrolled(): boolean {
    return existsSync(this.#tokenFile) && !existsSync(this.#pendingFile);
  }

  /** What the enrolment has stored. Root trusts only these variables, because the agent's user may own `consul.env`. */
  get #stored(): NodeJS.Dict<string> {
    return variablesIn(this.#envFile);
  }

  /** The variables that the unit would give to the agent if `agent.env` contained `stored`. */
  #variablesWith(stored: NodeJS.Dict<string>): NodeJS.Dict<string> {
    return { ...variablesIn(join(this.#configDir, 'consul.env')), ...stored, ...variablesIn(this.#defaultsFile) };
  }

  /** The command that starts the agent as its unit would. It has no variable that may hold a secret. */
  get command(): readonly string[] {
    const variables = this.#variablesWith(this.#stored);
    const shown = ['MANIFEST_URL', 'MANIFEST_CA_FILE', 'MANIFEST_AGENT_NODE', ...environmentVariables].filter(
      (name) => variables[name],
    );
    return this.service.command(
      this.#argumentsFor(variables),
      shown.map((name) => `${name}=${variables[name]}`),
    );
  }

  #argumentsFor(variables: NodeJS.Dict<string>): readonly string[] {
    const ownOptions = variables.AGENT_OPTIONS?.match(/(?:"[^"]*"|'[^']*'|\S)+/g) ?? [];
    return [
      ...['agent', '--config-dir', this.#configDir, '--data-dir', this.dataDir],
      ...(this.isEnrolled ? ['--token-file', this.#tokenFile] : []),
      ...ownOptions.map((word) => word.replace(/(["'])(.*?)\1/g, '$2')),
    ];
  }

  /**
   * The unit does not get the variables of the shell, so a host that was meant for staging would join production.
   * @throws CommandError if only the shell of a new host names an environment outside production
   */
  refuseEnvironmentOfShell(ofShell: string | undefined): void {
    if (!ofShell || parseEnvironment(ofShell) === 'production' || this.isEnrolled) return;
    if (this.#variablesWith(this.#stored).MANIFEST_ENVIRONMENT) return;
    throw new CommandError(
      'the agent will not get MANIFEST_ENVIRONMENT from this shell, so the host would be in production',
      exitCodes.failure,
      `set the variable in ${this.#defaultsFile}, or unset it for a host in production, and repeat this command`,
    );
  }

  prepare(): void {
    makePublicDirectory(this.#configDir);
    this.service.makePrivateDirectory(this.dataDir);
    if (this.isEnrolled) this.service.own(this.#tokenFile);
  }

  /**
   * Lets the agent read the host's files as its own user, who may be unable to read what root can.
   * The result has the name that the host has now, and not the name of an earlier enrolment.
   * @throws CommandError if the agent could not start, or would omit something from its files
   */
  dryRun(): { readonly node: string; readonly services: readonly string[]; readonly report: string } {
    const { MANIFEST_AGENT_NODE: _enrolledName, ...stored } = this.#stored;
    const variables = this.#variablesWith(stored);
    const { ok, output } = this.service.run([...thisProgram, ...this.#argumentsFor(variables), '--dry-run'], variables);
    const node = /^node (\S+) at /.exec(output)?.[1];
    const canStart = ok || output.split('\n').includes(startsAnywayLine);
    if (canStart && node) return { node, services: servicesIn(output), report: output };
    throw new CommandError(
      `the agent's dry run has failed, so nothing was started or stopped:\n${output.replace(/^/gm, '  ')}`,
      exitCodes.failure,
      'correct that, and repeat this command',
    );
  }

  async enrol(given: GivenInvitation, node: string): Promise<void> {
    makePublicDirectory(this.directory);
    if (!existsSync(this.#envFile)) writePublicFile(this.#envFile, [setupHeading]);
    if (!existsSync(this.#pendingFile)) writeSecretFile(this.#pendingFile, [newHostToken()]);
    const { ca, members } = await enrol({ ...given, node, token: textOf(this.#pendingFile).trim() });
    const caFile = join(this.directory, 'ca.pem');
    if (ca) writePublicFile(caFile, [ca.trim()]);
    writePublicFile(this.#envFile, [
      setupHeading,
      `MANIFEST_URL="${members.join(',')}"`,
      ...(ca ? [`MANIFEST_CA_FILE="${caFile}"`] : []),
      '# The token works only for this node, so the name must not follow a change of the host name.',
      `MANIFEST_AGENT_NODE=${node}`,
      `SETUP_OPTIONS="--token-file ${this.#tokenFile}"`,
    ]);
    const machine = machineOf(this.directory);
    writePublicFile(machineFileIn(this.directory), machine?.isLasting ? [machine.fingerprint] : []);
    this.service.own(this.#pendingFile);
    renameSync(this.#pendingFile, this.#tokenFile);
  }

  /** Stops the agent. The data of a first start is deleted, so that the next start takes over Consul's data again. */
  undoStart(): void {
    this.service.systemctl('stop');
    if (this.#hadData) return;
    this.service.run(['rm', '-rf', ...entriesOf(this.dataDir).map((name) => join(this.dataDir, name))]);
  }

  get url(): string {
    return this.#stored.MANIFEST_URL ?? '';
  }

  get hasCa(): boolean {
    return Boolean(this.#stored.MANIFEST_CA_FILE);
  }

  addUrl(url: string): void {
    const line = `MANIFEST_URL="${[...new Set([url, ...this.url.split(',')])].join()}"`;
    writePublicFile(this.#envFile, [
      textOf(this.#envFile)
        .trimEnd()
        .replace(/^MANIFEST_URL=.*/m, () => line),
    ]);
  }

  get #connection(): OperatorFlags {
    return { url: this.url, ca: this.#stored.MANIFEST_CA_FILE, tokenFile: this.#tokenFile, hasTokenFlag: true };
  }

  /** Asks the members for the rights of the agent's token. */
  async identity(url = this.url): Promise<IdentityRecord> {
    return askAsOperator<IdentityRecord>({ ...this.#connection, url }, { method: 'GET', path: '/v1/whoami' });
  }

  /** Returns a client that calls the members as the agent does. */
  client(): Promise<ManifestClient> {
    return clientFor({ ...this.#connection, timeout: '5s', output: 'json' });
  }
}

/** Returns the services that a dry run lists in its table, or as taken over from Consul. */
function servicesIn(report: string): readonly string[] {
  const rows = report.match(/^\S+(?= {2,}\S.* {2,}\S)/gm)?.slice(1) ?? [];
  return [...new Set([...rows, ...(report.match(/(?<=^From Consul's data: service )[^\s,]+/gm) ?? [])])];
}

function writePublicFile(file: string, lines: readonly string[]): void {
  writeSecretFile(file, lines);
  chmodSync(file, 0o644);
}
