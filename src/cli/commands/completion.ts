import { Argument, type Command } from 'commander';
import type { CommandIo } from '../terminal/command-io.ts';
import { completionScript, type Shell, shells } from '../terminal/completion-scripts.ts';
import type { CommandWithHelp } from '../terminal/help.ts';

/** @param wholeProgram builds a parser with all commands, because `program` may have loaded only `completion` */
export function addCompletionCommand(
  program: CommandWithHelp,
  io: CommandIo,
  _trailing: readonly string[],
  wholeProgram: () => Promise<Command>,
): void {
  program
    .command('completion')
    .addArgument(new Argument('<SHELL>', 'your shell').choices(shells))
    .description(
      'Prints a script that completes commands, options and their values when you press Tab in bash, zsh or fish.',
    )
    .addExamples(`
  In ~/.bashrc:
  $ eval "$(chora-manifest completion bash)"

  In ~/.zshrc, after compinit:
  $ eval "$(chora-manifest completion zsh)"

  Once, for fish:
  $ chora-manifest completion fish > ~/.config/fish/completions/chora-manifest.fish
`)
    .action(async (shell: Shell) => io.write(completionScript(await wholeProgram(), shell)));
}
