import type { Finding } from '../../shared/model/advice/findings.ts';
import { finding } from '../../shared/model/advice/sentences.ts';
import type { StoredToken } from '../../shared/replicated/access/tokens.ts';

/** The options of a member that decide whether the limit of a reader holds. */
export interface ReadSettings {
  readonly allowsAnonymous: boolean;
  readonly servesDns: boolean;
  /** Whether a JWT rule has `read-services`. */
  readonly hasLimitedRule: boolean;
}

/** Names the ways around the limits of readers. A cluster without limited readers gets no finding. */
export function limitFindings(
  member: string,
  { allowsAnonymous, servesDns, hasLimitedRule }: ReadSettings,
  tokens: readonly StoredToken[],
): readonly Finding[] {
  if (!hasLimitedRule && !tokens.some(({ read_services }) => read_services)) return [];
  return [
    ...(allowsAnonymous ? [finding('anonymous-undoes-limits', [member])] : []),
    ...(servesDns ? [finding('dns-undoes-limits', [member])] : []),
  ];
}
