import { existsSync, lstatSync, realpathSync, renameSync } from 'node:fs';
import { dirname, join, relative, resolve, sep } from 'node:path';
import { Argument } from 'commander';
import { privateUmask } from '../../../consensus/storage/make-directory.ts';
import { StorageLockedError } from '../../../consensus/storage/storage.ts';
import {
  type Backup,
  beginsLikeBackup,
  readBackup,
  requireUnused,
  saveBackup,
  UsedDirectoryError,
  verifyForRestore,
} from '../../../member/backup/backup-files.ts';
import { isDataDirectory, isDirectory, readDirectory } from '../../../member/backup/restore-source.ts';
import { optionTable } from '../../../server/config/option-table.ts';
import { ownerGuard } from '../../../server/config/owner-rights.ts';
import { creatingFile } from '../../../server/config/owner-writes.ts';
import { flagsForMoved, movingAway, renderFlags } from '../../../server/member-files.ts';
import { errorText } from '../../../shared/base/text/error-text.ts';
import { shellWord } from '../../../shared/base/text/shell-word.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import { formatTimestamp } from '../../../state/registry/catalog/views.ts';
import { callAsOperator } from '../../cluster/operator-call.ts';
import { addOperatorOptions, type OperatorFlags } from '../../cluster/operator-options.ts';
import { dataDirFrom, flagOf, givenFlags, type ServeFlags } from '../../options/member-flags.ts';
import { pathFlags } from '../../serve/invited-member.ts';
import { differencesOf, readSource, refusePipe, writeRestore } from '../../serve/restore.ts';
import { RestoredMember } from '../../serve/restored-member.ts';
import { type CommandIo, hint } from '../../terminal/command-io.ts';
import { CommandError, exitCodes, usageError } from '../../terminal/exit-codes.ts';
import type { CommandWithHelp } from '../../terminal/help.ts';
import { type Column, type OutputFormat, outputOption, renderData, renderTable } from '../../terminal/output.ts';
import { watchStopSignals } from '../../terminal/stop-signals.ts';

const actions = ['save', 'inspect', 'restore'] as const;

type Action = (typeof actions)[number];

/** Options of `serve` that a restore stores for the member. */
const memberFlags = [
  'node-id',
  'host',
  'rest-port',
  'grpc-port',
  'peer-port',
  'dns-port',
  'auth-token-file',
  'tls-cert',
  'tls-key',
];

const keepSecret =
  'note: the backup does not contain the cluster secret. Keep a copy of the secret outside the data directories: a restore without it changes the CA and the admin token.\n';

const keepPrivate =
  'note: keep the backup private. It shows all registrations, the headers and bodies of their checks, and the names and rights of the tokens.\n';

type SnapshotFlags = OperatorFlags & ServeFlags & { readonly output: OutputFormat };

function addMemberFlags(command: CommandWithHelp, prefix: string): CommandWithHelp {
  for (const spec of optionTable.filter(({ name }) => memberFlags.includes(name))) {
    // A backup does not contain the files of a machine.
    const fallback = pathFlags.includes(spec.name) ? '' : 'as in the old cluster';
    command.addOption(flagOf({ ...spec, description: prefix + spec.description, fallback }));
  }
  return command;
}

export function addSnapshotCommand(program: CommandWithHelp, io: CommandIo): void {
  const command = program.command('snapshot');
  // An unknown action gets its own error. Commander counts the arguments before it validates them, so for "snapshot
  // list" it would report a missing FILE.
  command.configureOutput({
    outputError(text, write) {
      const [action = '-'] = command.args;
      const isUnknown = !action.startsWith('-') && !actions.some((each) => each === action);
      write(isUnknown ? `error: unknown action '${action}'. Allowed choices are ${actions.join(', ')}.\n` : text);
    },
  });
  addOperatorOptions(
    command
      .addArgument(new Argument('<ACTION>', 'what to do').choices(actions))
      .argument(
        '<FILE>',
        'the backup; inspect and restore also accept the data directory of a stopped member, and restore a folder of backups',
      )
      .description(
        'save     writes a backup of the running registry to FILE\n' +
          'inspect  verifies FILE and shows what it contains\n' +
          'restore  puts FILE into an empty data directory, from which a new cluster begins',
      ),
    // `restore` calls no registry, so it does not load a member's address and secrets, which may not exist yet.
    () => command.args[0] !== 'restore',
  ).option('--data-dir <DIR>', 'restore: the empty data directory');
  addMemberFlags(command, 'restore: ')
    .addOption(outputOption(['table', 'json', 'yaml']))
    .addExamples(`
  Back up the registry from any machine that has the cluster secret:
  $ chora-manifest snapshot save backup.snapshot --cluster-secret-file cluster-secret

  Back up the registry with a token from "chora-manifest token create backups --backup":
  $ chora-manifest snapshot save backup.snapshot --token-file backups.token

  Begin a new cluster with a backup. This prints the commands that start a member and add the others:
  $ chora-manifest snapshot restore backup.snapshot --data-dir /var/lib/manifest --cluster-secret-file cluster-secret

A backup shows all registrations, including the headers and bodies of checks, so keep it private.
It contains no token and no cluster secret. Keep a copy of the cluster secret outside the data directories.
The secret and the data directory can also come from the variables of the member, or from its --config file.
With "chora-manifest dev", save needs no options in its folder. A dev cluster cannot be restored.
`)
    .action((action: Action, file: string, flags: SnapshotFlags) => {
      if (action === 'restore' && command.getOptionValueSource('url') === 'cli') {
        throw usageError(
          'a backup cannot be restored into a running cluster, so restore takes no --url',
          'stop the members, and use --data-dir: see "Restore a backup" in docs/recovery.md',
        );
      }
      return runAndReport(action, file, flags, io);
    });
}

/** `recover` is `snapshot restore` from a data directory. It has its own name so that an operator finds it in an emergency. */
export function addRecoverCommand(program: CommandWithHelp, io: CommandIo): void {
  const command = program
    .command('recover')
    .description(
      'If half of the members or more are lost for good, this command begins a new cluster with the data of one stopped member. ' +
        'Of a damaged log, it takes the intact part. It does not change the old data directory. Stop all members first.',
    )
    .requiredOption('--from <DIR>', 'the data directory of the remaining member, or a backup')
    .option('--data-dir <DIR>', 'the empty data directory of a member of the new cluster')
    .option('--config <FILE>', 'configuration file of the new member, as in "chora-manifest serve --config"')
    .option('--cluster-secret-file <FILE>', 'the secret of the old cluster, if it is not in --from or --config');
  addMemberFlags(command, '')
    .addOption(outputOption(['table', 'json', 'yaml']))
    .addExamples(`
  Move the data of the remaining member away, and begin a new cluster in its place:
  $ mkdir -m 700 /var/lib/manifest.old && mv /var/lib/manifest/* /var/lib/manifest.old
  $ chora-manifest recover --from /var/lib/manifest.old --data-dir /var/lib/manifest --config /etc/manifest/manifest.json

  Recover from the disk of another machine, into the data directory of a configured member:
  $ chora-manifest recover --from /mnt/node-2/manifest --data-dir /var/lib/manifest --config /etc/manifest/manifest.json

On a machine that "setup" can install, use "setup --restore" instead. See "Recover from a lost majority" in docs/recovery.md.
`)
    .action((flags: SnapshotFlags & { from: string }) => runAndReport('restore', flags.from, flags, io));
}

async function runAndReport(action: Action, file: string, flags: SnapshotFlags, io: CommandIo): Promise<void> {
  try {
    const { backup, nextSteps } = await run(action, file, flags, io);
    const summary = summaryOf(backup);
    io.write((await renderData(summary, flags.output)) ?? `${renderTable(columns, [summary], io.colour)}\n`);
    // The next steps are printed even without a terminal. They name the data directory, which is the only sign of a
    // forgotten --data-dir.
    if (nextSteps) io.writeError(nextSteps);
    if (action === 'save') hint(io, keepPrivate);
    if (action === 'save' && backup.origin?.fingerprints?.clusterSecrets.length !== 0) hint(io, keepSecret);
  } catch (error) {
    if (error instanceof StorageLockedError) {
      throw new CommandError('A member still runs with this data directory. Stop it first.');
    }
    if (error instanceof UsedDirectoryError) {
      const command = commandAfterMove(file, flags, error.owner);
      throw new CommandError(error.message, exitCodes.failure, `stop its member, and run this:\n  ${command}`);
    }
    if (error instanceof RegistryError || error instanceof CommandError) throw error;
    throw new CommandError(errorText(error));
  }
}

/**
 * Builds a shell command that moves the old data away, and repeats the restore with the old member's name, options and
 * secrets.
 */
function commandAfterMove(source: string, flags: SnapshotFlags, owner: string | null): string {
  const dataDir = resolve(dataDirFrom(flags));
  const { command, target } = movingAway(dataDir);
  const moved = (path: string) => {
    const real = existsSync(path) ? realpathSync(path) : resolve(path);
    const inside = relative(realpathSync(dataDir), real);
    return inside.split(sep)[0] === '..' ? path : join(target, inside);
  };
  const given = Object.entries({ ...givenFlags(flags), ...(flags.config && { config: flags.config }) });
  const all = {
    ...(owner !== null && { 'node-id': owner }),
    ...flagsForMoved(dataDir, target),
    ...Object.fromEntries(given.map(([name, value]) => [name, /-file$|^config$/.test(name) ? moved(value) : value])),
    'data-dir': dataDir,
  };
  return `${command} && chora-manifest snapshot restore ${shellWord(moved(source))} ${renderFlags(all)}`;
}

interface Outcome {
  readonly backup: Backup;
  readonly nextSteps?: string;
}

async function run(action: Action, file: string, flags: SnapshotFlags, io: CommandIo): Promise<Outcome> {
  switch (action) {
    case 'save':
      return { backup: await save(file, flags, io) };
    case 'inspect':
      return inspect(file);
    case 'restore':
      process.umask(privateUmask);
      return restore(file, flags);
  }
}

async function inspect(path: string): Promise<Outcome> {
  refusePipe(path);
  if (!isDirectory(path)) return { backup: await readBackup(path) };
  const file = await readDirectory(path, ownerGuard);
  return { backup: await verifyForRestore(file), ...(file.damage && { nextSteps: `warning: ${file.damage}\n` }) };
}

async function save(file: string, flags: SnapshotFlags, io: CommandIo): Promise<Backup> {
  if (!isDirectory(dirname(file))) {
    throw usageError(`There is no directory "${dirname(file)}". Create it first.`);
  }
  return creatingFile(file, async (path) => {
    await requirePlaceForBackup(file, path);
    const parts = await callAsOperator(flags, { method: 'GET', path: '/v1/snapshot' });
    const stopping = new AbortController();
    void watchStopSignals(io.signals).first.then((name) => stopping.abort(new CommandError(`stopped by ${name}`)));
    return saveBackup(path, explainingBreak(parts), stopping.signal, {
      beforeNaming: (next) => keepOtherCluster(file, path, next, io),
    });
  });
}

/** Passes a download through, and explains a broken connection, for which `fetch` reports only "terminated". */
async function* explainingBreak(parts: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
  try {
    yield* parts;
  } catch {
    throw new CommandError(
      'the member stopped sending the backup, so nothing was saved',
      exitCodes.unavailable,
      'run the command again, with the addresses of all members in --url',
    );
  }
}

/**
 * Refuses a target that is not a new file, an empty file or a backup. The rename at the end of `save` would replace
 * anything, such as a pipe, `/dev/stdout` or the cluster secret.
 */
async function requirePlaceForBackup(file: string, path: string): Promise<void> {
  const found = lstatSync(path, { throwIfNoEntry: false });
  if (file === '-' || found?.isFile() === false) {
    throw usageError(`"${file}" is not a regular file. Save the backup to one, and copy it from there.`);
  }
  if (found?.size && !(await beginsLikeBackup(path))) {
    throw usageError(`"${file}" exists and is not a backup. Choose another name, or delete the file first.`);
  }
}

/**
 * Keeps an existing backup under another name if it belongs to another cluster. A cluster that has lost all disks
 * starts empty with a new identity, and the next scheduled backup must not overwrite the last good backup.
 */
async function keepOtherCluster(file: string, path: string, next: Backup, io: CommandIo): Promise<void> {
  const earlier = await readBackup(path).catch(() => null);
  const identity = earlier?.origin?.clusterIdentity;
  if (!identity || identity === next.origin?.clusterIdentity) return;
  const suffix = identity.slice(0, 8);
  renameSync(path, `${path}.${suffix}`);
  io.writeError(`warning: "${file}" was a backup of another cluster. It is kept as "${file}.${suffix}".\n`);
}

async function restore(path: string, flags: SnapshotFlags): Promise<Outcome> {
  const dataDir = dataDirFrom(flags);
  const member = new RestoredMember(dataDir, flags, isDataDirectory(path) ? path : null);
  const source = await readSource(path, dataDir, member.backupDir);
  await requireUnused(dataDir, ownerGuard);
  const nextSteps = await writeRestore(source, dataDir, { store: () => member.store(source.backup) });
  return { backup: source.backup, nextSteps: nextSteps + differencesOf(source) };
}

function summaryOf({ header, meta, origin, sizeBytes }: Backup) {
  return {
    cluster_id: origin?.clusterId ?? null,
    cluster_identity: origin?.clusterIdentity ?? null,
    members: meta.membership.voters,
    term: meta.term,
    index: meta.index,
    revision: header.revision,
    time: formatTimestamp(header.wallMs),
    instances: header.instances - (header.copies ?? 0),
    ...(header.copies && { copies: header.copies }),
    size_bytes: sizeBytes,
  };
}

const columns: readonly Column<ReturnType<typeof summaryOf>>[] = [
  { title: 'CLUSTER', value: ({ cluster_id }) => cluster_id ?? '?' },
  { title: 'IDENTITY', value: ({ cluster_identity }) => cluster_identity ?? '?' },
  { title: 'MEMBERS', value: ({ members }) => members.join(',') },
  { title: 'TERM', value: ({ term }) => String(term) },
  { title: 'INDEX', value: ({ index }) => String(index) },
  { title: 'REVISION', value: ({ revision }) => String(revision) },
  { title: 'TIME', value: ({ time }) => time },
  { title: 'INSTANCES', value: ({ instances }) => String(instances) },
  { title: 'BYTES', value: ({ size_bytes }) => String(size_bytes) },
];
