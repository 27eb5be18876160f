import { nearestName } from '../../shared/replicated/validation/nearest-name.ts';
import { parseConfig } from './config-file.ts';
import { configVariable, type OptionSpec, optionTable, variableOf, variablesOfOthers } from './option-table.ts';
import type { FileUse } from './owner-rights.ts';
import { replacedFieldIn } from './replaced-fields.ts';
import { readGuardedFile } from './saved-file.ts';
import { looksLikeSecret } from './secret-files.ts';

export interface OptionSources extends Pick<FileUse, 'isServing'> {
  /** The values of the command line, by the name of the option. */
  readonly flags: Readonly<Record<string, string | undefined>>;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** The path of a JSON or YAML file. Without this field, the variable `MANIFEST_CONFIG` names the file. */
  readonly configFile?: string | undefined;
  /**
   * Whether a command reads the options to reach their member. The command does not see the member's own flags and
   * variables, so the default of `secure` is the value with which the member last started.
   */
  readonly isForCaller?: boolean;
}

/** A value and where it came from, so that an error can quote the option as the user wrote it. */
export type GivenOption =
  | { readonly form: 'flag' | 'variable' | 'default'; readonly text: string }
  | { readonly form: 'file'; readonly text: string; readonly file: string };

const specs: readonly OptionSpec[] = optionTable;
const specByName = new Map(specs.map((spec) => [spec.name, spec]));
const nameByVariable = new Map(specs.map((spec) => [variableOf(spec.name), spec.name]));

/** Flags win over variables, variables over the file. Problems and warnings are added to their lists. */
export function gatherOptions(
  sources: OptionSources,
  problems: string[],
  warnings: string[] = [],
): ReadonlyMap<string, GivenOption> {
  const given = new Map<string, GivenOption>();
  const file = sources.configFile ?? (sources.environment[configVariable] || undefined);
  if (file !== undefined) {
    const asGiven = sources.configFile === undefined ? `${configVariable}="${file}"` : `--config "${file}"`;
    for (const [name, option] of readConfigFile(file, sources, asGiven, problems, warnings)) given.set(name, option);
  }
  for (const [name, option] of readVariables(sources.environment, problems)) given.set(name, option);
  for (const [name, text] of Object.entries(sources.flags)) {
    if (text !== undefined) given.set(name, { form: 'flag', text: text.trim() });
  }
  // A secret and its file are two forms of one option, so the flag of either form replaces both.
  for (const forms of ['auth-token', 'cluster-secret'].map((name) => [name, `${name}-file`])) {
    const ofFlags = forms.filter((name) => sources.flags[name]?.trim());
    if (ofFlags.length === 0) continue;
    for (const name of forms) if (!ofFlags.includes(name)) given.delete(name);
  }
  for (const [name, option] of given) {
    const problem = problemOfText(name, option, (each) => warnings.push(`${asWritten(name, option)}: ${each}`));
    if (problem !== null) problems.push(`${asWritten(name, option)}: ${problem}`);
  }
  // `--auth-token "$TOKEN"` with a variable that is not set must not let anybody write.
  for (const name of ['auth-token', 'auth-token-file']) {
    if (sources.flags[name]?.trim() !== '') continue;
    problems.push(`--${name} "": must not be empty; omit the option to allow writes without a token`);
  }
  return given;
}

function problemOfText(name: string, { form, text }: GivenOption, warn: (problem: string) => void): string | null {
  // Node.js replaces the bytes of arguments and variables that are not UTF-8.
  if (form !== 'file' && text.includes('\uFFFD'))
    return 'is not valid UTF-8; save the script or file that sets it as UTF-8';
  return specByName.get(name)?.placeholder === 'JSON' ? replacedFieldIn(text, warn) : null;
}

/** Returns the configuration file that an option comes from, if any. */
export function configOf(option: GivenOption | undefined): string | undefined {
  return option?.form === 'file' ? option.file : undefined;
}

/** Quotes an option as its user wrote it, such as `--rest-port "85000"` or `MANIFEST_REST_PORT="85000"`, or as its default. */
export function asWritten(name: string, option: GivenOption | undefined): string {
  const spec = specByName.get(name);
  const text = option?.text ?? spec?.fallback ?? '';
  const isSecret = spec?.secret || (name.endsWith('-file') && looksLikeSecret(text));
  const value = isSecret ? '(secret)' : JSON.stringify(text.length > 60 ? `${text.slice(0, 60)}…` : text);
  switch (option?.form) {
    case 'flag':
      return `--${name} ${value}`;
    case 'variable':
      return `${variableOf(name)}=${value}`;
    case 'file':
      return `"${name}": ${value} in ${option.file}`;
    default:
      return text === '' ? `--${name}` : `--${name} ${value} (the default)`;
  }
}

function* readConfigFile(
  file: string,
  use: FileUse,
  asGiven: string,
  problems: string[],
  warnings: string[],
): Generator<[string, GivenOption]> {
  let content: Record<string, unknown>;
  try {
    content = parseConfig(readGuardedFile(file, use), file, (problem) => warnings.push(`${asGiven}: ${problem}`));
  } catch (error) {
    problems.push(`${asGiven}: ${(error as Error).message}`);
    return;
  }
  for (const [name, value] of Object.entries(content)) {
    if (!specByName.has(name)) {
      problems.push(`"${name}" in ${file}: unknown option${suggestion(name)}`);
    } else if (specByName.get(name)?.placeholder === 'JSON' && typeof value === 'object' && value !== null) {
      yield [name, { form: 'file', text: JSON.stringify(value), file }];
    } else if (typeof value !== 'string' && typeof value !== 'number' && typeof value !== 'boolean') {
      problems.push(`"${name}" in ${file}: must be a string, a number, true or false${adviceFor(value)}`);
    } else if (typeof value === 'number' && Math.abs(value) > Number.MAX_SAFE_INTEGER) {
      problems.push(`"${name}" in ${file}: is too long for a number; put it in quotes`);
    } else {
      yield [name, { form: 'file', text: String(value).trim(), file }];
    }
  }
}

function adviceFor(value: unknown): string {
  return value === null
    ? '; it has no value, so remove it, or put the value in quotes'
    : '; write several values as one string with commas';
}

/**
 * An empty variable counts as not given: a container's configuration cannot leave one out. Unknown ones are refused, as a
 * typing error in a name must not pass in silence.
 */
function* readVariables(
  environment: Readonly<Record<string, string | undefined>>,
  problems: string[],
): Generator<[string, GivenOption]> {
  for (const [variable, value = ''] of Object.entries(environment)) {
    if (!variable.startsWith('MANIFEST_') || isForOthers(variable, value)) continue;
    const name = nameByVariable.get(variable);
    if (name === undefined) {
      const asOption = variable.slice('MANIFEST_'.length).toLowerCase().replaceAll('_', '-');
      problems.push(`${variable}: unknown option${suggestion(asOption, variableOf)}`);
    } else if (value.trim() !== '') yield [name, { form: 'variable', text: value.trim() }];
  }
}

function isForOthers(variable: string, value: string): boolean {
  return variable === configVariable || variablesOfOthers.includes(variable) || isServiceLink(variable, value);
}

/** Matches the names of the variables of a service link, except for `…_PORT`, which only its value identifies. */
export const serviceLinkName: RegExp =
  /^MANIFEST_(\w+_)?(SERVICE_(HOST|PORT(_\w+)?)|PORT_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?)$/;

/**
 * Kubernetes and container links give every container variables about a service called "manifest" (or "manifest-…"),
 * such as `MANIFEST_SERVICE_HOST` and `MANIFEST_PORT=tcp://10.0.0.1:8500`. They are nobody's typing error. A link can have
 * the name of an option, as `MANIFEST_DNS_PORT` of the Service "manifest-dns" has.
 */
function isServiceLink(variable: string, value: string): boolean {
  if (/^MANIFEST_(\w+_)?PORT$/.test(variable) && /^(tcp|udp|sctp):\/\//.test(value)) return true;
  return !nameByVariable.has(variable) && serviceLinkName.test(variable);
}

function suggestion(name: string, write = (option: string) => option): string {
  const nearest = nearestName(name, [...specByName.keys()]);
  return nearest === null
    ? '; to see all options, run: chora-manifest serve --help'
    : `; did you mean ${write(nearest)}?`;
}
