import { EventEmitter } from 'node:events';
import type { Command } from 'commander';
import { createProgram } from '../../src/cli/program.ts';

const program = await createProgram({
  write: () => {},
  writeError: () => {},
  readInput: () => new Uint8Array(),
  colour: false,
  isTerminal: false,
  watchReader: () => {},
  signals: new EventEmitter(),
});

/** Returns the text of docs/commands.md. Each command has its own section, so that a search result leads to it. */
export function commandReference(): string {
  return [helpOf(program), ...sectionsBelow(program, [])].join('\n\n');
}

function sectionsBelow(parent: Command, path: readonly string[]): string[] {
  return parent.commands.flatMap((command) => {
    const words = [...path, command.name()];
    return [`#${'#'.repeat(words.length)} ${words.join(' ')}`, helpOf(command), ...sectionsBelow(command, words)];
  });
}

/** Captures the printed help, because `helpInformation` omits the examples and the exit codes. */
function helpOf(command: Command): string {
  const parts: string[] = [];
  command.configureOutput({ writeOut: (text) => parts.push(text) }).outputHelp();
  return ['```text', parts.join('').trimEnd(), '```'].join('\n');
}
