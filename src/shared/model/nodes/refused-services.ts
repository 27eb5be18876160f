/**
 * A service that the members refuse has no instance that a report could show. So its agent lists it in the node's own
 * instance. The list has no error messages of the members, because every reader of the registry sees it.
 */

import { shortLine } from '../../base/text/printable.ts';
import type { Metadata } from '../../replicated/records.ts';

export interface RefusedService {
  readonly name: string;
  /** Whether the token is the reason, and not the definition. */
  readonly of_token: boolean;
  /** The time of the first refusal, by the wall clock of the agent. */
  readonly since_ms: number;
  /** If the agent itself cannot register the service, this clause says what is wrong. */
  readonly cause?: string | undefined;
}

export const maxRefusedServices = 20;

export const maxCauseCharacters = 300;

export const refusedKey = 'node_refused';

/** Reads the list from the instance of a node. Manifest's own API can put any JSON under its key. */
export function refusedServicesOf({ metadata }: { readonly metadata: Metadata }): readonly RefusedService[] {
  const listed: unknown = metadata[refusedKey];
  if (!Array.isArray(listed)) return [];
  const isValid = (each: RefusedService | null) =>
    typeof each?.name === 'string' &&
    typeof (each.cause ?? '') === 'string' &&
    Number.isFinite(each.since_ms) &&
    each.since_ms >= 0;
  const valid: readonly RefusedService[] = listed.slice(0, maxRefusedServices).filter(isValid);
  // Timestamps can be formatted only from whole milliseconds.
  return valid.map((each) => ({ ...each, since_ms: Math.floor(each.since_ms) }));
}

export function refusedNames(refused: readonly RefusedService[]): readonly string[] {
  return [...new Set(refused.map(({ name }) => name))];
}

/** Returns a clause with the names, the cause and the fix. */
export function refusalText(refused: readonly RefusedService[]): string {
  const byMembers = refused.filter(({ cause }) => !cause);
  const causes = [...new Set(refused.flatMap(({ cause }) => (cause ? shortLine(cause, maxCauseCharacters) : [])))];
  return [...causes.slice(0, maxRefusedServices), ...(byMembers.length > 0 ? [textOfMembers(byMembers)] : [])].join(
    '; ',
  );
}

function textOfMembers(refused: readonly RefusedService[]): string {
  const names = refusedNames(refused);
  const fix = refused.every(({ of_token }) => of_token)
    ? `so the agent needs a token that may write ${names.length > 1 ? 'them' : 'it'} ("chora-manifest token update TOKEN --add-write SERVICE" adds the right)`
    : "and the agent's log says why";
  return `the members refuse to register ${names.join(', ')}, ${fix}`;
}
