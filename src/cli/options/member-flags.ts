import { existsSync, lstatSync, readlinkSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { Option } from 'commander';
import { warnFirst } from '../../client/calls/warnings.ts';
import type { OptionSources } from '../../server/config/given-options.ts';
import { configVariable, type OptionSpec, optionTable, variableOf } from '../../server/config/option-table.ts';
import { type MemberOptions, OptionsError, readDataDir, readOptions } from '../../server/config/options.ts';
import { devDirectory, secretFileIn } from '../../server/config/secret-files.ts';
import { usageError } from '../terminal/exit-codes.ts';
import type { MemberFlags } from './config-option.ts';

/** With this hidden flag, `dev` tells its members that their cluster has no real production. */
export const startedByDevFlag = '--started-by-dev';

export interface ServeFlags {
  readonly startedByDev?: boolean;
  readonly config?: string;
  readonly exitWithParent?: boolean;
  readonly [option: string]: string | boolean | undefined;
}

/**
 * Creates the command-line flag for an option of a member. The flag keeps its value as text, because the schema in
 * `optionTable` validates the value, as it does for variables and the configuration file.
 */
export function flagOf({ name, placeholder, description, fallback }: OptionSpec): Option {
  const standard = fallback === '' ? '' : `; default ${fallback}`;
  const isSwitch = placeholder === 'true|false';
  const value = isSwitch ? `[${placeholder}]` : `<${placeholder}>`;
  const option = new Option(`--${name} ${value}`, `${description}${standard} [${variableOf(name)}]`);
  const isList = placeholder === 'JSON' || placeholder.endsWith(',…');
  if (!isList) return option;
  return option.argParser((text: string, earlier: string | undefined) => {
    if (earlier !== undefined && earlier !== text) {
      const warning = `--${name} is given twice, and only the last list counts; put all entries into one list`;
      warnFirst(warning, 'ManifestSettingsWarning');
    }
    return text;
  });
}

/** The values of the flags that the user gave, by the name of the option. */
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

/** Like `memberOptionsFrom`, for a member that will run in this process. @throws CommandError */
export function ownOptionsFrom(
  flags: ServeFlags,
  environment: OptionSources['environment'] = process.env,
): MemberOptions {
  return readWith((sources) => readOptions({ ...sources, isServing: true }), flags, environment);
}

/**
 * Returns the options with which `serve` would run in the working directory, followed by the options of `dev` if `dev`
 * has stored data there. `clusterSecretFile` replaces the cluster secret in both.
 * @throws CommandError
 */
export function optionsOfMembers({
  config,
  clusterSecretFile,
}: MemberFlags): readonly [MemberOptions, ...MemberOptions[]] {
  const ofDev = existsSync(secretFileIn(devDirectory)) ? [{ dataDir: devDirectory }] : [];
  // For a command, these variables hold the user's own token, and not that of the member.
  const environment = { ...process.env, MANIFEST_AUTH_TOKEN: '', MANIFEST_AUTH_TOKEN_FILE: '' };
  const read = (sources: OptionSources): MemberOptions => readOptions({ ...sources, isForCaller: true });
  const optionsAt = (place: ServeFlags): MemberOptions =>
    readWith(read, { ...(config && { config }), clusterSecretFile, ...place }, environment);
  return [optionsAt({}), ...ofDev.map(optionsAt)];
}

/** @throws CommandError if the options are invalid */
export function dataDirFrom(flags: ServeFlags): string {
  const given = withoutEmptiedConfig(flags);
  return readWith(readDataDir, given.flags, given.environment);
}

/**
 * Returns the flags and the variables of a restore, without a configuration file that is a broken link into
 * `--data-dir`. A member that has joined or was restored has such a link, which breaks when the operator empties the
 * directory for the restore.
 */
export function withoutEmptiedConfig(flags: ServeFlags): {
  readonly flags: ServeFlags;
  readonly environment: OptionSources['environment'];
} {
  const { config, ...others } = flags;
  const file = config ?? process.env[configVariable];
  const { 'data-dir': dataDir } = givenFlags(flags);
  const isEmptied = file && dataDir && isBrokenLink(file) && directoryOfTarget(file) === resolve(dataDir);
  if (!isEmptied) return { flags, environment: process.env };
  return { flags: others, environment: { ...process.env, [configVariable]: '' } };
}

function isBrokenLink(path: string): boolean {
  try {
    return lstatSync(path).isSymbolicLink() && !existsSync(path);
  } catch {
    return false;
  }
}

function directoryOfTarget(link: string): string {
  return dirname(resolve(dirname(link), readlinkSync(link)));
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
    throw usageError(`invalid options:\n  ${error.problems.join('\n  ')}`);
  }
}
