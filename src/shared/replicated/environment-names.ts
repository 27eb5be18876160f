/**
 * The grammar of the names of environments (docs/environments.md). Every entry point reads a name here before it builds a
 * command or a request, so the log and the snapshots have only the long names. `environment_names.py` has the
 * same grammar for Python.
 *
 * Besides the three standard environments, there are two kinds of further environments: separate ones, such as
 * `staging-qa`, and previews, such as `pr-12-on-staging`. They are not declared anywhere, so no list has all environments.
 */

import { matchesPattern } from './access/tokens.ts';
import type { Environment, StandardEnvironment } from './records.ts';
import { nearestName } from './validation/nearest-name.ts';

export const standardEnvironments = [
  'development',
  'staging',
  'production',
] as const satisfies readonly StandardEnvironment[];

export const shortNames: Readonly<Record<StandardEnvironment, string>> = {
  development: 'dev',
  staging: 'stage',
  production: 'prod',
};

const bySpelling = new Map(
  standardEnvironments.flatMap((each) => [each, shortNames[each]].map((name) => [name, each])),
);
export const spellings: readonly string[] = [...bySpelling.keys()];
const byConsulWord = new Map<string, StandardEnvironment>([
  ['develop', 'development'],
  ['test', 'staging'],
  ['testing', 'staging'],
  ['qa', 'staging'],
  ['stg', 'staging'],
  ['uat', 'staging'],
  ['preprod', 'staging'],
]);

/** The name of an environment is one label of DNS. */
export const maxEnvironmentCharacters = 63;

/** This value of the filter `include_environment` includes all further environments. */
export const allEnvironments = '*';

const previewInfix = '-on-';
/** This suffix of a label is no part of the name of its preview. */
const fallbackSuffix = /\.or-base$/;
const word = '[a-z0-9]([a-z0-9-]*[a-z0-9])?';

/** The forms of the further environments as a regular expression. It does not limit the length or the number of `-on-`. */
export const furtherForms = `(staging|development)-${word}|${word}-on-(staging|development)(-${word})?`;
const furtherName = new RegExp(`^(${furtherForms})$`);
const baseName = new RegExp(`^(staging|development)(-${word})?$`);
const previewEnding = new RegExp(`${previewInfix}(${spellings.join('|')})([-_.\\s]|$)`, 'i');

/** Returns whether a text has `-on-` and a base, as the name of a preview has. The text need not be a valid name. */
export function looksLikePreview(text: string): boolean {
  return previewEnding.test(text);
}

/** Returns whether a value is exactly the long name of an environment. */
export function isEnvironment(value: unknown): value is Environment {
  return isStandard(value) || isFurther(value);
}

export function isStandard(value: unknown): value is StandardEnvironment {
  return value === 'production' || value === 'staging' || value === 'development';
}

/** Returns whether a value is exactly the name of a separate environment or of a preview. */
export function isFurther(value: unknown): boolean {
  if (typeof value !== 'string' || isStandard(value) || value.length > maxEnvironmentCharacters) return false;
  const at = value.indexOf(previewInfix);
  if (at !== value.lastIndexOf(previewInfix) || !furtherName.test(value)) return false;
  return at < 0 || baseName.test(value.slice(at + previewInfix.length));
}

/** @param environment a valid name or pattern */
export function isPreview(environment: string | undefined): boolean {
  return environment?.includes(previewInfix) === true;
}

/** Returns whether a name is `development`, or that of a separate environment such as `development-anna`. */
export function isDevelopment(environment: string | undefined): boolean {
  return environment?.startsWith('development') === true && !isPreview(environment);
}

/**
 * Returns the environment whose services a preview borrows, or `undefined` for any other environment.
 * @param environment a valid name or pattern
 */
export function baseOf(environment: string | undefined): Environment | undefined {
  const at = environment?.indexOf(previewInfix) ?? -1;
  return at < 0 ? undefined : (environment?.slice(at + previewInfix.length) as Environment);
}

/** Returns whether a value is the name of an environment, or that of a further environment with one `*` in its own part. */
export function isEnvironmentPattern(value: unknown): value is string {
  if (isEnvironment(value)) return true;
  return typeof value === 'string' && isFurther(value.replace('*', 'x')) && !baseOf(value)?.includes('*');
}

/** A `*` never stands for `-on-`, so `staging-*` does not cover the preview `staging-a-on-development`. */
export function matchesEnvironment(pattern: string, environment: string): boolean {
  return (
    pattern === environment || (matchesPattern(pattern, environment) && isPreview(pattern) === isPreview(environment))
  );
}

/** Returns the standard environment that a value spells, with its long or its short name and in any letter case. */
export function environmentSpelled(value: unknown): StandardEnvironment | undefined {
  return typeof value === 'string' ? bySpelling.get(value.toLowerCase()) : undefined;
}

/** Works like `environmentSpelled`, and also accepts the name of a further environment in any letter case. */
export function parseEnvironment(value: unknown): Environment | undefined {
  if (typeof value !== 'string') return undefined;
  const name = value.toLowerCase();
  return bySpelling.get(name) ?? (isFurther(name) ? (name as Environment) : undefined);
}

/** Consul allows any text as an environment, so its API also knows words such as `qa` that clearly do not mean production. */
export function environmentOfWord(word: string): StandardEnvironment | undefined {
  return environmentSpelled(word) ?? byConsulWord.get(word.toLowerCase());
}

/** Returns the long name for a spelling. Any other value stays as it is, so that the validation can report it. */
export function longName<T>(value: T): T | Environment {
  return parseEnvironment(value) ?? value;
}

/** Returns a request or a filter with the long names in `environment` and `metadata.environment`. */
export function withLongNames<T>(request: T): T {
  const { environment, metadata } = Object(request);
  const [own, ofMetadata] = [parseEnvironment(environment), parseEnvironment(metadata?.environment)];
  if (!own && !ofMetadata) return request;
  return {
    ...request,
    ...(own && { environment: own }),
    ...(ofMetadata && { metadata: { ...metadata, environment: ofMetadata } }),
  };
}

/** Returns the environment that a text probably means, such as `staging-qa` for `qa`, or `staging` for `stagign`. */
export function suggestedEnvironment(text: string): Environment | undefined {
  const name = text
    .trim()
    .toLowerCase()
    .replace(fallbackSuffix, '')
    .replace(/[\s_.]+/g, '-');
  const at = name.lastIndexOf(previewInfix);
  if (at >= 0) {
    const base = suggestedEnvironment(name.slice(at + previewInfix.length));
    const own = name.slice(0, at).replace(/-on(?=-|$)/g, '');
    return base && parseEnvironment(`${own}${previewInfix}${base}`);
  }
  if (/^(pr|mr|preview|review)-?\d+$/.test(name)) return parseEnvironment(`${name}${previewInfix}staging`);
  const [first = '', ...rest] = name.split('-');
  const standard = environmentSpelled(first) ?? nearestName(first, standardEnvironments, 2);
  // Nothing is suggested for `production-eu`, because each further environment would hide it from production's callers.
  return parseEnvironment(
    standard ? [standard, ...rest].join('-') : `${environmentOfWord(first) ?? 'staging'}-${name}`,
  );
}

/** Returns the rest of the sentence that refuses a value, which follows the name of the field. */
export function environmentProblem(value: unknown): string {
  const rule = 'must be "development", "staging", "production" or a further environment';
  const examples = 'such as "staging-qa" or "pr-12-on-staging"';
  if (typeof value !== 'string' || value.length > 2 * maxEnvironmentCharacters) return `${rule} ${examples}`;
  const meant = suggestedEnvironment(value);
  const tooLong = value.length > maxEnvironmentCharacters ? ` of at most ${maxEnvironmentCharacters} characters,` : '';
  const advice = meant ? `You may mean "${meant}"` : `Use a name${tooLong} ${examples}`;
  return [`${rule}, not ${JSON.stringify(value)}`, ...brokenRulesOf(value), advice].join('. ');
}

/** Returns the rules for the name of a preview that a text breaks, and that the examples of a refusal do not show. */
function brokenRulesOf(text: string): string[] {
  const name = text.trim().toLowerCase();
  const hasSecondInfix = name.indexOf(previewInfix) !== name.lastIndexOf(previewInfix);
  return [
    ...(hasSecondInfix ? ['The name of a preview has "-on-" only once, before its base'] : []),
    ...(fallbackSuffix.test(name) ? ['Only the label of a lookup can end in ".or-base"'] : []),
  ];
}
