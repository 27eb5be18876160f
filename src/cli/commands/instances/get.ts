import type { RegistryCalls } from '../../../client/calls/registry-calls.ts';
import { whereOf } from '../../../client/discovery/own-environment.ts';
import { nearestDatacenter } from '../../../shared/replicated/datacenters.ts';
import { allEnvironments, isFurther, withLongNames } from '../../../shared/replicated/environment-names.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { InstanceFilter } from '../../../shared/replicated/queries/catalog-queries.ts';
import { includedEnvironmentOf } from '../../options/command-environment.ts';
import { addConnectionOptions, type ConnectionFlags, clientFor } from '../../options/connection-options.ts';
import { addFilterOptions } from '../../options/filter-options.ts';
import { nameAndIdOf } from '../../options/flag-values.ts';
import type { CommandIo } from '../../terminal/command-io.ts';
import { noteCopyAge } from '../../terminal/copy-age.ts';
import { CommandError, exitCodes } from '../../terminal/exit-codes.ts';
import type { CommandWithHelp } from '../../terminal/help.ts';
import { recordFormats, renderRecords } from '../../terminal/records.ts';

interface GetFlags extends ConnectionFlags {
  readonly leader?: boolean;
  readonly environment?: string;
  readonly datacenter?: string;
}

export function addGetCommand(program: CommandWithHelp, io: CommandIo): void {
  addConnectionOptions(addFilterOptions(program.command('get'), ['leader', 'environment', 'datacenter']), recordFormats)
    .argument('<NAME>', 'name of the service, or NAME/ID')
    .argument('[ID]', 'id of one instance')
    .description('Shows the instances of one service, healthy ones first. With an ID, shows only that instance.')
    .addExamples(`
  $ chora-manifest get billing
  $ chora-manifest get billing billing-1 -o yaml
  $ chora-manifest get billing --leader --environment production
  $ chora-manifest get billing --datacenter nearest

  The address of an instance to call, for a script; the output is empty if every instance has failed or drains:
  $ chora-manifest list billing --status serving -o json | jq -r '.[0].interfaces.REST // empty'
`)
    .action((name: string, id: string | undefined, flags: GetFlags) => get(...nameAndIdOf(name, id), flags, io));
}

async function get(name: string, id: string | undefined, flags: GetFlags, io: CommandIo): Promise<void> {
  const client = await clientFor(flags);
  const { leader, environment, datacenter } = withLongNames(flags);
  const filter = { instance_id: id, leader, environment, datacenter };
  const sent = { ...filter, include_environment: includedEnvironmentOf(filter) };
  const { value: records, copy_age } = await client.calls.getInstances(name, sent);
  noteCopyAge(io, copy_age);
  if (records.length === 0) {
    const what =
      id === undefined ? `No instance of the service '${name}'` : `No instance '${id}' of the service '${name}'`;
    const message = `${what} is ${leader ? 'the leader' : 'registered'}${whereOf(filter, environment)}.`;
    const hint = leader || datacenter !== undefined ? null : await hintElsewhere(client.calls, name, filter);
    if (hint !== null) throw new CommandError(`${message} [service_not_found]`, exitCodes.notFound, hint);
    throw new RegistryError('service_not_found', message);
  }
  io.write(await renderRecords(records, flags.output, io.colour, id === undefined ? records : records[0]));
}

async function hintElsewhere(calls: RegistryCalls, name: string, filter: InstanceFilter): Promise<string | null> {
  const hints = await Promise.all([hintAtEnvironments(calls, name, filter), hintAtRegions(calls, name, filter)]);
  return hints[0] ?? hints[1];
}

/** Returns `null` if no further environment has the service, or if the registry does not say so within a second. */
async function hintAtEnvironments(calls: RegistryCalls, name: string, asked: InstanceFilter): Promise<string | null> {
  if (asked.environment !== undefined || asked.instance_id !== undefined) return null;
  const filter = { include_environment: allEnvironments };
  const found = await calls.getInstances(name, filter, { timeoutMs: 1_000 }).catch(() => null);
  const environment = found?.value.map(({ metadata }) => metadata.environment).find(isFurther);
  return environment ? `the service runs in ${environment}; to look there, add --environment ${environment}` : null;
}

/** Returns `null` if no other region has such an instance, or if the registry does not say so within a second. */
async function hintAtRegions(calls: RegistryCalls, name: string, local: InstanceFilter): Promise<string | null> {
  const filter = { ...local, datacenter: nearestDatacenter };
  const found = await calls.getInstances(name, filter, { timeoutMs: 1_000 }).catch(() => null);
  const region = found?.value[0]?.datacenter;
  return region ? `the region ${region} has this service; to look there, add --datacenter ${region}` : null;
}
