import { Argument } from 'commander';
import { z } from 'zod';
import { batchesOf } from '../../../shared/base/batches.ts';
import { batchLimits } from '../../../shared/consul/apply-batches.ts';
import type { HealthEntry } from '../../../shared/consul/imported.ts';
import { serversService } from '../../../shared/consul/members-alias.ts';
import { environmentIn } from '../../../shared/replicated/consul/meta.ts';
import { exampleConsulUrl } from '../../../sync/consul/consul-api.ts';
import { ConsulReads, parallelReads } from '../../../sync/consul/consul-reads.ts';
import { consulApiOfMembers, consulAt, consulVariablesHelp } from '../../consul/connect.ts';
import {
  type CopySettings,
  copyInstances,
  type ImportOutcome,
  notCopied,
  whyNeverCopied,
} from '../../consul/copy-instances.ts';
import { copyKeys } from '../../consul/copy-keys.ts';
import { followedAmong } from '../../consul/followed.ts';
import { warningsAbout } from '../../consul/import-warnings.ts';
import { leftoversIn, namesText } from '../../consul/leftovers.ts';
import { emptyVariableWarning, metaInEnvironmentOfCommand } from '../../options/command-environment.ts';
import { addConnectionOptions, type ConnectionFlags, membersIn } from '../../options/connection-options.ts';
import { parseDurationMs } from '../../options/flag-values.ts';
import { inBulk } from '../../terminal/bulk-work.ts';
import type { CommandIo } from '../../terminal/command-io.ts';
import { CommandError, type ExitCode, exitCodes, usageError } from '../../terminal/exit-codes.ts';
import type { CommandWithHelp } from '../../terminal/help.ts';
import { type Column, printable, renderData, renderTable } from '../../terminal/output.ts';

interface ImportFlags extends ConnectionFlags {
  readonly dryRun?: boolean;
  readonly keys: boolean;
  readonly overwrite?: boolean;
  readonly validFor: string;
}

interface Planned {
  readonly entry: HealthEntry;
  /** The source that already has the instance. */
  readonly source: string | undefined;
  readonly whySkipped: string | undefined;
}

const parallelBatches = 4;

const hiddenServicesWarning =
  'Consul hides some of its services or instances, which are not copied. Set CONSUL_HTTP_TOKEN to a token that may read all services and nodes.';

export function addImportCommand(program: CommandWithHelp, io: CommandIo): void {
  addConnectionOptions(program.command('import'))
    .addArgument(new Argument('<SOURCE>', 'kind of the other registry').choices(['consul']))
    .argument('<URL>', "address of Consul's HTTP API; set CONSUL_HTTP_TOKEN if Consul needs a token")
    .description(
      'Copies the services and keys of a running Consul, without changing anything in Consul. Members probe the HTTP, TCP and gRPC checks ' +
        'whose targets Consul shows. For other checks, only the status is copied: repeat the command to keep it current. ' +
        'The command skips each instance and key that is newer in Manifest, and fails if it cannot copy a key. ' +
        'Sessions and prepared queries are not copied: the command only counts and names them.',
    )
    .option('--dry-run', 'show what would be copied, and change nothing')
    .option('--no-keys', 'copy only the services, and leave the keys out')
    .option(
      '--overwrite',
      'also copy the keys that were changed or deleted in Manifest, and the deregistered instances',
    )
    .option('--valid-for <TIME>', 'time after which a copied status becomes critical', '1h')
    .addExamples(`
  $ chora-manifest import consul ${exampleConsulUrl} --dry-run
  $ chora-manifest import consul ${exampleConsulUrl}

With MANIFEST_ENVIRONMENT outside production, each service must name its environment in Consul. Only a preview is added by itself.
${consulVariablesHelp}
`)
    .action((_source: string, url: string, flags: ImportFlags) => importConsul(url, flags, io));
}

async function importConsul(url: string, flags: ImportFlags, io: CommandIo): Promise<void> {
  const timeoutMs = parseDurationMs(flags.timeout, '--timeout');
  const validSeconds = parseDurationMs(flags.validFor, '--valid-for') / 1_000;
  const manifest = await consulApiOfMembers([...membersIn(flags).keys()], flags);
  const consul = consulAt(url, timeoutMs);
  const { entries, isFiltered } = await fetchEntries(new ConsulReads(consul), io);
  // This request verifies that --url is not Consul itself, which has the same default port and would accept the writes.
  const probe = { method: 'GET', path: '/v1/services?limit=1' } as const;
  const isMember = (await (flags.dryRun ? manifest.attempt(probe) : manifest.call(probe))).status === 200;
  if (!isMember && !flags.dryRun) {
    const hint = 'set --url to the REST address of a member, and not to that of Consul';
    throw usageError(`${flags.url} does not respond as a member does`, hint);
  }
  let exitCode: ExitCode = exitCodes.failure;
  const onForbidden = () => {
    exitCode = exitCodes.unauthorized;
  };
  const followed = isMember ? await followedAmong(entries, manifest) : new Map<HealthEntry, string>();
  // All entries get their environment before the first write, so that a refusal leaves no partial import.
  const planned = entries.map((entry): Planned => {
    const source = followed.get(entry);
    const whySkipped = source ? `The source ${source} already has it.` : whyNeverCopied(entry);
    return { source, whySkipped, entry: whySkipped ? entry : inEnvironmentOfCommand(entry) };
  });
  const overwrites = flags.overwrite === true;
  const settings = {
    manifest: isMember ? manifest : null,
    isDryRun: flags.dryRun === true,
    overwrites,
    validSeconds,
    onForbidden,
  };
  const copies = await copyAll(planned, settings, flags, io);
  const keys = flags.keys ? await copyKeys(consul, flags.dryRun ? null : manifest, { overwrites, io }) : null;
  // Standard output has only the instances, because programs parse that list.
  if (keys && keys.copied.length > 0) {
    io.writeError(`${flags.dryRun ? 'Would copy' : 'Copied'} keys ${printable(namesText(keys.copied))}.\n`);
  }
  const warnings = [
    ...(isFiltered ? [hiddenServicesWarning] : []),
    ...warningsAbout(
      copies,
      planned.map(({ source }) => source),
      flags,
    ),
    ...new Set(planned.flatMap(({ entry }) => emptyVariableWarning(environmentIn(metaOf(entry))) ?? [])),
    ...(keys?.warnings ?? []),
    ...(await leftoversIn(consul, entries)),
  ];
  for (const warning of warnings) io.writeError(`warning: ${printable(warning)}\n`);
  const failed = copies.filter(({ result }) => result === 'failed').length;
  if (failed > 0 && keys?.failure) io.writeError(`warning: ${printable(keys.failure.message)}\n`);
  if (failed > 0) throw new CommandError(`${failed} of ${copies.length} instances could not be copied`, exitCode);
  if (keys?.failure) throw keys.failure;
}

/** Prints the outcomes, also those before a failure or an interruption. @returns them in the order of the entries */
async function copyAll(
  planned: readonly Planned[],
  settings: CopySettings,
  flags: ImportFlags,
  io: CommandIo,
): Promise<readonly ImportOutcome[]> {
  const copies: ImportOutcome[] = [];
  const run = async (batch: readonly Planned[]) => {
    const wanted = batch.flatMap(({ entry, whySkipped }) => (whySkipped ? [] : entry));
    const sent = await copyInstances(wanted, settings);
    return batch.flatMap(({ entry, whySkipped }) =>
      whySkipped ? notCopied(entry, 'skipped', whySkipped) : sent.splice(0, 1),
    );
  };
  const print = async () =>
    io.write((await renderData(copies, flags.output)) ?? `${renderTable(columns(flags), copies, io.colour)}\n`);
  const batches = batchesOf(planned, { maxItems: batchLimits.maxItems, maxSize: planned.length, sizeOf: () => 1 });
  await inBulk(batches, io, {
    unit: 'instances',
    limit: parallelBatches,
    sizeOf: ({ length }) => length,
    run,
    report: (outcomes) => copies.push(...outcomes),
  }).catch(async (error: unknown) => {
    if (copies.length > 0) await print();
    throw error;
  });
  await print();
  return copies;
}

const textMap = z.record(z.string(), z.string());

const metaOf = ({ Service }: HealthEntry): Readonly<Record<string, string>> =>
  textMap.safeParse(Service.Meta).data ?? {};

function inEnvironmentOfCommand(entry: HealthEntry): HealthEntry {
  const { Service } = entry;
  const given = metaOf(entry);
  const Meta = metaInEnvironmentOfCommand(given, `${Service.ID} has no environment in Consul, so nothing was copied.`);
  return Meta === given ? entry : { ...entry, Service: { ...Service, Meta } };
}

async function fetchEntries(
  reads: ConsulReads,
  io: CommandIo,
): Promise<{ entries: HealthEntry[]; isFiltered: boolean }> {
  const names = await reads.serviceNames();
  const found = { entries: [] as HealthEntry[], isFiltered: names.isFiltered };
  await inBulk(names.value.filter((name) => name !== serversService).sort(), io, {
    unit: 'reads of Consul',
    limit: parallelReads,
    run: (name) => reads.instancesOf(name),
    report({ value, isFiltered }) {
      for (const entry of value) found.entries.push(entry);
      found.isFiltered ||= isFiltered;
    },
  });
  return found;
}

const columns = ({ dryRun }: ImportFlags): readonly Column<ImportOutcome>[] => [
  { title: 'SERVICE', value: ({ service }) => service },
  { title: 'ID', value: ({ id }) => id },
  { title: 'NODE', value: ({ node }) => node },
  { title: 'PROBED', value: ({ probed }) => String(probed.length) },
  { title: 'STATUS ONLY', value: ({ status_only }) => String(status_only.length) },
  { title: 'RESULT', value: ({ result }) => (dryRun ? `would be ${result}` : result) },
];
