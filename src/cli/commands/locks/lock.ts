import { hostname } from 'node:os';
import { basename } from 'node:path';
import { type HeldLock, LockNotAcquiredError, type LockOptions, type ManifestClient } from '../../../client/index.ts';
import { sharedLockNotice } from '../../../shared/model/own-environment.ts';
import { claimTtl, maxOwnerCharacters } from '../../../shared/replicated/locks/locks.ts';
import { namedEnvironment } from '../../options/command-environment.ts';
import { type AddressFlags, addAddressOptions, lastingClientFor } from '../../options/connection-options.ts';
import { once, parseDurationMs } from '../../options/flag-values.ts';
import type { CommandIo } from '../../terminal/command-io.ts';
import { CommandEnded, CommandError, exitCodes, usageError } from '../../terminal/exit-codes.ts';
import type { CommandWithHelp } from '../../terminal/help.ts';
import { ChildCommand, requireRunnable } from '../instances/child-command.ts';
import { LockedCommand } from './locked-command.ts';
import { terminalUse } from './terminal-use.ts';

interface LockFlags extends AddressFlags {
  readonly ttl: string;
  /** `--no-wait` gives `false`. */
  readonly wait?: string | false;
  readonly environment?: LockOptions['environment'];
  readonly owner?: string;
  readonly timeout: string;
}

const separatorHint = 'write -- before the command to run, such as: chora-manifest lock report -- ./report.sh';

export function addLockCommand(program: CommandWithHelp, io: CommandIo, trailing: readonly string[]): void {
  const command = program
    .command('lock')
    .argument('<NAME>', 'name of the lock')
    .argument('[COMMAND...]', 'the command to run; no shell interprets it')
    .usage('[options] NAME -- COMMAND…')
    .description(
      'Waits for a lock, runs a command while it holds the lock, and then releases the lock. Clients get a lock in the ' +
        'order in which they asked for it. If the lock is lost, the command is ended before the next one can begin.',
    )
    .option(
      '--ttl <TIME>',
      'how long the lock outlasts a machine that has crashed, from 2s to 1h',
      `${claimTtl.default}s`,
    )
    .option('--wait <TIME>', 'give up if the lock is still taken after this time (default: no limit)')
    .option('--no-wait', 'give up at once if the lock is taken')
    .option('--environment <NAME>', 'use the lock of this environment, such as production or staging-qa', once)
    .option('--owner <TEXT>', 'who holds the lock, for "chora-manifest locks" (default: program, host and process id)');
  if (trailing.length === 0) command.showHelpAfterError(`hint: ${separatorHint}`);
  addAddressOptions(command)
    .option('--timeout <TIME>', 'time limit for a response, such as 500ms or 10s', '10s')
    .addExamples(`
  Run a migration on one machine at a time:
  $ chora-manifest lock migrate -- npm run migrate

  Skip a cron job while another machine runs it:
  $ chora-manifest lock nightly-report --no-wait -- ./report.sh

While the command runs:
  - MANIFEST_FENCING_TOKEN has a number that is greater for each later holder.
  - Signals are forwarded to the command, and its exit code is returned (128 + N after signal N).
  - SIGHUP is ignored if no standard stream is a terminal, as under nohup.
  - If the lock is lost, the command and its descendants get SIGTERM, and SIGKILL before the lock's ttl is over.
  - Processes that the command leaves behind are ended in the same way before the lock is released.

The exit code is ${exitCodes.notAcquired} if the lock was not acquired, and ${exitCodes.lockLost} if the lock was lost.
`)
    .action((_name: unknown, _command: unknown, flags: LockFlags, { args }: CommandWithHelp) => {
      const [name, ...others] = args.slice(0, args.length - trailing.length);
      if (name === undefined) throw usageError("missing required argument 'NAME'");
      if (trailing.length === 0) throw usageError('the command to run is missing', separatorHint);
      if (others.length === 0) return lock(name, trailing, flags, io);
      throw usageError(`too many arguments: "${others.join(' ')}"; one NAME is expected`);
    });
}

async function lock(name: string, command: readonly string[], flags: LockFlags, io: CommandIo): Promise<void> {
  io.ignoreStalledReader?.();
  const report = (text: string) => io.writeError(`chora-manifest: ${text}\n`);
  const ttlMs = parseTtlMs(flags.ttl);
  const options = { ttl: ttlMs / 1_000, waitMs: waitMsOf(flags.wait), environment: flags.environment };
  await requireRunnable(command, report);
  const notice = sharedLockNotice(namedEnvironment(), flags.environment);
  if (notice) report(notice);
  using client = await lastingClientFor(flags);
  const terminal = terminalUse();
  const child = new ChildCommand(io.signals, terminal.isShared);
  if (terminal.survivesHangup) child.ignore('SIGHUP');
  try {
    using locked = new LockedCommand(child, report, terminal.isShared);
    const held = await acquire(client, name, child, {
      ...options,
      owner: flags.owner ?? ownerOf(command),
      // Cron sends a mail for any output, and waiting is normal.
      onWaiting: ({ holder }) =>
        io.isTerminal && report(`waiting for the lock "${name}"${holder ? `, which ${holder} holds` : ''}`),
    });
    const exitCode = await locked.run(command, held, ttlMs);
    if (!(await held.release())) report('could not release the lock; it is free when its ttl is over');
    throw new CommandEnded(exitCode);
  } finally {
    child.release();
  }
}

async function acquire(
  client: ManifestClient,
  name: string,
  child: ChildCommand,
  options: LockOptions,
): Promise<HeldLock> {
  try {
    return await client.acquireLock(name, { ...options, signal: child.cancelled });
  } catch (error) {
    if (child.cancelled.aborted) throw new CommandEnded(child.cancelled.reason);
    throw error instanceof LockNotAcquiredError ? new CommandError(error.message, exitCodes.notAcquired) : error;
  }
}

function parseTtlMs(text: string): number {
  const ttlMs = parseDurationMs(text, '--ttl');
  if (ttlMs % 1_000 === 0 && ttlMs >= claimTtl.min * 1_000 && ttlMs <= claimTtl.max * 1_000) return ttlMs;
  throw usageError(`--ttl must be whole seconds from ${claimTtl.min}s to ${claimTtl.max}s, not "${text}"`);
}

function waitMsOf(wait: LockFlags['wait']): number | undefined {
  if (wait === undefined) return undefined;
  return wait === false || /^0+(ms|s|m|h)?$/.test(wait) ? 0 : parseDurationMs(wait, '--wait');
}

/** The arguments of the command are omitted, because they can contain secrets. */
function ownerOf([program = '']: readonly string[]): string {
  const owner = `${basename(program)} on ${hostname()} (pid ${process.pid})`;
  return owner.slice(-maxOwnerCharacters).replaceAll(/[\p{Cc}\p{Cs}]/gu, '?');
}
