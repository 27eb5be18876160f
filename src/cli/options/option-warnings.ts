import type { Command } from 'commander';
import { literalProblem } from '../../shared/base/text/literal-text.ts';

/**
 * The values of these options are used literally, so a value that looks like unexpanded shell syntax gets a warning.
 * The options of a member are checked elsewhere.
 */
const literalOptions: ReadonlySet<string> = new Set(['--token', '--data', '--file']);

/**
 * Returns warnings about likely mistakes in the options of a command. They never quote a value, which could be secret.
 */
export function warningsAbout(command: Command): string[] {
  return command.options.flatMap((option) => {
    const values = [command.getOptionValue(option.attributeName())].flat().filter((each) => typeof each === 'string');
    const name = command.getOptionValueSource(option.attributeName()) === 'env' ? option.envVar : option.long;
    return values.flatMap((value) => {
      // Node.js puts U+FFFD in place of bytes in arguments and variables that are not valid UTF-8.
      if (value.includes('\uFFFD')) return `${name}: a character was lost; set the terminal or script to UTF-8`;
      const problem = literalOptions.has(option.long ?? '') ? literalProblem(value.trim()) : null;
      return problem === null ? [] : `${name}: ${problem}`;
    });
  });
}
