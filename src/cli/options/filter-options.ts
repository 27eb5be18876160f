import type { Command } from 'commander';
import {
  type FilterParameter,
  filterParameters,
  instanceFilters,
  serviceFilters,
} from '../../model/queries/query-parameters.ts';
import type { InstanceFilter } from '../../model/service.ts';
import { CommandError, exitCodes } from '../terminal/exit-codes.ts';
import { collect, once, pairOf, withoutCommas } from './flag-values.ts';

/** The values of the filter options, by flag. */
export interface FilterFlags {
  readonly service?: readonly string[];
  readonly tag?: readonly string[];
  readonly interface?: string;
  readonly metadata?: readonly string[];
}

/** @param filters the filters that get an option; by default, all filters do */
export function addFilterOptions(
  command: Command,
  filters: readonly FilterParameter[] = [...serviceFilters, ...instanceFilters],
): Command {
  for (const filter of filters) {
    const { option, description, ...facts } = filterParameters[filter];
    const flags = `--${option.flag} <${option.value}>`;
    // The filter for leaders is a switch, because an optional value would take the name of a service that follows it.
    if (filter === 'leader') command.option('--leader', 'only the elected leaders of services');
    else if ('repeatable' in facts) command.option(flags, description, collect);
    else command.option(flags, description, once);
  }
  return command;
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
    throw new CommandError('--interface takes only the type here, such as REST', exitCodes.usage);
  }
  const values = new Map<string, unknown>(Object.entries(flags));
  const metadata: [string, unknown][] = (flags.metadata ?? []).map((pair) =>
    pairOf(pair, '--metadata', 'KEY=VALUE, such as zone=b'),
  );
  const filter: Partial<Record<keyof InstanceFilter, unknown>> = {};
  for (const [parameter, { field, option }] of Object.entries(filterParameters)) {
    const value = values.get(option.flag);
    if (value === undefined || parameter === 'metadata.KEY') continue;
    if (field === 'metadata') metadata.push([parameter, value]);
    else filter[field] = value;
  }
  if (new Set(metadata.map(([key]) => key)).size < metadata.length) {
    throw new CommandError('--metadata cannot be repeated for the same key', exitCodes.usage);
  }
  if (names.length > 0) filter.services = [...(flags.service ?? []), ...names];
  return { ...filter, metadata: Object.fromEntries(metadata) } as InstanceFilter;
}
