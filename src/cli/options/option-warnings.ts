import type { Command } from 'commander';
import { literalProblem } from '../../base/text/literal-text.ts';

/** Tokens and paths that are used as they are. The options of a member have their own check. */
const literalOptions: ReadonlySet<string> = new Set(['--token', '--data', '--file']);

/** Likely mistakes in how the options of a command were written. No warning contains a value. */
export function warningsAbout(command: Command): string[] {
  return command.options.flatMap((option) => {
    const values = [command.getOptionValue(option.attributeName())].flat().filter((each) => typeof each === 'string');
    const name = command.getOptionValueSource(option.attributeName()) === 'env' ? option.envVar : option.long;
    return values.flatMap((value) => {
      // Node.js replaces the bytes of arguments and variables that are not UTF-8.
      if (value.includes('\uFFFD')) return `${name}: a character was lost; set the terminal or script to UTF-8`;
      const problem = literalOptions.has(option.long ?? '') ? literalProblem(value.trim()) : null;
      return problem === null ? [] : `${name}: ${problem}`;
    });
  });
}
