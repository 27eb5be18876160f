import type { Command } from 'commander';
import type { ManifestClient } from '../../../client/manifest-client.ts';
import { unservedText } from '../../../model/advice/unserved.ts';
import { RegistryError } from '../../../model/errors.ts';
import { defaultWeight } from '../../../model/maintenance.ts';
import type { MaintenanceResult } from '../../../model/records.ts';
import { nearestDatacenter } from '../../../model/regions/datacenters.ts';
import { chosenRecords } from '../../../model/traffic.ts';
import { type Verdict, verdictIn, verdictsOf } from '../../../model/verdict.ts';
import { addConnectionOptions, type ConnectionFlags, clientFor } from '../../options/connection-options.ts';
import { instanceOf, wholeNumberOf } from '../../options/flag-values.ts';
import type { CommandIo } from '../../terminal/command-io.ts';
import { CommandError, exitCodes, exitCodesHelp } from '../../terminal/exit-codes.ts';
import { printable, renderData } from '../../terminal/output.ts';

interface DrainFlags extends ConnectionFlags {
  readonly weight?: string;
  readonly reason?: string;
  readonly undo?: boolean;
}

/** An error message lists at most this many instance ids. */
const maxNamedIds = 5;

export function addDrainCommand(program: Command, io: CommandIo): void {
  addConnectionOptions(program.command('drain'))
    .argument('<NAME>', 'name of the service, or NAME/ID')
    .argument('[ID]', 'id of the instance (required without NAME/ID)')
    .summary('let clients use other instances, for example before a restart')
    .description(
      'Clients and DNS skip a draining instance while another instance of the service is up. Programs that use the API of ' +
        'Consul always skip it. The instance stays registered and finishes its requests. This lasts until you undo it, or until the instance is deregistered or removed.',
    )
    .option(
      '--weight <NUMBER>',
      `do not drain the instance, but change its share of the requests; the default is ${defaultWeight}`,
    )
    .option('--reason <TEXT>', 'why you do this, in at most 200 characters; "history" and "why" show it')
    .option('--undo', 'let clients use the instance again; its weight stays the same')
    .addHelpText(
      'after',
      `
Examples:
  $ chora-manifest drain billing billing-1 --reason "kernel update"
  $ chora-manifest drain billing billing-1 --undo

  Give a new version a tenth of the requests of the others:
  $ chora-manifest drain billing billing-2 --weight 10
${exitCodesHelp}`,
    )
    .action((name: string, id: string | undefined, flags: DrainFlags) => drain(...instanceOf(name, id), flags, io));
}

async function drain(name: string, id: string, flags: DrainFlags, io: CommandIo): Promise<void> {
  const client = await clientFor(flags);
  const update = { name, id, ...changesIn(flags), reason: flags.reason };
  const result = await client.setMaintenance(update).catch(async (error: unknown) => {
    if (!(error instanceof RegistryError) || error.code !== 'service_not_found') throw error;
    throw new CommandError(`${error.message} [${error.code}]`, exitCodes.notFound, await idsHint(client, name));
  });
  io.write((await renderData(result, flags.output)) ?? `${name}/${id} ${describe(result)}\n`);
  if (result.draining) await warnIfLast(client, name, id, io);
}

async function warnIfLast(client: ManifestClient, name: string, id: string, io: CommandIo): Promise<void> {
  const [{ value: instances }, { problems }] = await Promise.all([
    client.calls.getInstances(name, {}),
    client.overview(),
  ]);
  const { verdict, unserved } = problems.find(({ service }) => service === name) ?? {};
  const warnings: (string | null)[] = [];
  if (verdict) {
    warnings.push(drainWarningOf(name, verdict, instances.find((each) => each.id === id)?.metadata.environment));
  } else if (chosenRecords(instances, 'clients')[0]?.draining) {
    // A member of an earlier release gives no verdict.
    warnings.push(`no other instance of ${name} is up${effectOf(await failoverRegionOf(client, name))}`);
  }
  if (unserved) warnings.push(`${name} now has ${unservedText(unserved)}`);
  for (const warning of warnings) if (warning !== null) io.writeError(`warning: ${printable(warning)}\n`);
}

/** Returns the warning for a drain that has left an environment with only draining instances, and otherwise `null`. */
export function drainWarningOf(name: string, verdict: Verdict, environment = 'production'): string | null {
  const own = verdictIn(verdict, environment);
  if (own.state !== 'draining') return null;
  if (own.serving > 0)
    return `${name} is draining in ${environment}: only instances without an environment serve, so clients that are set to ${environment} still use a draining instance`;
  const serving = verdictsOf(verdict).flatMap((each) => (each.serving > 0 ? (each.environment ?? []) : []));
  if (serving.length === 0) return `no other instance of ${name} is up${effectOf(own.region)}`;
  const moved = `clients that name no environment move to ${serving.join(' and ')}`;
  return `${name} is draining in ${environment}: no other instance is up there, so ${moved}`;
}

function effectOf(region: string | undefined): string {
  const who = region
    ? ` in this region, so readers of the nearest region move to ${region}, and other clients`
    : ', so clients';
  return `${who} still use this one`;
}

/** Returns the other region that readers with `nearest` get. A release without regions refuses the question. */
async function failoverRegionOf(client: ManifestClient, name: string): Promise<string | undefined> {
  try {
    return (await client.getInstances(name, { datacenter: nearestDatacenter }))[0]?.datacenter;
  } catch (error) {
    if (error instanceof RegistryError) return undefined;
    throw error;
  }
}

function changesIn({ weight, undo }: DrainFlags): { readonly draining?: boolean; readonly weight?: number } {
  const share = weight === undefined ? {} : { weight: wholeNumberOf(weight, '--weight', 1) };
  if (undo) return { draining: false, ...share };
  return weight === undefined ? { draining: true } : share;
}

function describe({ draining, weight }: MaintenanceResult): string {
  const share = weight === defaultWeight ? '' : ` with weight ${weight}`;
  return draining ? `is draining${share}` : `is in use${share}`;
}

async function idsHint(client: ManifestClient, name: string): Promise<string> {
  const ids = (await client.getInstances(name)).map(({ id }) => id);
  if (ids.length === 0)
    return `no instance of ${name} is registered; run "chora-manifest services" to see all services`;
  const more = ids.length > maxNamedIds ? `, and ${ids.length - maxNamedIds} more` : '';
  return `the instances of ${name} are ${ids.slice(0, maxNamedIds).join(', ')}${more}`;
}
