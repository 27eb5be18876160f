/**
 * Lays out the help of all commands. A command provides its texts without line breaks, and this file fits them into
 * `helpWidth` columns, in a terminal and in a pipe.
 */

import { type AddHelpTextContext, type AddHelpTextPosition, Command, Help, type Option } from 'commander';
import { exitCodesHelp } from './exit-codes.ts';

export const helpWidth = 80;

/** The main help explains the options of this group. The help of a command that calls a registry only names them. */
export const connectionHeading = 'Connection options:';

/** A longer option gets its own line, so that it does not narrow the descriptions of all other options. */
const maxTermLength = 26;

const continuationIndent = ' '.repeat(6);

/** A command whose help, and the help of all its subcommands, follows the layout of this file. */
export class CommandWithHelp extends Command {
  override createCommand(name?: string): CommandWithHelp {
    return new CommandWithHelp(name);
  }

  override createHelp(): Help {
    return new HelpLayout();
  }

  override addHelpText(position: AddHelpTextPosition, text: string | ((context: AddHelpTextContext) => string)): this {
    return super.addHelpText(position, (context) => fitText(typeof text === 'string' ? text : text(context)));
  }

  /**
   * Ends the help with examples, and with a reference to the exit codes.
   * @param text begins and ends with a line break. Notes can follow the examples
   */
  addExamples(text: string): this {
    return this.addHelpText('after', `\nExamples:${text}${exitCodesHelp}`);
  }
}

class HelpLayout extends Help {
  override helpWidth = helpWidth;

  override subcommandTerm(command: Command): string {
    return command.name();
  }

  override visibleOptions(command: Command): Option[] {
    const shared = connectionOptionsOf(command);
    return super.visibleOptions(command).filter((option) => !shared.includes(option));
  }

  override padWidth(command: Command, helper: Help): number {
    return Math.min(super.padWidth(command, helper), maxTermLength);
  }

  override formatItem(term: string, termWidth: number, description: string, helper: Help): string {
    if (term.length <= termWidth || description === '') return super.formatItem(term, termWidth, description, helper);
    return `  ${term}\n${super.formatItem('', termWidth, description, helper)}`;
  }

  override formatHelp(command: Command, helper: Help): string {
    const connection = command.parent === null ? this.#explainConnection(command) : nameConnection(command);
    return [super.formatHelp(command, helper), ...connection].join('\n');
  }

  #explainConnection(program: Command): string[] {
    const options = program.commands.map(connectionOptionsOf).find(({ length }) => length > 0) ?? [];
    const items = options.map((option) =>
      this.formatItem(this.optionTerm(option), maxTermLength, this.optionDescription(option), this),
    );
    return this.formatItemList('Connection options, which you write after the command:', items, this);
  }
}

/** Returns no options for a command without `--url`. Such a command, like `ca`, has the cluster secret as its own input. */
function connectionOptionsOf({ options }: Command): Option[] {
  const group = options.filter(({ helpGroupHeading }) => helpGroupHeading === connectionHeading);
  return group.some(({ long }) => long === '--url') ? group : [];
}

function nameConnection(command: Command): string[] {
  const names = connectionOptionsOf(command).map(({ long, envVar }) => (envVar ? `${long} (${envVar})` : `${long}`));
  if (names.length === 0) return [];
  const list = names.map((name, index) => (index < names.length - 1 ? `${name},` : name));
  return ['Connection options, which "chora-manifest --help" explains:', ...fill(list, '  ', '  ', helpWidth), ''];
}

/** Wraps the text that follows the options. A line that begins with `$` is a command, and stays valid in a shell. */
export function fitText(text: string): string {
  return text
    .replaceAll(/ \\\n +/g, ' ')
    .split('\n')
    .map((line) => {
      if (line.length <= helpWidth) return line;
      return line.startsWith('  $ ') ? fitCommand(line) : fitProse(line);
    })
    .join('\n');
}

/** The further lines are indented to the text of a list item, or to the second column of a table. */
function fitProse(line: string): string {
  const [start = ''] = /^ +\S+ {2,}|^ *(- )?/.exec(line) ?? [];
  return fill(line.slice(start.length).split(' '), start, ' '.repeat(start.length), helpWidth).join('\n');
}

/** Keeps an option on one line with its value, and the command after `|`, `&&` or `--` on one line if it fits. */
function fitCommand(line: string): string {
  const width = helpWidth - ' \\'.length;
  const phrases: string[] = [];
  for (const word of line.match(/(?:[^\s'"]|'[^']*'|"[^"]*")+/g) ?? []) {
    const last = phrases.at(-1) ?? '';
    const isValue = /^(--?\w[\w-]*|>)$/.test(last) && !/^[-|>&]/.test(word);
    const continuesCommand = /^(\||&&|--)( |$)/.test(last);
    const fits = `${continuationIndent}${last} ${word}`.length <= width;
    phrases.push((isValue || continuesCommand) && fits ? `${phrases.pop()} ${word}` : word);
  }
  return fill(phrases, '  ', continuationIndent, width).join(' \\\n');
}

/** Puts as many phrases on each line as fit into `width`. It never divides a phrase. */
function fill([first = '', ...others]: readonly string[], start: string, indent: string, width: number): string[] {
  const lines = [start + first];
  for (const phrase of others) {
    const fits = `${lines.at(-1)} ${phrase}`.length <= width;
    lines.push(fits ? `${lines.pop()} ${phrase}` : indent + phrase);
  }
  return lines;
}
