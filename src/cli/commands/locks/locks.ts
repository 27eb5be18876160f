import { isMembersNotFound } from '../../../client/calls/call-errors.ts';
import { errorText } from '../../../shared/base/text/error-text.ts';
import { formatLocalTime } from '../../../shared/base/text/formats.ts';
import type { LockKey, LockRecord } from '../../../shared/replicated/locks/locks.ts';
import { addConnectionOptions, type ConnectionFlags, clientFor } from '../../options/connection-options.ts';
import { once } from '../../options/flag-values.ts';
import { type CommandIo, hint, widthOf } from '../../terminal/command-io.ts';
import { CommandError, exitCodes, usageError } from '../../terminal/exit-codes.ts';
import type { CommandWithHelp } from '../../terminal/help.ts';
import { type Column, printable, renderData, renderTable } from '../../terminal/output.ts';

interface LocksFlags extends ConnectionFlags, Pick<LockKey, 'environment'> {}

const columns: readonly Column<LockRecord>[] = [
  { title: 'NAME', value: ({ name }) => name },
  { title: 'ENVIRONMENT', value: ({ environment }) => environment ?? '-' },
  {
    title: 'STATE',
    value: ({ holder }) => (holder ? (holder.revoked ? 'revoked' : 'held') : 'paused'),
    colour: ({ holder }) => (holder && !holder.revoked ? 'green' : 'yellow'),
  },
  { title: 'TOKEN', value: ({ holder }) => String(holder?.fencing_token ?? '-') },
  { title: 'SINCE', value: ({ holder }) => (holder ? formatLocalTime(holder.since) : '-') },
  { title: 'WAITING', value: ({ waiting }) => String(waiting) },
  { title: 'HOLDER', value: ({ holder }) => holder?.owner ?? '-' },
];

export function addLocksCommand(program: CommandWithHelp, io: CommandIo): void {
  const command = program
    .command('locks')
    .argument('[NAME...]', 'name of one lock; after "revoke", the lock to take from its holder')
    .usage('[options] [NAME | revoke NAME]')
    .description(
      'Lists the locks that are held or waited for. With a NAME, also lists the clients that wait for that lock. ' +
        '"locks revoke NAME" takes a lock from its holder. The next client gets it when the holder has stopped, or when ' +
        "the holder's ttl is over.",
    )
    .option('--environment <NAME>', 'only the locks of this environment', once);
  addConnectionOptions(command)
    .addExamples(`
  $ chora-manifest locks
  $ chora-manifest locks migrate

  Stop a command that hangs while it holds a lock:
  $ chora-manifest locks revoke migrate
`)
    .action((words: readonly string[], flags: LocksFlags) => {
      const isRevoking = words[0] === 'revoke';
      const [name, ...others] = words.slice(isRevoking ? 1 : 0);
      if (others.length > 0) {
        throw usageError(`too many arguments: "${others.join(' ')}"; one NAME is expected`);
      }
      if (!isRevoking) return list(name, flags, io);
      if (name === undefined) throw usageError("missing required argument 'NAME'");
      return revoke(name, flags, io);
    });
}

async function list(name: string | undefined, flags: LocksFlags, io: CommandIo): Promise<void> {
  const client = await clientFor(flags);
  const locks = await client.locks({ name, environment: flags.environment });
  const table = locks.length > 0 ? `${renderTable(columns, locks, io.colour, widthOf(io))}\n` : '';
  const queues = name === undefined ? [] : locks.map(queueOf);
  io.write((await renderData(locks, flags.output)) ?? table + queues.join(''));
  if (locks.length === 0) hint(io, name === undefined ? 'No lock is held.\n' : `The lock "${name}" is free.\n`);
}

function queueOf({ environment, next, waiting }: LockRecord): string {
  if (waiting === 0) return '';
  const lines = next.map((owner, at) => `  ${at + 1}. ${printable(owner)}\n`);
  const more = waiting > next.length ? `  and ${waiting - next.length} more\n` : '';
  return `\nWaiting${environment ? ` in ${printable(environment)}` : ''}:\n${lines.join('')}${more}`;
}

async function revoke(name: string, flags: LocksFlags, io: CommandIo): Promise<void> {
  const client = await clientFor(flags);
  const lock = await client.revokeLock(name, { environment: flags.environment }).catch((error: unknown) => {
    if (!isMembersNotFound(error)) throw error;
    const advice = 'run "chora-manifest locks" to see the locks; a lock of an environment needs --environment';
    throw new CommandError(errorText(error), exitCodes.notFound, advice);
  });
  const from = lock.holder ? ` from ${lock.holder.owner}` : '';
  io.write((await renderData(lock, flags.output)) ?? `${printable(`revoked ${lock.name}${from}`)}\n`);
  hint(io, "The next client gets the lock when the holder has stopped, or when the holder's ttl is over.\n");
}
