import { warnFirst } from '../../client/calls/warnings.ts';
import { durationSecondsOf } from '../../server/config/duration.ts';
import { readSavedFile } from '../../server/config/saved-file.ts';
import { mergePatch } from '../../shared/base/merge-patch.ts';
import { errorText } from '../../shared/base/text/error-text.ts';
import { parseJsonText } from '../../shared/base/text/json-text.ts';
import { decodeSavedText } from '../../shared/base/text/saved-text.ts';
import { checkTypes, isProbed } from '../../shared/replicated/checks/checks.ts';
import type { CommandIo } from '../terminal/command-io.ts';
import { orUsageError, usageError } from '../terminal/exit-codes.ts';
import type { CommandWithHelp } from '../terminal/help.ts';
import { withTimesInSeconds } from './file-times.ts';
import { collect, once, parsePair, withoutCommas } from './flag-values.ts';

/** The options for properties that can change while an instance is registered. */
export interface PropertyFlags {
  readonly version?: string;
  readonly interface?: readonly string[];
  readonly tag?: readonly string[];
  readonly dependency?: readonly string[];
  readonly description?: string;
  readonly environment?: string;
  readonly region?: string;
  readonly owner?: string;
  readonly metadata?: string;
}

/** The options that describe a registration. */
export interface RecordFlags extends PropertyFlags {
  readonly file?: string;
  readonly id?: string;
  readonly heartbeatInterval?: string;
  readonly unhealthyAfter?: string;
  readonly removeAfter?: string;
  readonly check?: readonly string[];
  readonly checkInterval?: string;
  readonly checkTimeout?: string;
  readonly checkFailuresBeforeCritical?: string;
  readonly checkFailuresBeforeWarning?: string;
  readonly checkSuccessBeforePassing?: string;
  readonly permanent?: boolean;
  readonly candidate?: boolean;
}

export function addMetadataOptions(command: CommandWithHelp): CommandWithHelp {
  return command
    .optionsGroup('Metadata:')
    .option('--tag <TAG>', 'tag to find it by; can be repeated', collect)
    .option('--dependency <SERVICE>', 'service that it needs; can be repeated', collect)
    .option('--description <TEXT>', 'what the service does')
    .option('--environment <NAME>', 'where it runs, such as production, staging-qa or pr-12-on-staging')
    .option(
      '--region <NAME>',
      "region in the metadata of the instance; it is independent of the cluster's --datacenter",
    )
    .option('--owner <NAME>', 'team or person who is responsible')
    .option('--metadata <JSON>', 'more metadata, as one JSON object', once)
    .optionsGroup('Options:');
}

/**
 * Builds a registration from the options. With `--file`, the options override the values in the file.
 * @throws CommandError
 */
export function recordFrom(
  name: string | undefined,
  flags: RecordFlags,
  io: CommandIo,
): Readonly<Record<string, unknown>> {
  const ttl = compact({
    heartbeat_interval: seconds(flags.heartbeatInterval, '--heartbeat-interval'),
    unhealthy_after: seconds(flags.unhealthyAfter, '--unhealthy-after'),
    remove_after: seconds(flags.removeAfter, '--remove-after'),
  });
  const { id, permanent, candidate, file } = flags;
  const checks = flags.check?.map(checkFrom);
  const given = compact({ id, ...propertiesFrom(flags), ttl: unlessEmpty(ttl), checks, permanent, candidate });
  if (file !== undefined) {
    return withCheckOptions(mergePatch(readRecord(file, name, io), given) as Record<string, unknown>, flags);
  }
  if (name === undefined) throw usageError('NAME is missing; or use --file for a registration in a JSON file');
  return withCheckOptions({ name, interfaces: {}, ...given }, flags);
}

/** Parses a value of `--check`, which is `TYPE` or `TYPE=TARGET`. */
function checkFrom(text: string): Record<string, unknown> {
  const [, given, target] = /^(\w+)(?:=(.+))?$/.exec(text) ?? [];
  const type = checkTypes.find((each) => each === given?.toLowerCase());
  if (type === undefined) {
    const message = `--check must be TYPE or TYPE=TARGET, such as tcp or http=/health, not "${text}"`;
    throw usageError(message, `the types are ${checkTypes.join(', ')}`);
  }
  if (isProbed({ type }) || target === undefined) return compact({ type, target });
  throw usageError('--check ttl has no target; set its time with --unhealthy-after');
}

/** Adds the values of the `--check-*` flags to all probed checks, including the checks of a file. */
function withCheckOptions(record: Record<string, unknown>, flags: RecordFlags): Record<string, unknown> {
  const options = compact({
    interval: seconds(flags.checkInterval, '--check-interval'),
    timeout: seconds(flags.checkTimeout, '--check-timeout'),
    failures_before_critical: probes(flags.checkFailuresBeforeCritical, '--check-failures-before-critical'),
    failures_before_warning: probes(flags.checkFailuresBeforeWarning, '--check-failures-before-warning'),
    success_before_passing: probes(flags.checkSuccessBeforePassing, '--check-success-before-passing'),
  });
  const [given] = Object.keys(options);
  if (given === undefined) return record;
  const { checks } = record;
  const takesOptions = (check: unknown) => Object(check).type && isProbed(Object(check));
  if (!Array.isArray(checks) || !checks.some(takesOptions)) {
    const flag = `--check-${given.replaceAll('_', '-')}`;
    throw usageError(`${flag} needs a check that is probed, such as --check tcp`);
  }
  return { ...record, checks: checks.map((check) => (takesOptions(check) ? { ...check, ...options } : check)) };
}

/**
 * Returns `version`, `interfaces` and `metadata`, and omits each field that no option sets.
 * @throws CommandError
 */
export function propertiesFrom(flags: PropertyFlags): Record<string, unknown> {
  const interfaces = (flags.interface ?? []).map((pair) =>
    parsePair(pair, '--interface', 'TYPE=ADDRESS, such as REST=http://10.0.0.7:9000'),
  );
  if (new Set(interfaces.map(([type]) => type)).size < interfaces.length) {
    throw usageError('--interface cannot be repeated for the same type');
  }
  const metadata = {
    ...(flags.metadata === undefined ? {} : metadataFrom(flags.metadata)),
    ...compact({
      description: flags.description,
      environment: flags.environment,
      region: flags.region,
      owner: flags.owner,
      tags: withoutCommas(flags.tag, '--tag'),
      dependencies: withoutCommas(flags.dependency, '--dependency'),
    }),
  };
  return compact({
    version: flags.version,
    interfaces: unlessEmpty(Object.fromEntries(interfaces)),
    metadata: unlessEmpty(metadata),
  });
}

/** Parses `--metadata` as a JSON object. KEY=VALUE gets a specific error, because users know that form from `list`. */
function metadataFrom(text: string): Record<string, unknown> {
  if (/^[\w-]+=/.test(text)) {
    throw usageError(`--metadata must be a JSON object, such as '{"zone": "b"}', not "${text}"`);
  }
  return parseObject(text, '--metadata');
}

function unlessEmpty(object: Readonly<Record<string, unknown>>): Readonly<Record<string, unknown>> | undefined {
  return Object.keys(object).length > 0 ? object : undefined;
}

function seconds(text: string | undefined, flag: string): number | undefined {
  if (text === undefined) return undefined;
  if (/^\d+(\.\d+)?$/.test(text)) return Number(text);
  const withUnit = durationSecondsOf(text);
  if (withUnit !== null) return withUnit;
  throw usageError(`${flag} must be a number of seconds or a time such as 5s or 2m, not "${text}"`);
}

function probes(text: string | undefined, flag: string): number | undefined {
  if (text === undefined) return undefined;
  if (/^[1-9]\d*$/.test(text)) return Number(text);
  throw usageError(`${flag} must be a number of probes, such as 3, not "${text}"`);
}

/** Returns a copy of the object without the properties whose value is `undefined`. */
function compact(object: Readonly<Record<string, unknown>>): Record<string, unknown> {
  return Object.fromEntries(Object.entries(object).filter(([, value]) => value !== undefined));
}

function readRecord(file: string, name: string | undefined, io: CommandIo): Record<string, unknown> {
  if (name !== undefined) throw usageError('use either NAME or --file: the file contains the name');
  const text = readText(file, `--file ${file}`, io);
  if (text.trim() === '') throw usageError(`--file ${file} is empty; it must be a JSON object`);
  return withTimesInSeconds(parseObject(text, `--file ${file}`));
}

/**
 * Reads a text file, or standard input if `file` is `-`.
 * @param source how error messages name the input
 * @throws CommandError
 */
export function readText(file: string, source: string, io: CommandIo): string {
  try {
    return file === '-' ? decodeSavedText(io.readInput()) : readSavedFile(file);
  } catch (error) {
    throw usageError(`${source} ${errorText(error).replace(/^the file /, '')}`);
  }
}

/** @throws CommandError that names `source` and the position of the syntax error */
export function parseJson(text: string, source: string): unknown {
  const warn = (problem: string) => warnFirst(`${source}: ${problem}`, 'ManifestSettingsWarning');
  return orUsageError(`${source} is `, () => parseJsonText(text, warn));
}

function parseObject(text: string, source: string): Record<string, unknown> {
  const value = parseJson(text, source);
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) return { ...value };
  throw usageError(`${source} must be a JSON object`);
}
