import type { AuditEntry, AuditPage } from '../../../shared/model/access/audit-service.ts';
import { askAsOperator } from '../../cluster/operator-call.ts';
import { addOperatorOptions, type OperatorFlags } from '../../cluster/operator-options.ts';
import { parseWholeNumber } from '../../options/flag-values.ts';
import { parseTimeMs, timeExamples } from '../../options/points-in-time.ts';
import type { CommandIo } from '../../terminal/command-io.ts';
import { CommandError, exitCodes } from '../../terminal/exit-codes.ts';
import type { CommandWithHelp } from '../../terminal/help.ts';
import { type Column, type OutputFormat, outputOption, renderData, renderTable } from '../../terminal/output.ts';

interface AuditFlags extends OperatorFlags {
  readonly since?: string;
  readonly limit: string;
  readonly output: OutputFormat;
}

/** A member returns at most this many entries in one response. */
const maxPerPage = 1_000;

const columns: readonly Column<AuditEntry>[] = [
  { title: 'TIME', value: ({ at }) => at },
  { title: 'OPERATION', value: ({ operation }) => operation },
  { title: 'TARGET', value: ({ target }) => target || '-' },
  { title: 'IDENTITY', value: ({ identity }) => identity },
  { title: 'ADDRESS', value: ({ address }) => address },
  { title: 'MEMBER', value: ({ member }) => member },
  {
    title: 'RESULT',
    value: ({ result, error, count }) => `${result}${error ? ` (${error})` : ''}${count > 1 ? `, ${count} times` : ''}`,
    colour: ({ result }) => (result === 'done' ? null : result === 'refused' ? 'red' : 'yellow'),
  },
];

export function addAuditCommand(program: CommandWithHelp, io: CommandIo): void {
  addOperatorOptions(program.command('audit'))
    .description(
      'Shows the admin operations of the whole cluster, latest first: who asked, from which address, and with which result. ' +
        'It needs the cluster secret, or a token with the right "admin".',
    )
    .option('--since <TIME>', `show only entries from this time on, such as ${timeExamples}`)
    .option('--limit <COUNT>', 'show at most this many entries', '100')
    .addOption(outputOption(['table', 'json', 'yaml']))
    .addExamples(`
  $ chora-manifest audit --cluster-secret-file cluster-secret
  $ chora-manifest audit --since 24h --limit 5000 --output json --cluster-secret-file cluster-secret

"chora-manifest history" shows who changed an instance.
`)
    .action(async (flags: AuditFlags) => {
      const { entries, next } = await latestEntries(flags);
      io.write((await renderData(entries, flags.output)) ?? `${renderTable(columns, entries, io.colour)}\n`);
      if (next !== undefined) io.writeError('note: the audit has earlier entries. Raise --limit to see them.\n');
    });
}

/** Reads pages until --limit is reached, and returns them as one page. */
async function latestEntries(flags: AuditFlags): Promise<AuditPage> {
  const limit = parseWholeNumber(flags.limit, '--limit', 1);
  const since = flags.since === undefined ? {} : { since: new Date(parseTimeMs(flags.since, '--since')).toISOString() };
  const entries: AuditEntry[] = [];
  let next: number | undefined;
  do {
    const query = new URLSearchParams({ ...since, limit: String(Math.min(maxPerPage, limit - entries.length)) });
    if (next !== undefined) query.set('before', String(next));
    const page = await askAsOperator<AuditPage>(flags, { method: 'GET', path: '/v1/audit', query }).catch(
      explainNotFound,
    );
    entries.push(...page.entries);
    next = page.next;
  } while (next !== undefined && entries.length < limit);
  return { entries, next };
}

function explainNotFound(error: unknown): never {
  if (!(error instanceof CommandError) || error.exitCode !== exitCodes.notFound) throw error;
  throw new CommandError('this address has no audit: it is a gateway', exitCodes.failure, 'set --url to a member');
}
