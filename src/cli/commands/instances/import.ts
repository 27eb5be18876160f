import { Argument } from 'commander';
import { z } from 'zod';
import { append } from '../../../shared/base/groups.ts';
import { type HealthEntry, healthEntries } from '../../../shared/consul/imported.ts';
import { serversService } from '../../../shared/consul/members-alias.ts';
import { environmentIn } from '../../../shared/replicated/consul/meta.ts';
import { type ConsulApi, exampleConsulUrl, readBody } from '../../../sync/consul/consul-api.ts';
import { consulApiOfMembers, consulAt } from '../../consul/connect.ts';
import { copyInstance, type ImportOutcome, notCopied, whyNeverCopied } from '../../consul/copy-instance.ts';
import { copyKeys } from '../../consul/copy-keys.ts';
import { followedAmong } from '../../consul/followed.ts';
import { leftoversIn, namesText } from '../../consul/leftovers.ts';
import { emptyVariableWarning, metaInEnvironmentOfCommand } from '../../options/command-environment.ts';
import { addConnectionOptions, type ConnectionFlags, membersIn } from '../../options/connection-options.ts';
import { parseDurationMs } from '../../options/flag-values.ts';
import type { CommandIo } from '../../terminal/command-io.ts';
import { CommandError, type ExitCode, exitCodes, usageError } from '../../terminal/exit-codes.ts';
import type { CommandWithHelp } from '../../terminal/help.ts';
import { type Column, printable, renderData, renderTable } from '../../terminal/output.ts';

interface ImportFlags extends ConnectionFlags {
  readonly dryRun?: boolean;
  readonly keys: boolean;
  readonly validFor: string;
}

export function addImportCommand(program: CommandWithHelp, io: CommandIo): void {
  addConnectionOptions(program.command('import'))
    .addArgument(new Argument('<SOURCE>', 'kind of the other registry').choices(['consul']))
    .argument('<URL>', "address of Consul's HTTP API; set CONSUL_HTTP_TOKEN if Consul needs a token")
    .summary('copy the services, checks and keys of a running Consul')
    .description(
      'Copies the services and keys of a running Consul, without changing anything in Consul. Members probe the HTTP, TCP and gRPC checks ' +
        'whose targets Consul shows. For other checks, only the status is copied: repeat the command to keep it current. ' +
        'Keys replace the keys of the same name, and the command fails if it cannot copy a key. ' +
        'Sessions and prepared queries are not copied: the command only counts and names them.',
    )
    .option('--dry-run', 'show what would be copied, and change nothing')
    .option('--no-keys', 'copy only the services, and leave the keys out')
    .option('--valid-for <TIME>', 'time after which a copied status becomes critical', '1h')
    .addExamples(`
  $ chora-manifest import consul ${exampleConsulUrl} --dry-run
  $ chora-manifest import consul ${exampleConsulUrl}

With MANIFEST_ENVIRONMENT outside production, each service must name its environment in Consul. Only a preview is added by itself.
`)
    .action((_source: string, url: string, flags: ImportFlags) => importConsul(url, flags, io));
}

async function importConsul(url: string, flags: ImportFlags, io: CommandIo): Promise<void> {
  const timeoutMs = parseDurationMs(flags.timeout, '--timeout');
  const validSeconds = parseDurationMs(flags.validFor, '--valid-for') / 1_000;
  const manifest = await consulApiOfMembers([...membersIn(flags).keys()], flags);
  const consul = consulAt(url, timeoutMs);
  const entries = await fetchEntries(consul, url);
  // This request verifies that --url is not Consul itself, which has the same default port and would accept the writes.
  if (!flags.dryRun && (await manifest.call({ method: 'GET', path: '/v1/services?limit=1' })).status !== 200) {
    const hint = 'set --url to the REST address of a member, and not to that of Consul';
    throw usageError(`${flags.url} does not respond as a member does`, hint);
  }
  const copies: ImportOutcome[] = [];
  let exitCode: ExitCode = exitCodes.failure;
  const noteForbidden = () => {
    exitCode = exitCodes.unauthorized;
  };
  // A token for some services or environments copies what it may. Without any right to write, the import stops at once.
  const onForbidden = !flags.dryRun && (await mayWrite(manifest)) ? noteForbidden : undefined;
  const followed = await followedAmong(entries, manifest);
  const bySource = new Map<string | undefined, ImportOutcome[]>();
  // All entries get their environment before the first write, so that a refusal leaves no partial import.
  const planned = entries.map((entry) => {
    const source = followed.get(entry);
    return { source, entry: source || whyNeverCopied(entry) ? entry : inEnvironmentOfCommand(entry) };
  });
  for (const { source, entry } of planned) {
    const copy = source
      ? notCopied(entry, 'skipped', `The source ${source} already has it.`)
      : await copyInstance(entry, flags.dryRun ? null : manifest, validSeconds, onForbidden);
    copies.push(copy);
    append(bySource, source, copy);
  }
  io.write((await renderData(copies, flags.output)) ?? `${renderTable(columns(flags), copies, io.colour)}\n`);
  const keys = flags.keys ? await copyKeys(consul, flags.dryRun ? null : manifest) : null;
  // Standard output has only the instances, because programs parse that list.
  if (keys && keys.copied.length > 0) {
    io.writeError(`${flags.dryRun ? 'Would copy' : 'Copied'} keys ${printable(namesText(keys.copied))}.\n`);
  }
  const warnings = [
    ...warningsAbout(bySource, flags),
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

const metaOf = ({ Service }: HealthEntry): Readonly<Record<string, string>> =>
  z.record(z.string(), z.string()).safeParse(Service.Meta).data ?? {};

function inEnvironmentOfCommand(entry: HealthEntry): HealthEntry {
  const { Service } = entry;
  const given = metaOf(entry);
  const Meta = metaInEnvironmentOfCommand(given, `${Service.ID} has no environment in Consul, so nothing was copied.`);
  return Meta === given ? entry : { ...entry, Service: { ...Service, Meta } };
}

async function mayWrite(manifest: ConsulApi): Promise<boolean> {
  const response = await manifest.send({ method: 'GET', path: '/v1/whoami' });
  return readBody(response, z.object({ write: z.array(z.string()).min(1) })) !== null;
}

async function fetchEntries(consul: ConsulApi, url: string): Promise<HealthEntry[]> {
  const read = async <T>(path: string, schema: z.ZodType<T>): Promise<T> => {
    const body = await consul.read(path, schema);
    if (body !== null) return body;
    const message = `${url} responded to ${path}, but not as Consul does`;
    throw new CommandError(message, exitCodes.failure, `give the address of its HTTP API, such as ${exampleConsulUrl}`);
  };
  const names = Object.keys(await read('/v1/catalog/services', z.record(z.string(), z.array(z.string()).nullable())));
  const entries: HealthEntry[] = [];
  for (const name of names.filter((each) => each !== serversService).sort()) {
    const found = await read(`/v1/health/service/${encodeURIComponent(name)}`, healthEntries);
    // Consul matches service names without regard to case, so the response is filtered for the exact name.
    entries.push(...found.filter(({ Service }) => Service.Service === name));
  }
  return entries;
}

const columns = ({ dryRun }: ImportFlags): readonly Column<ImportOutcome>[] => [
  { title: 'SERVICE', value: ({ service }) => service },
  { title: 'ID', value: ({ id }) => id },
  { title: 'NODE', value: ({ node }) => node },
  { title: 'PROBED', value: ({ probed }) => String(probed.length) },
  { title: 'STATUS ONLY', value: ({ status_only }) => String(status_only.length) },
  { title: 'RESULT', value: ({ result }) => (dryRun ? `would be ${result}` : result) },
];

/**
 * The instances of a source share one warning, because a move from Consul skips all instances on purpose.
 * @param bySource the outcomes by the source that has their instance. The key `undefined` has all other outcomes.
 */
function* warningsAbout(
  bySource: ReadonlyMap<string | undefined, readonly ImportOutcome[]>,
  { validFor, dryRun }: ImportFlags,
): Generator<string> {
  if (bySource.size === 0)
    yield 'Consul shows no services. It hides the services that CONSUL_HTTP_TOKEN must not read.';
  for (const [source, skipped] of bySource) {
    if (source === undefined) continue;
    yield `The import skips the instances that the source ${source} already has ${namesText(skipped.map(({ id }) => id))}.`;
  }
  const copies = bySource.get(undefined) ?? [];
  for (const { id, node, warnings } of copies) yield* warnings.map((warning) => `${id} on ${node}: ${warning}`);
  if (copies.some(({ status_only }) => status_only.length > 0)) {
    yield `A copied status becomes critical after ${validFor}, unless you repeat the import.`;
  }
  if (!copies.some(({ probed }) => probed.length > 0)) return;
  yield "Consul does not show the headers, TLS options, thresholds and removal times of an agent's checks, so they are not copied. If Consul shows no interval, the copy has 10 s.";
  if (dryRun) yield 'A dry run does not find out whether members may probe the targets: see docs/checks.md#targets.';
}
