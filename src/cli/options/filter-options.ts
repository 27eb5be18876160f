import { Option } from 'commander';
import { filterHelp } from '../../shared/model/queries/filter-help.ts';
import {
  type FilterParameter,
  filterParameters,
  instanceFilters,
  serviceFilters,
} from '../../shared/model/queries/query-parameters.ts';
import { nearestDatacenter } from '../../shared/replicated/datacenters.ts';
import { withLongNames } from '../../shared/replicated/environment-names.ts';
import type { InstanceFilter } from '../../shared/replicated/queries/catalog-queries.ts';
import { usageError } from '../terminal/exit-codes.ts';
import type { CommandWithHelp } from '../terminal/help.ts';
import { collect, once, parsePair, withoutCommas } from './flag-values.ts';

/** The values of the filter options, by flag. */
export interface FilterFlags {
  readonly service?: readonly string[];
  readonly tag?: readonly string[];
  readonly interface?: string;
  readonly metadata?: readonly string[];
  readonly datacenter?: string;
  readonly includeEnvironment?: string;
}

const filtersHeading = 'Filters:';

/** "Region" has two meanings, so in a command with both options, the help of each option names the other option. */
const otherMeanings: Readonly<Partial<Record<FilterParameter, string>>> = {
  region: '; to read a peer region, use --datacenter',
  datacenter: '; to filter by the region in the metadata, use --region',
};

/** @param filters the filters that get an option; by default, all filters do */
export function addFilterOptions(
  command: CommandWithHelp,
  filters: readonly FilterParameter[] = [...serviceFilters, ...instanceFilters],
): CommandWithHelp {
  command.optionsGroup(filtersHeading);
  for (const filter of filters) {
    const { option, ...facts } = filterHelp[filter];
    const description = facts.description + ((filters.includes('region') && otherMeanings[filter]) || '');
    const flags = `--${option.flag} <${option.value}>`;
    // The filter for leaders is a switch, because an optional value would take the name of a service that follows it.
    if (filter === 'leader') command.option('--leader', 'only the elected leaders of services');
    else if (facts.repeatable) command.option(flags, description, collect);
    else command.option(flags, description, once);
  }
  return command.optionsGroup('Options:');
}

/** Adds the options of a command that shows changes. Such a command takes all filters, but not the nearest region. */
export function addChangeFilterOptions(command: CommandWithHelp): CommandWithHelp {
  const others = [...serviceFilters, ...instanceFilters].filter((filter) => filter !== 'datacenter');
  const description = `the region to read instead of the local one: its name, or all (or *) for all regions${otherMeanings.datacenter}`;
  const datacenter = new Option('--datacenter <NAME>', description).argParser(once).helpGroup(filtersHeading);
  return addFilterOptions(command, others).addOption(datacenter);
}

/**
 * Works like `filterFrom` for a command that shows changes.
 * @throws CommandError
 */
export function changeFilterFrom(flags: FilterFlags, names: readonly string[]): InstanceFilter {
  if (flags.datacenter !== nearestDatacenter) return filterFrom(flags, names);
  throw usageError(
    '--datacenter nearest cannot select changes, because the nearest region depends on the moment',
    'use --datacenter all for the changes of all regions, or "get NAME --datacenter nearest" for the present choice',
  );
}

/**
 * Builds the filter of a query from the options. The registry validates the values, and its errors list the valid
 * values.
 * @param names services given as arguments, in addition to `--service`
 * @throws CommandError
 */
export function filterFrom(flags: FilterFlags, names: readonly string[] = []): InstanceFilter {
  withoutCommas(flags.tag, '--tag');
  // `register --interface` takes TYPE=ADDRESS, so users are likely to try that form in this filter, too.
  if (flags.interface?.includes('=')) {
    throw usageError('--interface takes only the type here, such as REST');
  }
  const values = new Map<string, unknown>(Object.entries(flags));
  const metadata: [string, unknown][] = (flags.metadata ?? []).map((pair) =>
    parsePair(pair, '--metadata', 'KEY=VALUE, such as zone=b'),
  );
  const filter: Partial<Record<keyof InstanceFilter, unknown>> = {};
  for (const parameter of Object.keys(filterParameters) as FilterParameter[]) {
    const { field } = filterParameters[parameter];
    const { option } = filterHelp[parameter];
    const value = values.get(option.flag.replace(/-(.)/g, (_, letter: string) => letter.toUpperCase()));
    if (value === undefined || parameter === 'metadata.KEY') continue;
    if (field === 'metadata') metadata.push([parameter, value]);
    else filter[field] = value;
  }
  if (new Set(metadata.map(([key]) => key)).size < metadata.length) {
    throw usageError('--metadata cannot be repeated for the same key');
  }
  if (names.length > 0) filter.services = [...(flags.service ?? []), ...names];
  return withLongNames({ ...filter, metadata: Object.fromEntries(metadata) }) as InstanceFilter;
}
