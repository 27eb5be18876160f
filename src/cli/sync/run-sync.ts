import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import { Option } from 'commander';
import type { Logger } from 'pino';
import type { ManifestClient } from '../../client/index.ts';
import { createLogger, readableLine } from '../../server/config/logger.ts';
import { version } from '../../shared/base/runtime/version.ts';
import { errorText } from '../../shared/base/text/error-text.ts';
import { shortLine } from '../../shared/base/text/printable.ts';
import { parseOpenSource } from '../../shared/model/validation/source-requests.ts';
import { defaultSourceTimes, type SourceTimes } from '../../shared/replicated/sources/sources.ts';
import { type SourceHolderEvent, withholdMs } from '../../sync/holder/source-holder.ts';
import type { Origin } from '../../sync/origin.ts';
import { SyncRunner, type SyncSettings } from '../../sync/sync-runner.ts';
import { type AddressFlags, addAddressOptions, lastingClientFor } from '../options/connection-options.ts';
import { once, parseDurationMs } from '../options/flag-values.ts';
import type { CommandIo } from '../terminal/command-io.ts';
import { usageError } from '../terminal/exit-codes.ts';
import type { CommandWithHelp } from '../terminal/help.ts';
import { exitWithParentFlag, parentEnded, watchStopSignals } from '../terminal/stop-signals.ts';
import { FirstRound } from './first-round.ts';
import { ProbeServer } from './probes.ts';

/** The options that all syncs have. */
export interface SyncFlags extends AddressFlags {
  readonly source: string;
  readonly takeoverAfter: string;
  readonly unknownAfter: string;
  readonly removeAfter: string;
  readonly timeout: string;
  readonly logLevel: string;
  /** Only the sync with Kubernetes has this option. */
  readonly probePort?: number;
  /** `dev` passes this hidden option, so that its syncs do not outlive it. */
  readonly exitWithParent?: boolean;
}

/** Creates the origin of a sync. The signal is aborted when the sync must stop. */
export type OriginMaker = (
  local: { readonly client: ManifestClient; readonly log: Logger; readonly signal: AbortSignal },
  settings: SyncSettings,
) => Origin;

const logLevels = ['debug', 'info', 'warn', 'error', 'silent'] as const;

const yearMs = 365 * 86_400_000;

/** A sync logs at most this many refused instances a minute, because a full quota can refuse thousands at once. */
const refusalsPerMinute = 20;

/** The options in which one kind of sync differs from the others. */
export interface SyncDefaults {
  /** If this help text is given, `--source` is optional. */
  readonly sourceHelp?: string;
  readonly unknownAfter?: string;
}

export function addSyncOptions(
  command: CommandWithHelp,
  { sourceHelp, unknownAfter }: SyncDefaults = {},
): CommandWithHelp {
  const { takeover_after, unknown_after, remove_after } = defaultSourceTimes;
  const source = new Option(
    '--source <NAME>',
    sourceHelp ?? 'name of the source, such as prod-a; each origin needs its own name',
  );
  command
    .addOption(source.argParser<string>(once).makeOptionMandatory(sourceHelp === undefined))
    .option('--takeover-after <TIME>', 'time without a renewal after which a standby takes over', `${takeover_after}s`)
    .option(
      '--unknown-after <TIME>',
      'time without a sync after which instances are unknown',
      unknownAfter ?? `${unknown_after / 60}m`,
    )
    .option(
      '--remove-after <TIME>',
      'time without a sync after which instances are removed',
      `${remove_after / 3_600}h`,
    )
    .addOption(new Option('--log-level <LEVEL>', 'least severe level to log').choices(logLevels).default('info'))
    .addOption(new Option(exitWithParentFlag).hideHelp());
  // A mistake in these options is reported before the command looks for its origin.
  command.hook('preAction', (hooked) => {
    const flags = hooked.opts<Omit<SyncFlags, 'source'> & { readonly source?: string }>();
    checkedSettings({ source: 'unnamed', ...flags }, hooked.name());
    parseDurationMs(flags.timeout, '--timeout');
  });
  return addAddressOptions(command).option(
    '--timeout <TIME>',
    'time limit for a response, such as 500ms or 10s',
    '10s',
  );
}

/** Runs a sync until a signal stops it, and then gives the source up. */
export async function runSync(flags: SyncFlags, io: CommandIo, kind: string, makeOrigin: OriginMaker): Promise<void> {
  const settings = checkedSettings(flags, kind);
  using probes = flags.probePort === undefined ? null : await ProbeServer.listen(flags.probePort);
  using client = await lastingClientFor(flags);
  using firstRound = new FirstRound(io);
  const write = (line: string) => {
    firstRound.hide();
    io.write(io.isTerminal ? readableLine(line) : line);
  };
  const logger = createLogger(flags.logLevel, { source: flags.source }, { write });
  const stopping = new AbortController();
  logger.info({ version, pid: process.pid, kind }, 'starting');
  const origin = makeOrigin({ client, log: logger, signal: stopping.signal }, settings);
  const runner = new SyncRunner(client.calls, origin, settings, logger);
  runner.holder.subscribe((event) => firstRound.note(event));
  runner.holder.subscribe(loggingTo(logger));
  runner.holder.subscribe((event) => probes?.note(event));
  const signals = watchStopSignals(io.signals);
  client.calls.discover();
  const orphaned = flags.exitWithParent ? [parentEnded()] : [];
  if (flags.exitWithParent) process.channel?.unref();
  try {
    const reason = await Promise.race([signals.first, runner.run(), ...orphaned]);
    logger.info({ reason }, 'stopping; the instances stay in the registry');
  } finally {
    stopping.abort();
    await Promise.race([runner.stop(), signals.again]);
  }
  firstRound.reportInterruption(logger);
}

/** The registry validates these values too, but only after the origin has been read. */
function checkedSettings(flags: SyncFlags, kind: string): SyncSettings {
  const settings = { name: flags.source, holder: holderName(), ...parseTimes(flags) };
  try {
    parseOpenSource({ ...settings, kind, holder_id: randomUUID() });
    return settings;
  } catch (error) {
    const message = errorText(error).replace(/^name\b/, '--source');
    throw usageError(message.replaceAll(/(\w+)_after\b/g, '--$1-after'));
  }
}

function parseTimes(flags: SyncFlags): SourceTimes {
  const secondsOf = (text: string, flag: string) => {
    const seconds = parseDurationMs(text, flag, yearMs) / 1_000;
    if (Number.isInteger(seconds)) return seconds;
    throw usageError(`${flag} must be whole seconds, not "${text}"`);
  };
  return {
    takeover_after: secondsOf(flags.takeoverAfter, '--takeover-after'),
    unknown_after: secondsOf(flags.unknownAfter, '--unknown-after'),
    remove_after: secondsOf(flags.removeAfter, '--remove-after'),
  };
}

function holderName(): string {
  return `${hostname().slice(0, 80)} (pid ${process.pid})`;
}

function loggingTo(logger: Logger): (event: SourceHolderEvent) => void {
  let [refusals, countsUntilMs] = [0, 0];
  return (event) => {
    if (event.type !== 'refused') return log(event, logger);
    if (performance.now() >= countsUntilMs) [refusals, countsUntilMs] = [0, performance.now() + 60_000];
    if (++refusals <= refusalsPerMinute) log(event, logger);
    if (refusals === refusalsPerMinute + 1)
      logger.warn('the registry refused further instances; "chora-manifest sources" shows how many are omitted');
  };
}

function log(event: SourceHolderEvent, logger: Logger): void {
  switch (event.type) {
    case 'holding':
      logger.info(event.isHolder ? 'this process holds the source' : 'this process no longer holds the source');
      break;
    case 'standby':
      logger.info({ holder: event.source.holder }, 'another process holds the source; waiting as a standby');
      break;
    case 'synced':
      logger.info({ instances: event.instances, refused: event.refused }, 'the source is in sync');
      break;
    case 'changed':
      logger.debug({ put: event.put, removed: event.removed }, 'sent a change');
      break;
    case 'refused': {
      const { name, id, error, message } = event.refusal;
      logger.warn({ service: name, id, error }, `the registry refused an instance: ${shortLine(message, 500)}`);
      break;
    }
    case 'withholding':
      if (!event.withholds) logger.info('removing the instances that have not returned to the origin');
      else {
        const minutes = withholdMs / 60_000;
        logger.warn(`the origin has lost its data; the instances that it lacks stay as unknown for ${minutes} minutes`);
      }
      break;
    case 'failed':
      logger.warn({ error: event.error.code }, `cannot update the source, and will try again: ${event.error.message}`);
      break;
    case 'recovered':
      logger.info('the registry accepts requests again');
      break;
    default:
      event satisfies never;
  }
}
