import { formatDuration } from '../../../shared/base/text/formats.ts';
import { defaultDistance, localDatacenter } from '../../../shared/replicated/datacenters.ts';
import type { SourceRecord } from '../../../shared/replicated/sources/sources.ts';
import { addConnectionOptions, type ConnectionFlags, clientFor } from '../../options/connection-options.ts';
import { type CommandIo, hint, widthOf } from '../../terminal/command-io.ts';
import type { CommandWithHelp } from '../../terminal/help.ts';
import { type Column, renderData, renderTable } from '../../terminal/output.ts';
import { omissionsOf, stateColours } from './sources.ts';

/** One region. The cluster's own region has the state `local`, the distance 0 and no age. */
interface Region extends Pick<SourceRecord, 'name' | 'instances' | 'omitted'> {
  readonly distance: number;
  readonly state: SourceRecord['state'] | 'local';
  /** The seconds since the copy was last known to equal its region. */
  readonly age: number | null;
}

const columns: readonly Column<Region>[] = [
  { title: 'REGION', value: ({ name }) => name },
  { title: 'DISTANCE', value: ({ distance }) => String(distance) },
  {
    title: 'STATE',
    value: ({ state }) => state,
    colour: ({ state }) => (state === 'local' ? null : (stateColours[state] ?? null)),
  },
  { title: 'INSTANCES', value: ({ instances }) => String(instances) },
  { title: 'AGE', value: ({ age }) => (age === null ? '-' : formatDuration(age, 'compact')) },
];

export function addRegionsCommand(program: CommandWithHelp, io: CommandIo): void {
  const command = program
    .command('regions')
    .description(
      'Lists this region and its peer regions, with the nearest first. AGE is the time since the copy of a region was ' +
        'last known to equal that region. "sync manifest" adds a region, and "sources delete NAME" removes one.',
    );
  addConnectionOptions(command)
    .addExamples(`
  $ chora-manifest regions
  $ chora-manifest list --datacenter us
`)
    .action((flags: ConnectionFlags) => list(flags, io));
}

async function list(flags: ConnectionFlags, io: CommandIo): Promise<void> {
  const { calls } = await clientFor(flags);
  const { datacenter = localDatacenter } = await calls.status();
  const { total } = (await calls.list({ limit: 1 })).value;
  const { value: sources } = await calls.sources.list();
  const others = sources
    .filter(({ remote }) => remote)
    .map(({ name, distance = defaultDistance, state, instances, age, omitted }): Region => {
      return { name, distance, state, instances, age, ...(omitted && { omitted }) };
    })
    .sort((a, b) => a.distance - b.distance);
  const regions: Region[] = [{ name: datacenter, distance: 0, state: 'local', instances: total, age: null }, ...others];
  const table = `${renderTable(columns, regions, io.colour, widthOf(io))}\n${omissionsOf(others)}`;
  io.write((await renderData(regions, flags.output)) ?? table);
  if (others.length === 0) hint(io, 'This cluster copies no other region. "chora-manifest sync manifest" adds one.\n');
}
