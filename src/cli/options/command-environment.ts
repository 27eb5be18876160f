/** `MANIFEST_ENVIRONMENT` puts a command into an environment: for its registrations, changes and reports, and `get` and `wait`. */

import { checkedEnvironment } from '../../client/discovery/own-environment.ts';
import { formatList } from '../../shared/base/text/formats.ts';
import { printable } from '../../shared/base/text/printable.ts';
import type { Overview } from '../../shared/model/overview.ts';
import { emptyVariableProblem, inOwnEnvironment } from '../../shared/model/own-environment.ts';
import { environmentIn, environmentKey } from '../../shared/replicated/consul/meta.ts';
import {
  environmentProblem,
  isFurther,
  isPreview,
  parseEnvironment,
} from '../../shared/replicated/environment-names.ts';
import type { InstanceFilter } from '../../shared/replicated/queries/catalog-queries.ts';
import type { Environment, Metadata } from '../../shared/replicated/records.ts';
import { orUsageError, usageError } from '../terminal/exit-codes.ts';

/** Returns the environment that the variable names. Use this only where an invalid name can do no harm. */
export function namedEnvironment(): Environment | undefined {
  return parseEnvironment(process.env.MANIFEST_ENVIRONMENT);
}

/**
 * Returns the environment that the command must stay in, or `undefined` in production and without the variable.
 * @throws CommandError if the variable names no environment, because the command would otherwise act on production
 */
export function environmentOfCommand(): Environment | undefined {
  const [variable, environment] = [process.env.MANIFEST_ENVIRONMENT, namedEnvironment()];
  if (variable && !environment) throw usageError(`MANIFEST_ENVIRONMENT ${printable(environmentProblem(variable))}.`);
  return environment === 'production' ? undefined : environment;
}

/**
 * Returns the environment that a report is about, or `undefined` if neither `--environment` nor the variable names one.
 * @throws an error that names the flag or the variable, if its value is no environment
 */
export function environmentOfReport(flag: string | undefined): Environment | undefined {
  return flag === undefined
    ? (environmentOfCommand() ?? namedEnvironment())
    : checkedEnvironment(flag, '--environment');
}

/**
 * Returns a line for standard error if the variable hides other environments from a report. The reader may not know that the
 * variable is set, and would take the report for the whole cluster.
 * @param subject what the report is about
 */
export function hiddenEnvironmentsNote(overview: Overview | null, subject: 'problems' | 'services'): string {
  const { environment: shown, environments = [] } = overview ?? {};
  const hidden = environments
    .filter(({ problems }) => subject === 'services' || problems > 0)
    .flatMap(({ environment }) => (environment === shown || isPreview(environment) ? [] : environment));
  if (shown === undefined || hidden.length === 0) return '';
  const note = `MANIFEST_ENVIRONMENT limits this report to ${shown}, but there are also ${subject} in ${formatList(hidden, { most: 3 })}.`;
  return `note: ${printable(note)} Unset the variable to see all environments.\n`;
}

/**
 * Returns the further environment that `get` and `wait` include. Unless their flags name an environment, they include that
 * of the command, because `register` and `apply` put their instances there.
 */
export function includedEnvironmentOf({ environment, include_environment }: InstanceFilter): string | undefined {
  const own = environment === undefined ? namedEnvironment() : undefined;
  return include_environment ?? (isFurther(own) ? own : undefined);
}

/**
 * Applies `inOwnEnvironment` with the environment of the command.
 * @param setting where the user names the environment of the instance
 */
export function inEnvironmentOfCommand<Body extends object>(registration: Body, setting?: string): Body {
  const hasEnvironment = Boolean(Object(registration).metadata?.environment);
  return hasEnvironment ? registration : inOwnEnvironment(registration, environmentOfCommand(), setting);
}

type Meta = Readonly<Record<string, string>>;

/**
 * Returns the `Meta` of a service of Consul's API with the command's environment, or the same object if it needs none.
 * @param outcome the sentence with which a refusal begins
 * @throws CommandError if the service must name its environment, because every such service is a permanent instance
 */
export function metaInEnvironmentOfCommand(meta: Meta, outcome: string): Meta {
  if (environmentIn(meta)) return meta;
  const own = environmentOfCommand();
  const unplaced: { readonly permanent: true; readonly metadata?: Metadata } = { permanent: true };
  const place = () => inOwnEnvironment(unplaced, own, `${environmentKey} in the meta of the service`);
  const environment = orUsageError(`${printable(outcome)} `, place).metadata?.environment;
  return environment ? { ...meta, [environmentKey]: environment } : meta;
}

/** Returns a warning if an instance has no environment because the variable is empty, as a template can leave it. */
export function emptyVariableWarning(environment: unknown): string | undefined {
  return process.env.MANIFEST_ENVIRONMENT === '' && !environment ? emptyVariableProblem : undefined;
}
