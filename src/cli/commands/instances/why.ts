import { formatDuration, formatList, formatLocalTime } from '../../../shared/base/text/formats.ts';
import { joinPhrases, writeLocally } from '../../../shared/base/text/phrases.ts';
import { type Explanation, listRows, type ShownRow } from '../../../shared/model/causes/explanation.ts';
import { environmentOfReport } from '../../options/command-environment.ts';
import { addConnectionOptions, type ConnectionFlags, clientFor } from '../../options/connection-options.ts';
import { once } from '../../options/flag-values.ts';
import { parseTimeMs, timeExamples } from '../../options/points-in-time.ts';
import { type CommandIo, widthOf } from '../../terminal/command-io.ts';
import type { CommandWithHelp } from '../../terminal/help.ts';
import { type Column, paint, printable, renderData, renderTable, wrap } from '../../terminal/output.ts';

interface WhyFlags extends ConnectionFlags {
  readonly at?: string;
  readonly environment?: string;
  readonly stale?: boolean;
}

const showTime = (time: string): string => formatLocalTime(time, Date.now());

const columns: readonly Column<ShownRow>[] = [
  { title: 'TIME', value: ({ at, until = at }) => [...new Set([at, until].map(showTime))].join('–') },
  { title: 'SUBJECT', value: ({ subject }) => subject },
  { title: 'BY', value: ({ actor, actors = actor ? [actor] : [] }) => formatList(actors, { most: 1 }) },
  { title: 'CHANGE', value: ({ text }) => text },
];

export function addWhyCommand(program: CommandWithHelp, io: CommandIo): void {
  const command = program
    .command('why')
    .argument('<NAME>', 'name of the service')
    .description(
      'Explains the current or latest outage of a service: when it began, the first evidence, a table of what changed ' +
        'shortly before and during the problem, and which services were affected. For a service with candidates, it also says which instance leads. ' +
        'It states first what the history has recorded, and calls a guess likely. Times without a zone are local.',
    )
    .option('--at <TIME>', `explain the outage at this time, such as ${timeExamples}`, once)
    .option(
      '--environment <NAME>',
      'consider only the instances that a caller in this environment reaches (default: MANIFEST_ENVIRONMENT)',
      once,
    )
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
  const environment = environmentOfReport(flags.environment);
  const client = await clientFor(flags);
  const explanation = await client.why(name, { at, environment }, { consistency: flags.stale ? 'stale' : undefined });
  io.write((await renderData(explanation, flags.output)) ?? renderExplanation(explanation, io));
}

export function renderExplanation(explanation: Explanation, io: CommandIo): string {
  const { summary, statements, began_at, ended_at, affected, leaders = [], more_changes_since: since } = explanation;
  const width = widthOf(io);
  const rows = listRows(explanation).map((row) => ({ ...row, text: writeLocally(row) }));
  const lasted =
    began_at && ended_at && formatDuration((Date.parse(ended_at) - Date.parse(began_at)) / 1_000, 'compact');
  const details = [
    ['Began:', began_at && showTime(began_at)],
    ['Ended:', ended_at && `${showTime(ended_at)}${lasted ? `, after ${lasted}` : ''}`],
    ['Affected:', affected.join(', ')],
    ...leaders.map((leader) => ['Leader:', writeLocally(leader)]),
  ].flatMap(([label = '', text]) => (text ? [`${label.padEnd(10)}${wrap(printable(text), 10, width)}`] : []));
  const paragraphs = [
    paint(wrap(printable(writeLocally(joinPhrases(statements ?? [summary]))), 0, width), 'bold', io.colour),
    details.join('\n'),
    rows.length > 0 && renderTable(columns, rows, io.colour, width),
    since && `More changes: chora-manifest history --since "${formatLocalTime(since)}"`,
  ];
  return `${paragraphs.filter(Boolean).join('\n\n')}\n`;
}
