import type { ManifestClient } from '../../../client/index.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import { BatchedWrites, parallelSteps } from '../../apply/batched-writes.ts';
import type { FileDifference } from '../../apply/changed-fields.ts';
import { readInputFiles } from '../../apply/input-files.ts';
import { entriesIn } from '../../apply/services-file.ts';
import { StepOrder } from '../../apply/step-order.ts';
import { nativeSteps, type Step, type StepOutcome } from '../../apply/steps.ts';
import { consulApiOfMembers } from '../../consul/connect.ts';
import { filesOfConsul, servicesInConsulFiles } from '../../consul/service-files.ts';
import { consulSteps } from '../../consul/service-steps.ts';
import { addConnectionOptions, type ConnectionFlags, clientFor, membersIn } from '../../options/connection-options.ts';
import { inBulk } from '../../terminal/bulk-work.ts';
import type { CommandIo } from '../../terminal/command-io.ts';
import { CommandError, commandErrorOf, usageError } from '../../terminal/exit-codes.ts';
import type { CommandWithHelp } from '../../terminal/help.ts';
import { printable, renderData } from '../../terminal/output.ts';

interface ApplyFlags extends ConnectionFlags {
  readonly dryRun?: boolean;
}

type NamedOutcome = StepOutcome & Pick<Step, 'name' | 'id'>;

/** These errors concern one entry only, so the command continues with the next. */
const rejections: ReadonlySet<string> = new Set([
  'validation_error',
  'payload_too_large',
  'dependency_not_found',
  'forbidden',
  'source_conflict',
]);

export function addApplyCommand(program: CommandWithHelp, io: CommandIo): void {
  const command = program
    .command('apply')
    .argument('<FILE...>', 'YAML, JSON or HCL file with services, a directory of such files, or - for standard input')
    .description(
      'Registers services that cannot register themselves, such as a database. They need no heartbeats. They stay until you ' +
        'deregister them, even if you remove them from the file. You can repeat the command: an unchanged entry changes nothing. ' +
        'The command also reads the service files of Consul, in JSON or HCL.',
    )
    .option('--dry-run', 'show what would change, and change nothing; does not check your rights');
  addConnectionOptions(command)
    .addExamples(`
  $ chora-manifest apply services.yaml --dry-run
  $ chora-manifest apply services.yaml
  $ chora-manifest apply /etc/consul.d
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
      checks: [{ type: http, target: /health, interval: 5s }]

The default version is 0.0.0. Entries without an id are named postgres, postgres-2, and so on.
In a further environment, the ids have its name, as in postgres-staging-qa.
With MANIFEST_ENVIRONMENT outside production, each entry must name its environment. Only a preview is added by itself.
`)
    .action((paths: string[], flags: ApplyFlags) => apply(paths, flags, io));
}

async function apply(paths: readonly string[], flags: ApplyFlags, io: CommandIo): Promise<void> {
  const files = readInputFiles(paths, io);
  const urls = [...membersIn(flags).keys()];
  const ofConsul = filesOfConsul(files);
  const entries = entriesIn(files.filter((file) => !ofConsul.includes(file)));
  const { services, warnings } = servicesInConsulFiles(ofConsul);
  for (const warning of warnings) io.writeError(`warning: ${printable(warning)}\n`);
  if (ofConsul.length > 0 && entries.length + services.length === 0) {
    throw usageError("Consul's files define no service, so nothing was applied");
  }
  const steps = await atFirstMember(urls, flags, async (client, url) => {
    const api = await consulApiOfMembers([url], flags);
    return [
      ...(await nativeSteps(entries, client, new BatchedWrites(api, 'native'), flags.dryRun)),
      ...(await consulSteps(services, client, api)),
    ];
  });
  await carryOut(steps, flags, io);
}

/**
 * Calls `read` with the first member in --url that responds, and not with a random member. A health check of a local
 * address is tied to the member that registered it, so using another member would change the registration.
 */
async function atFirstMember<T>(
  [url = '', ...others]: readonly string[],
  flags: ConnectionFlags,
  read: (client: ManifestClient, url: string) => Promise<T>,
): Promise<T> {
  const client = await clientFor({ ...flags, url });
  try {
    return await read(client, url);
  } catch (error) {
    client.close();
    if (others.length === 0) throw error;
    return atFirstMember(others, flags, read);
  }
}

async function carryOut(steps: readonly Step[], flags: ApplyFlags, io: CommandIo): Promise<void> {
  const outcomes: NamedOutcome[] = [];
  const errors: CommandError[] = [];
  let isUncertain = false;
  const order = new StepOrder();
  const run = (step: Step): Promise<StepOutcome | CommandError> =>
    order
      .run(step, async () => (flags.dryRun ? step.predict() : step.write()))
      .catch((error: unknown) => {
        if (!(error instanceof RegistryError && rejections.has(error.code))) throw error;
        return commandErrorOf(error, flags.url, false);
      });
  const report = (result: StepOutcome | CommandError, { name, id, warning, hasHiddenParts }: Step) => {
    const key = printable(`${name}/${id}`);
    if (warning) io.writeError(`warning: ${key}: ${warning}\n`);
    if (result instanceof CommandError) {
      errors.push(result);
      io.writeError(`error: ${key}: ${printable(result.message)}\n`);
    }
    const outcome: StepOutcome =
      result instanceof CommandError ? { result: 'rejected', error: result.message } : result;
    const named = { name, id, ...outcome };
    outcomes.push(named);
    isUncertain ||= flags.dryRun === true && outcome.result === 'unchanged' && hasHiddenParts;
    if (flags.output === 'table') io.write(linesOf(named, flags));
  };
  try {
    await inBulk(steps[0]?.isRefusal ? steps.slice(0, 1) : steps, io, {
      unit: 'entries',
      limit: parallelSteps,
      run,
      report,
    });
  } finally {
    // A script must learn what was written, even if the registry fails halfway.
    io.write((await renderData(outcomes, flags.output)) ?? '');
  }
  if (isUncertain)
    io.writeError(
      'note: passwords, tokens and the headers and bodies of checks were not compared: no read returns them\n',
    );
  const [first] = errors;
  if (!first) return;
  const count = `${errors.length} of ${steps.length} ${steps.length === 1 ? 'entry' : 'entries'}`;
  throw new CommandError(
    `the registry ${flags.dryRun ? 'would reject' : 'rejected'} ${count}`,
    first.exitCode,
    first.hint,
  );
}

function linesOf({ name, id, result, changed = [], differences = [] }: NamedOutcome, { dryRun }: ApplyFlags): string {
  const fields = changed.length > 0 ? `: ${changed.join(', ')}` : '';
  const line = `${result} ${printable(`${name}/${id}`)}${fields}${dryRun ? ' (dry run)' : ''}\n`;
  return [line, ...differences.map(lineOf)].join('');
}

function lineOf({ field, from, to }: FileDifference): string {
  const [before, after] = [from, to].map((value) => JSON.stringify(value) ?? '(none)');
  return `  ${printable(`${field}: ${before} -> ${after}`)}\n`;
}
