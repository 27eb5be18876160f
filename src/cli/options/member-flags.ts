import { Option } from 'commander';
import type { OptionSources } from '../../config/given-options.ts';
import { type OptionSpec, optionTable, variableOf } from '../../config/option-table.ts';
import { type MemberOptions, OptionsError, readDataDir, readOptions } from '../../config/options.ts';
import { CommandError, exitCodes } from '../terminal/exit-codes.ts';

export interface ServeFlags {
  readonly config?: string;
  readonly exitWithParent?: boolean;
  readonly [option: string]: string | boolean | undefined;
}

/** Without its own parser: the schema in the table checks the value, as it does for variables and the file. */
export function flagOf({ name, placeholder, description, fallback }: OptionSpec): Option {
  const standard = fallback === '' ? '' : `; default ${fallback}`;
  const isSwitch = placeholder === 'true|false';
  const value = isSwitch ? `[${placeholder}]` : `<${placeholder}>`;
  return new Option(`--${name} ${value}`, `${description}${standard} [${variableOf(name)}]`);
}

/** By the name of the option. */
export function givenFlags(flags: ServeFlags): Record<string, string> {
  const given: Record<string, string> = {};
  for (const { name } of optionTable) {
    const value = flags[name.replace(/-([a-z])/g, (_match, letter: string) => letter.toUpperCase())];
    if (value !== undefined) given[name] = String(value);
  }
  return given;
}

/** @throws CommandError that lists all problems */
export function memberOptionsFrom(
  flags: ServeFlags,
  environment: Readonly<Record<string, string | undefined>> = process.env,
): MemberOptions {
  return readWith(readOptions, flags, environment);
}

/** @throws CommandError */
export function dataDirFrom(flags: ServeFlags): string {
  return readWith(readDataDir, flags, process.env);
}

function readWith<T>(
  read: (sources: OptionSources) => T,
  flags: ServeFlags,
  environment: OptionSources['environment'],
): T {
  try {
    return read({ flags: givenFlags(flags), environment, configFile: flags.config });
  } catch (error) {
    if (!(error instanceof OptionsError)) throw error;
    throw new CommandError(`invalid options:\n  ${error.problems.join('\n  ')}`, exitCodes.usage);
  }
}
