import { existsSync, realpathSync, statSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import type { DestinationStream, Logger } from 'pino';
import { isOpenToOthers, makeDirectory, privateUmask } from '../../consensus/storage/make-directory.ts';
import { describeOptions, warningsOf } from '../../server/config/describe-options.ts';
import { gatherOptions } from '../../server/config/given-options.ts';
import { createLogger } from '../../server/config/logger.ts';
import { configVariable } from '../../server/config/option-table.ts';
import type { MemberOptions } from '../../server/config/options.ts';
import { rootNoteOf } from '../../server/config/root-member.ts';
import { readClusterSecretFile, secretFileIn } from '../../server/config/secret-files.ts';
import { createSecretFile } from '../../server/config/secret-writing.ts';
import { needsClusterSecret, ownUrlOf } from '../../server/config/security.ts';
import { invitationFileIn } from '../../server/member-files.ts';
import { refuseChangeOfAccess } from '../../server/security/open-access.ts';
import type { RunningMember } from '../../server/serve-member.ts';
import { adviseOnVariables } from '../../shared/base/runtime/member-variables.ts';
import { systemClock } from '../../shared/base/runtime/system-facilities.ts';
import { version } from '../../shared/base/runtime/version.ts';
import { givenFlags, type ServeFlags } from '../options/member-flags.ts';
import { CommandError, usageError } from '../terminal/exit-codes.ts';
import { endAtOnce, parentEnded, watchStopSignals, within } from '../terminal/stop-signals.ts';
import { servingOptionsFrom } from './client-token.ts';
import { judgeHosts } from './listening-hosts.ts';
import { refuseSecondFounding, setupMarkBeside } from './lost-data.ts';
import { availableHost, checkPorts, portsOf } from './ports.ts';
import { explainStartFailure } from './start-failure.ts';
import { takeStartNotifier } from './systemd.ts';
import { untilStarted } from './until-started.ts';

/** Runs a member in this process, until a signal stops it. @throws CommandError */
export async function runMember(
  flags: ServeFlags,
  started?: (member: RunningMember, options: MemberOptions) => void,
  logDestination?: (options: MemberOptions) => DestinationStream,
): Promise<void> {
  refuseOptionsOfMovedDirectory(flags);
  const given = servingOptionsFrom(flags, process.env);
  const config = flags.config ?? process.env[configVariable] ?? '';
  const isFromSetup = config !== '' && existsSync(setupMarkBeside(config));
  if (isFromSetup) refuseSecondFounding(config, given);
  process.umask(privateUmask);
  const options = given.clusterSecrets === null && needsClusterSecret(given) ? await withNewSecret(given) : given;
  const logger = createLogger(options.logLevel, { node: options.nodeId }, logDestination?.(options));
  const notifyStarted = takeStartNotifier(logger);
  const signals = watchStopSignals();
  logger.info({ version, pid: process.pid, options: describeOptions(options) }, 'starting');
  for (const warning of warningsOf(options)) logger.warn(warning);
  const advice = adviseOnVariables(process.env, process.platform);
  if (advice) logger.info(advice);

  void signals.again.then((signal) => endAtOnce(`ended at once after a second signal (${signal})`));
  const stopped = Promise.race(flags.exitWithParent ? [signals.first, parentEnded()] : [signals.first]);
  const isStartedByDev = flags.startedByDev === true;
  const starting = start(
    { ...options, isStartedByDev, isFromSetup },
    config,
    logger,
    isFromSetup || isInDataDir(flags, options),
  ).then((member) => {
    logger.info({ rest: options.restAddress, grpc: options.grpcAddress }, 'serving');
    if (options.secure && given.clusterSecrets === null) logger.info(firstStepsOf(options));
    const { dataDir, storage } = options;
    if (storage === 'disk' && isOpenToOthers(dataDir)) {
      logger.warn(`data-dir: other users of this machine can open ${dataDir}; run: chmod 700 ${dataDir}`);
    }
    started?.(member, options);
    if (notifyStarted) {
      void untilStarted(() => member.member.cluster.health(), systemClock).then(({ status, reason }) => {
        if (status !== 'healthy') logger.warn({ reason }, 'started, but not ready; do not stop another member now');
        return notifyStarted();
      });
    }
    return member;
  });

  const ended = await Promise.race([stopped, starting.then(({ failed }) => failed)]);
  const failure = ended instanceof Error ? new CommandError(`this member failed: ${ended.message}`) : null;
  if (!failure) logger.info({ reason: ended }, 'stopping; a second signal ends the process at once');
  const stopping = starting.then((member) => member.stop());
  // After a failure, an error from closing the storage is ignored. It only matters that no file operation is pending.
  const inTime = await within(failure ? stopping.catch(() => {}) : stopping, options.shutdownGraceMs);
  if (!inTime) {
    const reason = `not stopped within shutdown-grace-ms (${options.shutdownGraceMs} ms)`;
    endAtOnce(`${failure ? `${failure.message}; ` : ''}ended at once: ${reason}`);
  }
  if (failure) throw failure;
  logger.info('stopped');
}

/**
 * Creates the cluster secret of a single member in its data directory, where later starts and commands find it.
 * @throws CommandError
 */
async function withNewSecret(options: MemberOptions): Promise<MemberOptions> {
  try {
    // A refused member must leave its data directory as it is.
    refuseChangeOfAccess(options);
  } catch (error) {
    throw explainStartFailure(error, [], options.host);
  }
  const file = secretFileIn(options.dataDir);
  try {
    await makeDirectory(options.dataDir);
    createSecretFile(file);
    return { ...options, clusterSecrets: readClusterSecretFile(file) };
  } catch (error) {
    throw new CommandError(`cannot create the cluster secret in ${file}: ${(error as Error).message}`);
  }
}

/** The operator of a member that has created its own secret knows neither that file nor how to get in. */
function firstStepsOf(options: MemberOptions): string {
  const file = resolve(secretFileIn(options.dataDir));
  return (
    `this member is secured, and has created the cluster secret ${file}; keep a copy of it elsewhere. ` +
    `To use commands on this machine, run: export MANIFEST_URL=${ownUrlOf(options)} MANIFEST_CLUSTER_SECRET_FILE='${file}'; ` +
    'to give services, hosts and the web UI access, see docs/access.md'
  );
}

/** Returns the directory of the configuration file, or `null` if the options do not come from a regular file. */
function configDirectoryOf(flags: ServeFlags): string | null {
  const file = flags.config ?? process.env[configVariable];
  // `--config` can also name a pipe, which can be read only once, or a here-document, which has no directory.
  if (!file || !existsSync(file) || !statSync(file).isFile() || statSync(file).nlink === 0) return null;
  return dirname(realpathSync(file));
}

function isInDataDir(flags: ServeFlags, { dataDir }: MemberOptions): boolean {
  return existsSync(dataDir) && configDirectoryOf(flags) === realpathSync(dataDir);
}

/**
 * Refuses the options file of a moved or copied data directory, with which the member would use the original directory.
 * @throws CommandError
 */
function refuseOptionsOfMovedDirectory(flags: ServeFlags): void {
  const file = flags.config ?? process.env[configVariable];
  const directory = configDirectoryOf(flags);
  if (directory === null || !existsSync(invitationFileIn(directory))) return;
  const sources = { flags: givenFlags(flags), environment: process.env, configFile: file };
  const given = gatherOptions(sources, []).get('data-dir');
  if (given?.form !== 'file' || (existsSync(given.text) && realpathSync(given.text) === directory)) return;
  throw usageError(
    `${file} is in the data directory ${directory}, but its "data-dir" is ${given.text}`,
    'if you moved or copied the directory, correct "data-dir" and "auth-token-file" in this file',
  );
}

async function start(
  given: MemberOptions,
  config: string,
  logger: Logger,
  needsDataDir: boolean,
): Promise<RunningMember> {
  const options = { ...given, host: await availableHost(given.host), peerHost: await availableHost(given.peerHost) };
  // A cluster of one member opens its peer port only if it has a cluster secret, with which other members can join.
  const ports = portsOf(options, options.peers.size > 1 || options.clusterSecrets !== null);
  const hosts = { host: options.host, peerHost: ports.find(({ host }) => host)?.host };
  for (const warning of await judgeHosts(hosts, ['unresolved'])) logger.warn(warning);
  await checkPorts(ports, options.host);
  // The server is loaded after the options and ports are checked, so that mistakes are reported sooner.
  const { serveMember } = await import('../../server/serve-member.ts');
  try {
    return await serveMember(options, logger, needsDataDir, rootNoteOf(config, options));
  } catch (error) {
    logger.debug({ err: error }, 'could not start');
    throw explainStartFailure(error, ports, options.host);
  }
}
