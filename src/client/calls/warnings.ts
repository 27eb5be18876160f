import { RecentMap } from '../../shared/base/recent-map.ts';
import { printable, printableLines } from '../../shared/base/text/printable.ts';
import { emptyVariableProblem, sharedLockNotice } from '../../shared/model/own-environment.ts';
import type { Environment, RegistrationBody, RegistrationResult } from '../../shared/replicated/records.ts';

/** The texts that were logged last. Their number is limited, because they name services, and names can keep changing. */
const reported = new RecentMap<string, true>(2_000);

/** Logs the registry's warnings about a registration, each once. */
export function warnOnce({ name, warnings = [] }: Pick<RegistrationResult, 'name' | 'warnings'>): void {
  for (const { field, message } of warnings) {
    warnFirst(printable(`${field} of service "${name}": ${message}`), 'ManifestRegistrationWarning');
  }
}

/** Warns once about an instance without an environment. Call it if `MANIFEST_ENVIRONMENT` is empty. */
export function warnOfEmptyVariable({ name, metadata }: RegistrationBody): void {
  if (metadata?.environment) return;
  warnFirst(`metadata.environment of service "${name}": ${emptyVariableProblem}`, 'ManifestRegistrationWarning');
}

export function noticeSharedLock(environment: Environment | undefined, ofLock: string | undefined): void {
  const notice = sharedLockNotice(environment, ofLock);
  if (notice) warnFirst(notice, 'ManifestEnvironmentWarning');
}

/** A view hides a refusal from its readers while it still has instances, so only the log shows it in time. */
export function warnOfRefusedView(services: readonly string[] | undefined, error: Error, keepMs: number): void {
  const subject = services ? `the lookup of ${services.join(', ')}` : 'a lookup';
  const text = `The registry refuses ${subject}, so the client uses the last known instances for at most ${keepMs / 1_000} s. ${error.message}`;
  warnFirst(printable(text), 'ManifestLookupWarning');
}

/** Logs a text once. It can be logged again only after at least 1,000 other texts. */
export function warnFirst(text: string, type: string): void {
  if (reported.get(text)) return;
  reported.set(text, true);
  warn(text, type);
}

/** Writes to standard error, or to the console of a browser. */
export function warn(text: string, type: string): void {
  // Bundlers for browsers add a `process` without this function.
  if (typeof globalThis.process?.emitWarning === 'function') process.emitWarning(printableLines(text), type);
  else console.warn(printableLines(text));
}
