import type { Command } from 'commander';
import type { ManifestClient } from '../../../client/index.ts';
import { RegistryError } from '../../../model/errors.ts';
import type { InstanceRecord } from '../../../model/records.ts';
import { bodyToSend, changedFields, hasHiddenParts } from '../../apply/changed-fields.ts';
import { entriesIn, type FileEntry } from '../../apply/services-file.ts';
import { addConnectionOptions, type ConnectionFlags, clientFor, membersIn } from '../../options/connection-options.ts';
import { textIn } from '../../options/record-flags.ts';
import type { CommandIo } from '../../terminal/command-io.ts';
import { CommandError, commandErrorOf, exitCodesHelp } from '../../terminal/exit-codes.ts';
import { renderData } from '../../terminal/output.ts';

interface ApplyFlags extends ConnectionFlags {
  readonly dryRun?: boolean;
}

interface Outcome {
  readonly result: 'created' | 'changed' | 'unchanged' | 'rejected';
  /** The fields that differ, as far as a read shows it. */
  readonly changed?: readonly string[];
  readonly error?: string;
}

/** Errors of one entry, which say nothing about the others. */
const rejections: ReadonlySet<string> = new Set([
  'validation_error',
  'payload_too_large',
  'dependency_not_found',
  'forbidden',
]);

export function addApplyCommand(program: Command, io: CommandIo): void {
  const command = program
    .command('apply')
    .argument('<FILE>', 'YAML or JSON with one service or a list of them; - for standard input')
    .summary('register the services in a file, which stay until they are removed')
    .description(
      'Registers services that cannot register themselves, such as a database. They need no heartbeats, and stay until you ' +
        'deregister them, also if the file no longer has them. You can repeat it: an entry that is the same changes nothing.',
    )
    .option('--dry-run', 'show what would change, and change nothing');
  addConnectionOptions(command)
    .addHelpText(
      'after',
      `
Examples:
  $ chora-manifest apply services.yaml --dry-run
  $ chora-manifest apply services.yaml
  $ echo '{"name": "redis", "interfaces": {"TCP": "localhost:6379"}}' | chora-manifest apply -

A file:
  services:
    - name: postgres
      interfaces: { SQL: "localhost:5432" }
      checks: [{ type: tcp }]
    - name: search
      id: search-a
      version: 8.1.0
      interfaces: { REST: "http://localhost:9200" }
      checks: [{ type: http, target: /health, interval: 5 }]

The default version is 0.0.0. The default id is the name, with a number from the second entry on: postgres, postgres-2.
${exitCodesHelp}`,
    )
    .action((file: string, flags: ApplyFlags) => apply(file, flags, io));
}

async function apply(file: string, flags: ApplyFlags, io: CommandIo): Promise<void> {
  const source = file === '-' ? 'standard input' : file;
  const entries = entriesIn(textIn(file, source, io), source);
  const { client, listed } = await readAtFirstMember([...membersIn(flags).keys()], flags, entries);
  const outcomes: (Outcome & Pick<InstanceRecord, 'name' | 'id'>)[] = [];
  const errors: CommandError[] = [];
  let isUncertain = false;
  try {
    for (const entry of entries) {
      const { name, id } = entry.complete;
      const before = listed.get(`${name}/${id}`);
      const outcome = flags.dryRun
        ? predicted(entry, before)
        : await written(client, entry, before).catch((error: unknown): Outcome => {
            if (!(error instanceof RegistryError && rejections.has(error.code))) throw error;
            const failure = commandErrorOf(error, flags.url, false);
            errors.push(failure);
            io.writeError(`error: ${name}/${id}: ${failure.message}\n`);
            return { result: 'rejected', error: failure.message };
          });
      outcomes.push({ name, id, ...outcome });
      isUncertain ||= flags.dryRun === true && outcome.result === 'unchanged' && hasHiddenParts(entry);
      const fields = outcome.changed?.length ? `: ${outcome.changed.join(', ')}` : '';
      const line = `${outcome.result} ${name}/${id}${fields}${flags.dryRun ? ' (dry run)' : ''}\n`;
      if (flags.output === 'table') io.write(line);
    }
  } finally {
    // Also if the registry fails in between: a script must learn what was written.
    io.write((await renderData(outcomes, flags.output)) ?? '');
  }
  if (isUncertain) io.writeError('note: the headers and bodies of checks were not compared: no read returns them\n');
  const [first] = errors;
  if (!first) return;
  const message = `the registry rejected ${errors.length} of ${entries.length} ${entries.length === 1 ? 'entry' : 'entries'}`;
  throw new CommandError(message, first.exitCode, first.hint);
}

/** Not at a random one: a check of a member's machine belongs to the member that registered it, so another one is a change. */
async function readAtFirstMember(
  [url = '', ...others]: readonly string[],
  flags: ConnectionFlags,
  entries: readonly FileEntry[],
): Promise<{ readonly client: ManifestClient; readonly listed: ReadonlyMap<string, InstanceRecord> }> {
  const client = await clientFor({ ...flags, url });
  try {
    return { client, listed: await listedInstances(client, entries) };
  } catch (error) {
    client.close();
    if (others.length === 0) throw error;
    return readAtFirstMember(others, flags, entries);
  }
}

/** Of the services in the file, by `NAME/ID`. */
async function listedInstances(
  client: ManifestClient,
  entries: readonly FileEntry[],
): Promise<ReadonlyMap<string, InstanceRecord>> {
  const listed = new Map<string, InstanceRecord>();
  for (const name of new Set(entries.map(({ complete }) => complete.name))) {
    for (const record of await client.getInstances(name)) listed.set(`${name}/${record.id}`, record);
  }
  return listed;
}

function predicted(entry: FileEntry, before: InstanceRecord | undefined): Outcome {
  if (!before) return { result: 'created' };
  const changed = changedFields(entry, before);
  return changed.length > 0 ? { result: 'changed', changed } : { result: 'unchanged' };
}

/** Also sends an entry that looks the same. Only the registry can tell, and then the instance keeps its lease. */
async function written(client: ManifestClient, entry: FileEntry, before: InstanceRecord | undefined): Promise<Outcome> {
  const { created, lease_id } = await client.register(bodyToSend(entry, before));
  if (created) return { result: 'created' };
  if (lease_id === before?.lease_id) return { result: 'unchanged' };
  return { result: 'changed', changed: before ? changedFields(entry, before) : [] };
}
