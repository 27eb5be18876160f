import {
  type CreatedToken,
  rightsText,
  type TokenChangeRecord,
  type TokenRecord,
} from '../../../shared/model/access/token-service.ts';
import { undoneLimitCodes } from '../../../shared/model/advice/findings.ts';
import type { ClusterStatus } from '../../../shared/model/service.ts';
import type { Rights } from '../../../shared/replicated/access/tokens.ts';
import {
  findIneffective,
  parseRequest,
  parseTokenRequest,
  tokenName,
  tokenUpdate,
} from '../../../shared/replicated/validation/token-request.ts';
import { askAsOperator, callAsOperator } from '../../cluster/operator-call.ts';
import { addOperatorOptions, type OperatorFlags } from '../../cluster/operator-options.ts';
import { collect, parseDurationMs } from '../../options/flag-values.ts';
import { addRightOptions, itemsIn, type RightFlags, rightsIn, warnOfWriteToAll } from '../../options/right-flags.ts';
import type { CommandIo } from '../../terminal/command-io.ts';
import { usageError } from '../../terminal/exit-codes.ts';
import type { CommandWithHelp } from '../../terminal/help.ts';
import {
  type Column,
  type OutputFormat,
  outputOption,
  printable,
  renderData,
  renderTable,
} from '../../terminal/output.ts';

type OutputFlags = OperatorFlags & { readonly output: OutputFormat };

interface CreateFlags extends OutputFlags, RightFlags {
  readonly read?: true;
  readonly expires?: string;
}

interface UpdateFlags extends OutputFlags, RightFlags {
  readonly addWrite?: readonly string[];
  readonly clear?: readonly string[];
}

const fieldsOfFlags = new Map<string, keyof Rights>([
  ['write', 'write'],
  ['read-services', 'read_services'],
  ['environment', 'environments'],
  ['node', 'node'],
  ['read-keys', 'read_keys'],
  ['write-keys', 'write_keys'],
  ['source', 'sources'],
  ['backup', 'backup'],
  ['admin', 'admin'],
]);

const clearable = [...fieldsOfFlags.keys()].join(', ');

const tenYearsMs = 3_660 * 86_400_000;

const tokenColumns: readonly Column<TokenRecord>[] = [
  { title: 'NAME', value: ({ name }) => name },
  { title: 'RIGHTS', value: rightsText },
  { title: 'CREATED', value: ({ created_at }) => created_at },
  { title: 'EXPIRES', value: ({ expires_at }) => expires_at ?? 'never' },
  { title: 'LAST USED', value: ({ last_used_at }) => last_used_at ?? 'never' },
];

const changeColumns: readonly Column<TokenChangeRecord>[] = [
  { title: 'TIME', value: ({ at }) => at },
  { title: 'CHANGE', value: ({ type }) => type },
  { title: 'NAME', value: ({ name }) => name },
  { title: 'RIGHTS', value: rightsText },
  { title: 'BY', value: ({ actor }) => actor },
];

const example = (words: string): string => `  $ chora-manifest token ${words} --cluster-secret-file cluster-secret`;

const createExamples = `  A service that registers itself:
${example("create billing --write 'billing,billing-*'")}

  A client that only finds services:
  $ chora-manifest token create dashboard --read

  A service that sees only the services that it calls:
  $ chora-manifest token create web --write web --read-services 'billing,shared-*'

  A pipeline that may change every service in staging, for 90 days:
  $ chora-manifest token create ci --write '*' --environment staging --expires 90d

  The host agent of the machine db-1, which runs the service pg:
  $ chora-manifest token create db-1 --node db-1 --write pg

  A program that reads some keys and writes others:
  $ chora-manifest token create worker --read-keys config/ --write-keys jobs/

  A sync that holds the source prod-a:
  $ chora-manifest token create prod-a-sync --source prod-a --write '*'

  A job that saves backups:
  $ chora-manifest token create backups --backup

  An operator, for 12 hours:
  $ chora-manifest token create on-call --admin --expires 12h`;

export function addTokenCommand(program: CommandWithHelp, io: CommandIo): void {
  const token = program
    .command('token')
    .description('Manages the tokens of clients. It needs the cluster secret, or a token with the right "admin".')
    .addExamples(
      `\n  $ chora-manifest token create billing --write 'billing,billing-*'\n  $ chora-manifest token list\n`,
    );
  const add = (name: string, summary: string, description: string, examples: string) =>
    addOperatorOptions(token.command(name)).summary(summary).description(description).addExamples(`\n${examples}\n`);
  const addList = <Row>(command: CommandWithHelp, path: string, field: string, columns: readonly Column<Row>[]) =>
    command.addOption(outputOption(['table', 'json', 'yaml'])).action(async (flags: OutputFlags) => {
      const body = await askAsOperator<Record<string, Row[]>>(flags, { method: 'GET', path });
      const rows = body[field] ?? [];
      io.write((await renderData(rows, flags.output)) ?? `${renderTable(columns, rows, io.colour)}\n`);
    });

  const creating = add('create', 'create a token', 'Creates a token, and prints its secret once.', createExamples)
    .argument('<NAME>', 'name of the token, which appears in the history')
    .addOption(outputOption(['lines', 'json', 'yaml']))
    .option('--expires <TIME>', 'the token expires after this time, such as 12h or 90d')
    .optionsGroup('Rights:')
    .option(
      '--read',
      'allow only finding and watching all services; every token without --read-services has this right',
    )
    .action((name: string, flags: CreateFlags) => create(name, flags, io));
  addRightOptions(creating);
  const updating = add(
    'update',
    'change the rights of a token',
    'Changes the rights of a token, which keeps its secret and its expiry. Each flag replaces the right that it names, and the other rights stay.',
    '  $ chora-manifest token update host-db-1 --add-write web\n  $ chora-manifest token update ci --write billing --clear write-keys',
  )
    .argument('<NAME>', 'name of the token')
    .addOption(outputOption(['lines', 'json', 'yaml']))
    .optionsGroup('Rights:')
    .option('--add-write <PATTERN>', 'like --write, but the token keeps its other patterns', collect)
    .option('--clear <FLAG>', `remove the right or the limit of a flag: ${clearable}`, collect)
    .action((name: string, flags: UpdateFlags) => update(name, flags, io));
  addRightOptions(updating);
  addList(
    add('list', 'list the tokens', 'Lists the tokens with their rights and their last use.', example('list')),
    '/v1/tokens',
    'tokens',
    tokenColumns,
  );
  add('delete', 'delete a token', 'Deletes a token, and ends its watches and streams.', example('delete billing'))
    .argument('<NAME>', 'name of the token')
    .action(async (name: string, flags: OperatorFlags) => {
      await callAsOperator(flags, { method: 'DELETE', path: `/v1/tokens/${parseRequest(tokenName, name, 'NAME')}` });
      io.write(`The token ${name} is deleted.\n`);
      io.writeError(
        'Watches and xDS streams that use the token end now. An xDS client keeps calling the instances that it knows until you ' +
          'restart it with a new token. "chora-manifest status" names such clients.\n',
      );
    });
  addList(
    add(
      'history',
      'show who changed tokens',
      'Shows the latest 1,000 changes of tokens, latest first.',
      example('history'),
    ),
    '/v1/history/tokens',
    'changes',
    changeColumns,
  );
}

/** Creates a token. Only its secret goes to standard output, so that the user can redirect it to a file. */
async function create(name: string, flags: CreateFlags, io: CommandIo): Promise<void> {
  const { read, readServices, write = [], backup, readKeys, writeKeys, node } = flags;
  const { admin = false, expires } = flags;
  if (readServices && read) {
    throw usageError('--read allows reading all services, and --read-services only some', 'give only one of them');
  }
  const valid_seconds =
    expires === undefined ? undefined : Math.ceil(parseDurationMs(expires, '--expires', tenYearsMs) / 1_000);
  const body = { name, ...rightsIn(flags), write: itemsIn(write), admin, valid_seconds };
  const request = parseTokenRequest(body);
  const refusal = findIneffective(request, request);
  const alternative = refusal?.field === 'environments' ? " or --read-services 'PATTERN'" : '';
  if (refusal) throw usageError(refusal.message, `add --write 'PATTERN'${alternative}`);
  if (
    !read &&
    !readServices &&
    !admin &&
    !backup &&
    !readKeys &&
    !writeKeys &&
    node === undefined &&
    write.length === 0
  ) {
    throw usageError(
      'the token has no right',
      "add --read, --write 'PATTERN', --read-keys PREFIX, --write-keys PREFIX, --backup or --admin",
    );
  }
  const created = await askAsOperator<CreatedToken>(flags, { method: 'POST', path: '/v1/tokens', body });
  io.protectOutput?.();
  io.write((await renderData(created, flags.output)) ?? `${created.token}\n`);
  const until = created.expires_at ? ` until ${created.expires_at}` : '';
  io.writeError(`Created the token ${name} (${rightsText(created)})${until}. Save it now: it is not shown again.\n`);
  warnOfWriteToAll(created, io);
  if (created.read_services) await warnOfUndoneLimit(flags, io);
}

/** The token is already stored, so a failed read must not fail the command. */
async function warnOfUndoneLimit(flags: OperatorFlags, io: CommandIo): Promise<void> {
  const status = await askAsOperator<ClusterStatus>(flags, { method: 'GET', path: '/v1/cluster' }).catch(() => null);
  for (const { code, message } of status?.findings ?? []) {
    if (undoneLimitCodes.some((each) => each === code)) io.writeError(`warning: ${printable(message)}\n`);
  }
}

async function update(name: string, flags: UpdateFlags, io: CommandIo): Promise<void> {
  const body: Record<string, unknown> = { ...rightsIn(flags), add_write: flags.addWrite && itemsIn(flags.addWrite) };
  for (const flag of itemsIn(flags.clear ?? [])) {
    const field = fieldsOfFlags.get(flag);
    if (!field) throw usageError(`--clear takes one of ${clearable}`);
    if (body[field] !== undefined) throw usageError(`give either --${flag} or --clear ${flag}`);
    body[field] = null;
  }
  if (Object.values(body).every((value) => value === undefined)) {
    throw usageError('no change was given', "add a flag such as --add-write 'PATTERN'");
  }
  parseRequest(tokenUpdate, body);
  const path = `/v1/tokens/${parseRequest(tokenName, name, 'NAME')}`;
  const updated = await askAsOperator<TokenRecord>(flags, { method: 'PATCH', path, body });
  io.write(
    (await renderData(updated, flags.output)) ?? `The token ${name} now has these rights: ${rightsText(updated)}.\n`,
  );
  warnOfWriteToAll(updated, io);
  if (flags.readServices) await warnOfUndoneLimit(flags, io);
}
