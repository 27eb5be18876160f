import { checkedEnvironment } from '../../../client/discovery/own-environment.ts';
import type { ManifestClient } from '../../../client/manifest-client.ts';
import { movedCallersText } from '../../../shared/model/moved-callers.ts';
import { allEnvironments, isPreview } from '../../../shared/replicated/environment-names.ts';
import type { ExpectationResult } from '../../../shared/replicated/expectation.ts';
import { assumedEnvironment, type InstanceRecord } from '../../../shared/replicated/records.ts';
import { environmentOfCommand } from '../../options/command-environment.ts';
import { addConnectionOptions, type ConnectionFlags, clientFor } from '../../options/connection-options.ts';
import { once, parseWholeNumber } from '../../options/flag-values.ts';
import type { CommandIo } from '../../terminal/command-io.ts';
import { usageError } from '../../terminal/exit-codes.ts';
import type { CommandWithHelp } from '../../terminal/help.ts';
import { printable, renderData } from '../../terminal/output.ts';

interface ExpectFlags extends ConnectionFlags {
  readonly environment?: string;
}

export function addExpectCommand(program: CommandWithHelp, io: CommandIo): void {
  addConnectionOptions(program.command('expect'))
    .argument('<NAME>', 'name of the service')
    .argument('<COUNT>', 'how many instances should serve; 0 retires the service')
    .description(
      'Sets the usual number of instances of a service, which ends the alarm for lost instances that you will not replace. ' +
        'If fewer instances serve than COUNT, the others count as failed after ten minutes. Later starts and stops change the number again, ' +
        'so use the metadata key min_up for a lasting minimum. The command starts and stops nothing. ' +
        'Production or a preview can keep the name of a service without an instance. The count 0 releases that name, and warns if this moves callers to another environment.',
    )
    .option('--environment <NAME>', 'the environment of the service; production by default', once)
    .addExamples(`
  $ chora-manifest expect billing 2
  $ chora-manifest expect billing 0 --environment staging
  $ chora-manifest expect billing 0 --environment pr-12-on-staging

With MANIFEST_ENVIRONMENT outside production, the count 0 needs --environment.
`)
    .action((name: string, count: string, flags: ExpectFlags) =>
      expect(name, parseWholeNumber(count, 'COUNT', 0), flags, io),
    );
}

async function expect(name: string, count: number, flags: ExpectFlags, io: CommandIo): Promise<void> {
  if (count === 0 && flags.environment === undefined) refuseOutsideProduction(name);
  const environment = checkedEnvironment(flags.environment ?? assumedEnvironment, '--environment');
  const client = await clientFor(flags);
  // A token may have the right to write a service without the right to read it.
  const before = count === 0 ? await readInventory(client, name).catch(() => []) : [];
  const result = await client.expect({ name, count, environment });
  io.write((await renderData(result, flags.output)) ?? `${printable(resultText(result))}\n`);
  const moved = movedCallersText(before, environment);
  if (moved) io.writeError(`warning: ${printable(moved)}\n`);
  // The number is already stored, so a failed read must not fail the command.
  const explanation = await client.why(name, { environment }).catch(() => undefined);
  if (explanation?.verdict?.needs_attention)
    io.writeError(`warning: ${printable(`${name} still needs attention. ${explanation.summary}`)}\n`);
}

async function readInventory({ calls }: ManifestClient, name: string): Promise<readonly InstanceRecord[]> {
  return (await calls.getInstances(name, { include_environment: allEnvironments })).value;
}

/** The count 0 releases the name in production, which would send production's callers to staging during an outage. */
function refuseOutsideProduction(name: string): void {
  const own = environmentOfCommand();
  if (own === undefined) return;
  throw usageError(
    printable(`MANIFEST_ENVIRONMENT is ${own}, but this would retire ${name} in production, so nothing was changed`),
    `add --environment ${own}, or --environment production if you mean production`,
  );
}

function resultText({ name, environment, count, serving }: ExpectationResult): string {
  if (isPreview(environment)) return `${environment} no longer keeps the name ${name}`;
  if (count === 0 && serving === 0) return `retired ${name} in ${environment}`;
  const stated = `expecting ${count} ${count === 1 ? 'instance' : 'instances'} of ${name} in ${environment}`;
  const surplus = serving > count ? '; instances that still serve in ten minutes count as usual again' : '';
  return `${stated}, and ${serving} ${serving === 1 ? 'serves' : 'serve'}${surplus}`;
}
