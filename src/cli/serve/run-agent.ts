import { readFileSync } from 'node:fs';
import { isatty } from 'node:tty';
import { type AgentConfig, ConfigError } from '../../agent/config/agent-config.ts';
import { problemLines, startsAnywayLine, worksCompletely } from '../../agent/config/dry-run.ts';
import { readConfiguration } from '../../agent/config/read-configuration.ts';
import { checkContainerAddress } from '../../agent/container-listeners.ts';
import { containerReport } from '../../agent/containers/dry-run.ts';
import { systemPorts } from '../../agent/containers/listening-test.ts';
import { SocketEngine } from '../../agent/containers/socket-engine.ts';
import { EnrolledMachine } from '../../agent/enrolled-machine.ts';
import { HostAgent, type HostAgentOptions } from '../../agent/host-agent.ts';
import { environmentText, readHostEnvironment } from '../../agent/host-environment.ts';
import { isOwnUrl } from '../../agent/listening.ts';
import { addressAtStart } from '../../agent/own-address.ts';
import { Inventory } from '../../agent/services/inventory.ts';
import { checkStart } from '../../agent/start-check.ts';
import { StartError } from '../../agent/start-error.ts';
import { takeoverText } from '../../agent/takeover/takeover.ts';
import { followTokenFile } from '../../agent/token-file.ts';
import { watchExpiry } from '../../client/calls/expiry-warnings.ts';
import { systemFacilities } from '../../client/calls/facilities.ts';
import { checkedToken } from '../../client/calls/token-file.ts';
import { readCertificates } from '../../client/environment-settings.ts';
import { createLogger } from '../../server/config/logger.ts';
import { writeSecretFile } from '../../server/config/secret-writing.ts';
import { version } from '../../shared/base/runtime/version.ts';
import { adviseOnBrackets } from '../../shared/base/text/brackets.ts';
import { errorText } from '../../shared/base/text/error-text.ts';
import { literalProblem } from '../../shared/base/text/literal-text.ts';
import { nodeNames } from '../../shared/replicated/nodes/nodes.ts';
import type { CommandIo } from '../terminal/command-io.ts';
import { CommandEnded, CommandError, exitCodes, orUsageError, usageError } from '../terminal/exit-codes.ts';
import { watchStopSignals } from '../terminal/stop-signals.ts';
import { dryRunText } from './dry-run-text.ts';
import { isShuttingDown, takeStartNotifier } from './systemd.ts';

export interface AgentFlags {
  readonly url?: string;
  readonly ca?: string;
  readonly tokenFile?: string;
  readonly configDir?: readonly string[];
  readonly configFile?: readonly string[];
  readonly dataDir: string;
  readonly node?: string;
  readonly allowedHosts: string;
  readonly containers?: string;
  readonly containerVariables?: boolean;
  readonly serveContainers?: string;
  readonly logLevel: string;
  readonly dryRun?: boolean;
  /** The process id of the running agent, if this process only checks whether that agent could start again. */
  readonly checkRestartOf?: string;
}

const urlHint = 'set MANIFEST_URL or --url to the members, such as http://10.0.0.1:8500,http://10.0.0.2:8500';

/** Runs the host agent until a signal or `agent/leave` stops it. */
export async function runAgent(flags: AgentFlags, io: CommandIo): Promise<void> {
  // The log needs the node's name, so the first warnings wait for it.
  const warnings: string[] = [];
  let warn = (text: string): void => void warnings.push(text);
  const environment = orUsageError('', () => readHostEnvironment(process.env, warn));
  // The file is read again only when the agent uses the token, so the agent exists by then.
  const token = tokenOf(
    flags,
    (text) => warn(text),
    (cause) => agent.noteTokenProblem(cause),
  );
  const config = await loadConfig(flags).catch((error: unknown) => {
    throw error instanceof ConfigError ? usageError(error.message) : error;
  });
  const urls = parseUrls(flags, config);
  const ca = flags.ca
    ? orUsageError('', () => readCertificates(flags.ca ?? '', '--ca (or MANIFEST_CA_FILE)'))
    : undefined;
  const allowedHosts = parseHostNames(flags);
  const containerAddress = containerAddressOf(flags, config);
  const dataDirectory = flags.dataDir || '.manifest/agent';
  const enrolled = loadEnrolledMachine(flags, dataDirectory);
  const containers = parseContainers(flags);
  if (flags.dryRun) {
    await checkStart(config, dataDirectory, createLogger('silent', {}, io)).catch(failStart);
    const address = await addressAtStart({ config, urls, dataDirectory, log: createLogger('silent', {}, io) });
    io.write(dryRunText({ ...config, address }) + (await takeoverText(dataDirectory, config)));
    io.write(environmentText(environment));
    io.write(warnings.map((text) => `Warning: ${text}\n`).join(''));
    const found = containers && (await containerReport(containers.engine, { ...containers, nodeAddress: address }));
    if (found) io.write(found.text);
    if (worksCompletely(config) && (found?.works ?? true)) return;
    if (worksCompletely(config)) io.write(`${startsAnywayLine}\n`);
    throw new CommandEnded(exitCodes.failure);
  }
  if (urls.length === 0 && !(flags.checkRestartOf && hasUrlArgument(flags.checkRestartOf)))
    throw usageError('the agent does not know where the members are', urlHint);
  if (flags.checkRestartOf !== undefined) {
    orUsageError('', () => new Inventory().withFiles(config));
    return;
  }

  const log = createLogger(flags.logLevel, { node: config.nodeName });
  warn = (text) => log.warn(text);
  warnings.forEach(warn);
  const notifyStarted = takeStartNotifier(log);
  let tls: AgentConfig['tls'] = null;
  watchExpiry(
    () => tls,
    'the files of ports.https',
    (text) => log.warn(text),
  );
  const withProblemsLogged = (read: AgentConfig) => {
    tls = read.tls ?? tls;
    for (const line of problemLines(read)) log.warn(line);
    return read;
  };
  log.info(
    { version, pid: process.pid, members: urls, environment: environment.ofServices ?? environment.ofLookups },
    'starting',
  );
  const agent: HostAgent = new HostAgent({
    urls,
    ca,
    environment,
    token,
    config: withProblemsLogged(config),
    readConfig: async () => withProblemsLogged(await loadConfig(flags)),
    dataDirectory,
    allowedHosts,
    containers,
    containerAddress,
    log,
  });
  const signals = watchStopSignals(io.signals, undefined, false);
  const hadTerminal = isatty(0);
  const terminalClosed = new Promise<string>((resolve) => {
    io.signals.on('SIGHUP', () => {
      // A closed terminal sends SIGHUP too. The agent logs the error of a reload itself.
      if (hadTerminal && !isatty(0)) resolve('the terminal was closed');
      else agent.reload().catch(() => {});
    });
  });
  await agent.start().catch(failStart);
  log.info(
    { address: agent.address, http: agent.httpPort, https: config.httpsPort, dns: agent.dnsPort },
    'the agent is ready',
  );
  enrolled?.learn(writeSecretFile, log);
  enrolled?.explainName(config, log);
  void notifyStarted?.();
  const stopper = await Promise.race([signals.first, terminalClosed, agent.left.then(() => null)]);
  // The unit restarts the agent with SIGINT, so that an upgrade moves no traffic.
  const hasLeft =
    stopper === 'SIGTERM' && (await Promise.race([agent.leaveOnTerminate(), signals.again.then(() => false)]));
  if (stopper === null || hasLeft) log.info('stopping; the node has left');
  else if (flags.containers && notifyStarted && (await isShuttingDown())) {
    log.info('stopping; the machine shuts down, so its containers are deregistered');
    await Promise.race([agent.noteShutdown(), signals.again]);
  } else log.info({ reason: stopper }, 'stopping; the services stay registered');
  await Promise.race([agent.stop(), signals.again]);
}

function failStart(error: unknown): never {
  throw new CommandError(errorText(error), exitCodes.failure, error instanceof StartError ? error.hint : null);
}

/** @throws CommandError if `setup` has enrolled another machine with these files */
function loadEnrolledMachine({ tokenFile }: AgentFlags, dataDirectory: string): EnrolledMachine | null {
  const enrolled = EnrolledMachine.of(tokenFile, dataDirectory);
  const refusal = enrolled?.refusal();
  if (refusal) throw new CommandError(refusal.message, exitCodes.failure, refusal.hint);
  return enrolled;
}

/** A drop-in can name the members in its own `ExecStart`, whose arguments the unit's `ExecReload` does not get. */
function hasUrlArgument(pid: string): boolean {
  return orUsageError('--check-restart-of: ', () => readFileSync(`/proc/${pid}/cmdline`, 'utf8')).includes('\0--url');
}

/** @throws ConfigError */
async function loadConfig({
  configDir = [],
  configFile = [],
  node,
}: AgentFlags): Promise<AgentConfig & { readonly ownName: string }> {
  const config = await readConfiguration({ directories: configDir, files: configFile });
  const nodeName = node || config.nodeName;
  if (nodeNames.pattern.test(nodeName)) return { ...config, nodeName, ownName: config.nodeName };
  throw new ConfigError(
    `The node's name "${nodeName.slice(0, 100)}" ${nodeNames.rule}. Choose another name with --node or node_name.`,
  );
}

function parseUrls({ url = '' }: AgentFlags, config: AgentConfig): readonly string[] {
  const urls = url.split(',').flatMap((each) => each.trim() || []);
  for (const each of urls) {
    const refuse = (problem: string) => usageError(`--url (or MANIFEST_URL): ${problem}`, urlHint);
    // Such a URL is not shown, because it can have a password.
    if (/[@?#]/.test(each)) throw refuse('an address must have no user name, password, query or fragment');
    if (!/^https?:\/\/\S+$/i.test(each) || !URL.parse(each))
      throw refuse(`"${each}" is no URL${adviseOnBrackets(each)}`);
    if (isOwnUrl(each, config)) throw refuse(`${each} is the address of the agent itself`);
  }
  return [...new Set(urls.map((each) => each.replace(/\/+$/, '').replace(/\/v1$/, '')))];
}

function tokenOf(
  { tokenFile }: AgentFlags,
  warn: (text: string) => void,
  onProblem: (cause: string | null) => void,
): (() => string) | undefined {
  if (tokenFile) {
    const prefix = '--token-file (or MANIFEST_AUTH_TOKEN_FILE): ';
    return orUsageError(prefix, () =>
      followTokenFile(tokenFile, systemFacilities, { onMistake: (problem) => warn(prefix + problem), onProblem }),
    );
  }
  const given = process.env.MANIFEST_AUTH_TOKEN?.trim();
  const token = given && orUsageError('MANIFEST_AUTH_TOKEN: ', () => checkedToken(given));
  const problem = token && literalProblem(token);
  if (problem) warn(`MANIFEST_AUTH_TOKEN: ${problem}`);
  return token ? () => token : undefined;
}

function parseContainers({
  containers,
  containerVariables: readsVariables = false,
}: AgentFlags): HostAgentOptions['containers'] {
  if (containers) {
    const open = () => new SocketEngine(containers, { readsVariables });
    return {
      engine: orUsageError('--containers (or MANIFEST_AGENT_CONTAINERS): ', open),
      readsVariables,
      ports: systemPorts,
    };
  }
  if (readsVariables) throw usageError('--container-variables needs --containers SOCKET');
  return undefined;
}

function containerAddressOf({ serveContainers }: AgentFlags, config: AgentConfig): string | undefined {
  if (serveContainers) orUsageError('--serve-containers: ', () => checkContainerAddress(serveContainers, config));
  return serveContainers;
}

function parseHostNames({ allowedHosts }: AgentFlags): readonly string[] {
  const names = allowedHosts.split(',').flatMap((name) => name.trim().toLowerCase() || []);
  const wrong = names.find((name) => !/^[a-z0-9._-]+$/.test(name));
  if (wrong === undefined) return names;
  throw usageError(`--allowed-hosts: "${wrong}" must be a host name without scheme and port`);
}
