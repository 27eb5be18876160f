import { type Command, CommanderError } from 'commander';
import { version } from '../shared/base/runtime/version.ts';
import { printableLines } from '../shared/base/text/printable.ts';
import { RegistryError } from '../shared/replicated/errors.ts';
import { OriginError } from '../sync/origin-error.ts';
import { hintForUnknown } from './command-hints.ts';
import { warningsAbout } from './options/option-warnings.ts';
import type { CommandIo } from './terminal/command-io.ts';
import {
  CommandEnded,
  CommandError,
  commandErrorOf,
  exitCodes,
  exitCodesTable,
  originExitCodes,
} from './terminal/exit-codes.ts';
import { CommandWithHelp } from './terminal/help.ts';
import { addJsonFlags } from './terminal/output.ts';

/** @param trailing the arguments after `--` */
type AddCommand = (program: CommandWithHelp, io: CommandIo, trailing: readonly string[]) => void;

/**
 * The commands, grouped as `--help` shows them. Each command is loaded on demand, because the modules of `serve` take longer to
 * load than `list` takes to run.
 */
const groups: Readonly<Record<string, Readonly<Record<string, () => Promise<AddCommand>>>>> = {
  Development: {
    dev: async () => (await import('./commands/cluster/dev.ts')).addDevCommand,
  },
  'Registering services': {
    register: async () => (await import('./commands/instances/register.ts')).addRegisterCommand,
    apply: async () => (await import('./commands/instances/apply.ts')).addApplyCommand,
    update: async () => (await import('./commands/instances/update.ts')).addUpdateCommand,
    drain: async () => (await import('./commands/instances/drain.ts')).addDrainCommand,
    deregister: async () => (await import('./commands/instances/deregister.ts')).addDeregisterCommand,
    expect: async () => (await import('./commands/instances/expect.ts')).addExpectCommand,
  },
  'Finding services': {
    list: async () => (await import('./commands/instances/list.ts')).addListCommand,
    services: async () => (await import('./commands/instances/services.ts')).addServicesCommand,
    search: async () => (await import('./commands/instances/search.ts')).addSearchCommand,
    get: async () => (await import('./commands/instances/get.ts')).addGetCommand,
    watch: async () => (await import('./commands/instances/watch.ts')).addWatchCommand,
    history: async () => (await import('./commands/instances/history.ts')).addHistoryCommand,
    why: async () => (await import('./commands/instances/why.ts')).addWhyCommand,
    wait: async () => (await import('./commands/instances/wait.ts')).addWaitCommand,
    graph: async () => (await import('./commands/instances/graph.ts')).addGraphCommand,
    previews: async () => (await import('./commands/instances/previews.ts')).addPreviewsCommand,
  },
  'Connecting other systems': {
    import: async () => (await import('./commands/instances/import.ts')).addImportCommand,
    sync: async () => (await import('./commands/sync/sync.ts')).addSyncCommand,
    sources: async () => (await import('./commands/sync/sources.ts')).addSourcesCommand,
    regions: async () => (await import('./commands/sync/regions.ts')).addRegionsCommand,
    mcp: async () => (await import('./commands/mcp.ts')).addMcpCommand,
    'xds-bootstrap': async () => (await import('./commands/xds/xds-bootstrap.ts')).addXdsBootstrapCommand,
  },
  Locks: {
    lock: async () => (await import('./commands/locks/lock.ts')).addLockCommand,
    locks: async () => (await import('./commands/locks/locks.ts')).addLocksCommand,
  },
  'Running servers': {
    setup: async () => (await import('./commands/cluster/setup.ts')).addSetupCommand,
    serve: async () => (await import('./commands/cluster/serve.ts')).addServeCommand,
    join: async () => (await import('./commands/cluster/join.ts')).addJoinCommand,
    agent: async () => (await import('./commands/agent.ts')).addAgentCommand,
    gateway: async () => (await import('./commands/cluster/gateway.ts')).addGatewayCommand,
  },
  Cluster: {
    status: async () => (await import('./commands/cluster/status.ts')).addStatusCommand,
    nodes: async () => (await import('./commands/cluster/nodes.ts')).addNodesCommand,
    doctor: async () => (await import('./commands/cluster/doctor.ts')).addDoctorCommand,
    member: async () => (await import('./commands/cluster/member.ts')).addMemberCommand,
    snapshot: async () => (await import('./commands/cluster/snapshot.ts')).addSnapshotCommand,
    recover: async () => (await import('./commands/cluster/snapshot.ts')).addRecoverCommand,
  },
  Access: {
    secret: async () => (await import('./commands/cluster/secret.ts')).addSecretCommand,
    token: async () => (await import('./commands/cluster/token.ts')).addTokenCommand,
    whoami: async () => (await import('./commands/cluster/whoami.ts')).addWhoAmICommand,
    audit: async () => (await import('./commands/cluster/audit.ts')).addAuditCommand,
    ca: async () => (await import('./commands/cluster/ca.ts')).addCaCommand,
  },
  Other: {
    completion: async () => {
      const { addCompletionCommand } = await import('./commands/completion.ts');
      return (program, io) => addCompletionCommand(program, io, () => createProgram(io));
    },
  },
};

const commands = new Map(
  Object.entries(groups).flatMap(([group, loaders]) =>
    Object.entries(loaders).map(([name, load]) => [name, { heading: `${group}:`, load }] as const),
  ),
);

/**
 * Runs one command and returns its exit code. It never throws.
 * @param args the command-line arguments, without the name of the program
 */
export async function runCommandLine(args: readonly string[], streams: CommandIo): Promise<number> {
  // Messages are escaped, because they quote records, files and responses that could contain terminal control
  // sequences.
  const io: CommandIo = { ...streams, writeError: (text) => streams.writeError(printableLines(text)) };
  let url = '';
  let isUrlGiven = false;
  try {
    const known = unknownCommandIn(args) ?? args;
    const program = await createProgram(io, known);
    program.hook('preAction', (_program, command) => {
      url = command.opts().url ?? '';
      isUrlGiven = command.getOptionValueSource('url') === 'cli';
      for (const warning of warningsAbout(command)) io.writeError(`warning: ${warning}\n`);
    });
    await program.parseAsync([...known], { from: 'user' });
    return exitCodes.ok;
  } catch (error) {
    if (error instanceof CommanderError && error.code === 'commander.unknownOption' && args[0]?.startsWith('-')) {
      io.writeError('hint: write options after the command, such as: chora-manifest list --url URL\n');
    }
    const hint = error instanceof CommanderError && error.code === 'commander.unknownCommand' && hintForUnknown(args);
    if (hint) io.writeError(`hint: ${hint}\n`);
    return report(error instanceof RegistryError ? commandErrorOf(error, url, isUrlGiven) : error, io);
  }
}

/** Removes the value from an "unknown option" error, because the value can be a secret and errors end up in logs. */
function withoutValue(error: string): string {
  return error.replace(/^(error: unknown option '--[^=']*)=.*'$/m, "$1'");
}

/**
 * If the command is unknown, returns only its name, so that Commander reports an error. For `help lst` or `lst --help`,
 * Commander would print the general help instead.
 */
function unknownCommandIn([first = '', second = '']: readonly string[]): readonly string[] | null {
  const name = first === 'help' ? second : first;
  return name === '' || name === 'help' || name.startsWith('-') || commands.has(name) ? null : [name];
}

/**
 * Builds the argument parser. If `args` begins with a known command, only that command is loaded, otherwise all
 * commands.
 */
export async function createProgram(io: CommandIo, args: readonly string[] = []): Promise<Command> {
  const program = new CommandWithHelp('chora-manifest')
    .description(
      'A strongly consistent service registry. Services register here, find each other and watch for changes.',
    )
    .version(version, '-V, --version', 'print the version')
    .helpOption('-h, --help', 'print this help')
    .configureOutput({ writeOut: (text) => io.write(text), writeErr: (text) => io.writeError(withoutValue(text)) })
    .exitOverride()
    .showSuggestionAfterError()
    // Options after the name of a command belong to that command: `register` has its own --version.
    .enablePositionalOptions()
    .addHelpText(
      'after',
      `
First steps:
  Start a registry with three members on this machine:
  $ chora-manifest dev

  In a second terminal:
  $ chora-manifest register hello --version 1.0.0 --interface REST=http://localhost:9000
  $ chora-manifest list                       find all instances
  $ chora-manifest get hello                  find one service
  $ chora-manifest watch                      show changes as they happen

  Keep a service registered while it runs:
  $ chora-manifest register hello --version 1.0.0 --interface REST=http://localhost:9000 --keep-alive -- node server.js

"chora-manifest COMMAND --help" shows the options of a command, with examples.
${exitCodesTable}`,
    );
  const wanted = commands.get(args[0] ?? '');
  const trailing = args.includes('--') ? args.slice(args.indexOf('--') + 1) : [];
  for (const { heading, load } of wanted ? [wanted] : commands.values()) {
    (await load())(program.commandsGroup(heading), io, trailing);
  }
  addJsonFlags(program);
  program.helpCommand('help [COMMAND]', 'print the help of a command');
  return program;
}

function report(error: unknown, io: CommandIo): number {
  // Commander has printed its message already.
  if (error instanceof CommanderError) return error.exitCode === 0 ? exitCodes.ok : exitCodes.usage;
  if (error instanceof CommandEnded) return error.exitCode;
  if (error instanceof CommandError || error instanceof OriginError) {
    io.writeError(`error: ${error.message}\n`);
    if (error.hint !== null) io.writeError(`hint: ${error.hint}\n`);
    return error instanceof OriginError ? originExitCodes[error.failure] : error.exitCode;
  }
  io.writeError(`error: ${error instanceof Error ? (error.stack ?? error.message) : String(error)}\n`);
  return exitCodes.failure;
}
