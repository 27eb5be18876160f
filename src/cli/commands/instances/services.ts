import { fetchPages } from '../../../client/calls/pages.ts';
import type { ManifestClient } from '../../../client/manifest-client.ts';
import { inParallel } from '../../../shared/base/in-parallel.ts';
import { namesWith } from '../../../shared/model/advice/advice-text.ts';
import { serviceFilters } from '../../../shared/model/queries/query-parameters.ts';
import type { ServiceSummary } from '../../../shared/model/service.ts';
import { countText, presumedOf, servingOf, verdictsOf } from '../../../shared/model/verdict.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import { statedVersion } from '../../../shared/replicated/nodes/instance-names.ts';
import type { InstanceFilter } from '../../../shared/replicated/queries/catalog-queries.ts';
import { inAllEnvironments } from '../../options/command-client.ts';
import { addConnectionOptions, type ConnectionFlags, clientFor } from '../../options/connection-options.ts';
import { addFilterOptions, type FilterFlags, filterFrom } from '../../options/filter-options.ts';
import { once } from '../../options/flag-values.ts';
import { type CommandIo, hint } from '../../terminal/command-io.ts';
import { noteCopyAge } from '../../terminal/copy-age.ts';
import type { CommandWithHelp } from '../../terminal/help.ts';
import { type Column, printable, renderData, renderTable } from '../../terminal/output.ts';
import { lostNameOf, lostNameTitle } from '../../terminal/records.ts';
import { colourOfState, stateText } from '../../terminal/verdicts.ts';

interface ServicesFlags extends ConnectionFlags, FilterFlags {}

/** Each kind of closing note names at most this many services. */
const maxNamed = 10;

const readsAtOnce = 8;

const columns: readonly Column<ServiceSummary>[] = [
  { title: 'NAME', value: ({ name }) => name },
  { title: 'STATUS', value: stateText, colour: colourOfState },
  {
    title: 'UP',
    value: ({ instances_up, verdict }) => String(verdict ? servingOf(verdict) - presumedOf(verdict) : instances_up),
  },
  { title: 'UNHEALTHY', value: ({ instances_unhealthy }) => String(instances_unhealthy) },
  { title: 'UNKNOWN', value: ({ instances_unknown }) => String(instances_unknown) },
  { title: 'DRAINING', value: ({ instances_draining }) => String(instances_draining) },
  { title: 'VERSIONS', value: ({ versions }) => versions.filter(statedVersion).join(',') || '-' },
];

const minimumColumn: Column<ServiceSummary> = {
  title: 'MIN UP',
  value: ({ verdict }) => String(verdict?.min_up ?? '-'),
};

export function addServicesCommand(program: CommandWithHelp, io: CommandIo): void {
  const command = program
    .command('services')
    .description(
      'Lists all services with the number of instances in each status and their versions, the newest first. STATUS is the verdict ' +
        'that "status" and "why" also give.',
    );
  addFilterOptions(command, [...serviceFilters, 'environment']).option(
    '--datacenter <NAME>',
    'the name of one region to read instead of the local one',
    once,
  );
  addConnectionOptions(command, ['table', 'json', 'yaml', 'name'])
    .addExamples(`
  $ chora-manifest services
  $ chora-manifest services --name bill

  The services that run several versions:
  $ chora-manifest services -o json | jq -r '.[] | select(.versions | length > 1) | .name'
`)
    .action((flags: ServicesFlags) => services(flags, io));
}

async function services(flags: ServicesFlags, io: CommandIo): Promise<void> {
  const { name, services: names, environment, datacenter } = filterFrom(flags);
  const client = await clientFor(flags);
  const found: ServiceSummary[] = [];
  let copyAge: number | undefined;
  for await (const { value, copy_age } of fetchPages((cursor) =>
    client.calls.catalog({ name, services: names, environment, datacenter, cursor }),
  )) {
    found.push(...value.services);
    copyAge = copy_age;
  }
  const lostNames =
    flags.output === 'table' ? await lostNamesOf(found, client, { environment, datacenter }) : undefined;
  io.write(
    (await renderData(found, flags.output)) ?? renderServices(found, flags.output === 'name', io.colour, lostNames),
  );
  noteCopyAge(io, copyAge);
  if (found.length === 0) hint(io, 'No matching services.\n');
  // The overview covers only the local region.
  if (flags.output !== 'table' || datacenter !== undefined) return;
  const notes = [...(await notesOnAbsent(client, { name, services: names, environment })), ...notesOnCounts(found)];
  for (const note of notes) io.writeError(`note: ${printable(note)}\n`);
}

/** Reads Consul's names for the services whose names have a run of hyphens, as a word outside ASCII leaves it. */
async function lostNamesOf(
  found: readonly ServiceSummary[],
  client: ManifestClient,
  filter: InstanceFilter,
): Promise<ReadonlyMap<string, string>> {
  const unreadable = found.filter(({ name }) => /^-|--|-$/.test(name));
  const entries = await inParallel(unreadable, readsAtOnce, async ({ name }) => {
    const { value } = await client.calls.list(inAllEnvironments({ ...filter, services: [name], limit: 1 }));
    return [name, value.instances.map(lostNameOf).join()] as const;
  });
  return new Map(entries.filter(([, lost]) => lost !== ''));
}

function notesOnCounts(found: readonly ServiceSummary[]): readonly string[] {
  const notes = found.flatMap(({ name, verdict }) =>
    (verdict ? verdictsOf(verdict) : []).flatMap((each) => {
      const count = countText(each);
      return count ? `${name}${each.environment ? ` in ${each.environment}` : ''}: ${count}` : [];
    }),
  );
  if (notes.length <= maxNamed) return notes;
  return [...notes.slice(0, maxNamed), `and ${notes.length - maxNamed} more; narrow the list with --name`];
}

/** Describes the services that are missed and have no instance. The table stays valid if the overview fails. */
async function notesOnAbsent(client: ManifestClient, filter: InstanceFilter): Promise<readonly string[]> {
  const isAsked = ({ service }: { readonly service: string }): boolean =>
    service.startsWith(filter.name ?? '') && (filter.services?.includes(service) ?? true);
  try {
    const { problems, vanished_services = [] } = await client.overview({ environment: filter.environment });
    const absent = problems.filter((each) => each.instances === 0 && isAsked(each)).map(({ service }) => service);
    const vanished = vanished_services.filter(isAsked);
    return [...(absent.length > 0 ? [absentText(absent)] : []), ...vanished.map(({ text }) => text)];
  } catch (error) {
    if (error instanceof RegistryError) return [];
    throw error;
  }
}

function absentText(absent: readonly string[]): string {
  const named = namesWith(absent.slice(0, maxNamed), 'needs attention and has', 'need attention and have');
  const more = absent.length > maxNamed ? `, like ${absent.length - maxNamed} more` : '';
  return `${named} no instance${more}; run "chora-manifest status" for details`;
}

export function renderServices(
  found: readonly ServiceSummary[],
  onlyNames: boolean,
  colour: boolean,
  lostNames?: ReadonlyMap<string, string>,
): string {
  if (found.length === 0) return '';
  const shown = found.some(({ verdict }) => verdict?.min_up) ? columns.toSpliced(3, 0, minimumColumn) : [...columns];
  if (lostNames?.size) shown.push({ title: lostNameTitle, value: ({ name }) => lostNames.get(name) ?? '' });
  return onlyNames
    ? found.map(({ name }) => `${printable(name)}\n`).join('')
    : `${renderTable(shown, found, colour)}\n`;
}
