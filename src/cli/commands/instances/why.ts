import type { Explanation, Fact } from '../../../shared/model/causes/explanation.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import { addConnectionOptions, type ConnectionFlags, clientFor } from '../../options/connection-options.ts';
import { once } from '../../options/flag-values.ts';
import { parseTimeMs, timeExamples } from '../../options/points-in-time.ts';
import { type CommandIo, widthOf } from '../../terminal/command-io.ts';
import { CommandError, exitCodes } from '../../terminal/exit-codes.ts';
import type { CommandWithHelp } from '../../terminal/help.ts';
import {
  type Column,
  localTime,
  paint,
  printable,
  renderData,
  renderDuration,
  renderTable,
  withLocalTimes,
  wrap,
} from '../../terminal/output.ts';

interface WhyFlags extends ConnectionFlags {
  readonly at?: string;
  readonly environment?: string;
  readonly stale?: boolean;
}

const columns: readonly Column<Fact>[] = [
  { title: 'TIME', value: ({ at }) => localTime(at) },
  { title: 'KIND', value: ({ kind }) => kind, colour: ({ kind }) => (kind === 'evidence' ? 'red' : null) },
  { title: 'WHAT HAPPENED', value: factText },
];

export function addWhyCommand(program: CommandWithHelp, io: CommandIo): void {
  const command = program
    .command('why')
    .argument('<NAME>', 'name of the service')
    .summary('explain why a service is down, or was down')
    .description(
      'Explains the current or latest outage of a service: when it began, the first evidence, what changed shortly before, ' +
        'and which services were affected. For a service with candidates, it also says which instance leads. ' +
        'It states first what the history has recorded, and calls a guess likely. Times without a zone are local.',
    )
    .option('--at <TIME>', `explain the outage at this time, such as ${timeExamples}`, once)
    .option('--environment <NAME>', 'consider only the instances of this environment', once)
    .option('--stale', 'also works while the registry has no leader; the latest changes can be missing');
  addConnectionOptions(command, ['lines', 'json', 'yaml'])
    .addExamples(`
  $ chora-manifest why billing
  $ chora-manifest why billing --at "yesterday 23:30" --environment production
  $ chora-manifest why billing --json | jq -r .cause
`)
    .action((name: string, flags: WhyFlags) => why(name, flags, io));
}

async function why(name: string, flags: WhyFlags, io: CommandIo): Promise<void> {
  const at = flags.at === undefined ? undefined : new Date(parseTimeMs(flags.at, '--at')).toISOString();
  const client = await clientFor(flags);
  const explanation = await client
    .why(name, { at, environment: flags.environment }, { consistency: flags.stale ? 'stale' : undefined })
    .catch((error: unknown) => {
      if (!(error instanceof RegistryError) || error.code !== 'not_found') throw error;
      const hint = `upgrade the registry, or run "chora-manifest history ${name}"`;
      throw new CommandError(
        'this member runs an earlier release, which cannot explain outages',
        exitCodes.failure,
        hint,
      );
    });
  io.write((await renderData(explanation, flags.output)) ?? render(explanation, io));
}

function render({ summary, began_at, ended_at, facts, affected, leaders = [] }: Explanation, io: CommandIo): string {
  const width = widthOf(io);
  const lasted = began_at && ended_at ? renderDuration((Date.parse(ended_at) - Date.parse(began_at)) / 1_000) : '';
  const details = [
    ['Began:', began_at && localTime(began_at)],
    ['Ended:', ended_at && `${localTime(ended_at)}${lasted && `, after ${lasted}`}`],
    ['Affected:', affected.join(', ')],
    ...leaders.map(({ text }) => ['Leader:', withLocalTimes(text)]),
  ].flatMap(([label = '', text]) => (text ? [`${label.padEnd(10)}${wrap(printable(text), 10, width)}`] : []));
  const headline = withLocalTimes(summary);
  const paragraphs = [
    paint(wrap(printable(headline), 0, width), 'bold', io.colour),
    details.join('\n'),
    facts.length === 0 ? '' : renderTable(columns, facts, io.colour, width),
  ];
  return `${paragraphs.filter(Boolean).join('\n\n')}\n`;
}

/** Adds the actor, unless the sentence already names the actor. */
function factText({ text, actor }: Fact): string {
  return `${withLocalTimes(text)}${!actor || text.includes(actor) ? '' : ` (by ${actor})`}`;
}
