import { type Command, CommanderError, type Option } from 'commander';
import { version } from '../shared/base/runtime/version.ts';
import { printableLines } from '../shared/base/text/printable.ts';
import { RegistryError } from '../shared/replicated/errors.ts';
import { OriginError } from '../sync/origin-error.ts';
import { hintForUnknown } from './command-hints.ts';
import { commands } from './command-table.ts';
import { addressOptions, secretOptions } from './options/connection-flags.ts';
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
    const hint = error instanceof CommanderError && unknownWordCodes.includes(error.code) && hintForUnknown(args);
    if (hint) io.writeError(`hint: ${hint}\n`);
    return report(error instanceof RegistryError ? commandErrorOf(error, url, isUrlGiven) : error, io);
  }
}

/** Commander reports an unknown subcommand as an excess argument if the command also runs without a subcommand. */
const unknownWordCodes: readonly string[] = ['commander.unknownCommand', 'commander.excessArguments'];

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
 * Builds the argument parser.
 * @param args if they are given, only the commands that they name are loaded
 */
export async function createProgram(io: CommandIo, args?: readonly string[]): Promise<Command> {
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
  const first = args?.[0] ?? '';
  const wanted = commands.has(first) ? [first] : args;
  const trailing = args?.includes('--') ? args.slice(args.indexOf('--') + 1) : [];
  const shared = [...addressOptions(), ...secretOptions()];
  for (const [name, { heading, summary, load }] of commands) {
    program.commandsGroup(heading);
    if (!wanted || wanted.includes(name)) (await load())(program, io, trailing, () => createProgram(io));
    else if (!commands.has(first)) addPlaceholder(program, name, shared);
    program.commands.find((command) => command.name() === name)?.summary(summary);
  }
  addJsonFlags(program);
  program.helpCommand('help [COMMAND]', 'print the help of a command');
  return program;
}

/** The main help and the suggestions for a mistyped command need only its name, and the options that commands share. */
function addPlaceholder(program: Command, name: string, options: readonly Option[]): void {
  const command = program.command(name);
  for (const option of options) command.addOption(option);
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
