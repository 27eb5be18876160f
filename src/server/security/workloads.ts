import { join } from 'node:path';
import type { JWTPayload } from 'jose';
import type { Logger } from 'pino';
import { claimedIssuerOf } from '../../api/access/claimed-issuer.ts';
import type { Identity, WorkloadIssuers } from '../../api/access/identity.ts';
import { hashOf } from '../../api/access/secrets.ts';
import type { Eventually } from '../../base/eventually.ts';
import { RecentMap } from '../../base/recent-map.ts';
import { shortLine } from '../../base/text/printable.ts';
import type { JwtIssuer } from '../../config/security/jwt-issuers.ts';
import type { IssuerState } from '../../model/access/issuers.ts';
import { RegistryError } from '../../model/errors.ts';
import { IssuerKeys } from './issuer-keys.ts';
import {
  applied,
  clockDifferenceMs,
  differingClaims,
  exceedsLifetime,
  hasClaim,
  isForAudience,
  nameOf,
  rightsOf,
  withoutUnverifiedEmail,
} from './jwt-rules.ts';
import { invalid, verifiedClaims } from './jwt-verification.ts';

/** Verified tokens are cached, because checking a signature takes as long as ten heartbeats. */
const keptIdentities = 20_000;

/** Gives rights to the JWTs of the configured issuers, by their claims. */
export class Workloads implements WorkloadIssuers {
  readonly #rules: readonly JwtIssuer[];
  /** The keys of each issuer. The first rule for an issuer says where its keys are. */
  readonly #keys = new Map<string, IssuerKeys>();
  /** The identities of verified tokens, by the hash of the token. */
  readonly #verified = new RecentMap<string, Identity>(keptIdentities);

  /** @param dataDir keeps a copy of the keys */
  constructor(rules: readonly JwtIssuer[], dataDir: string | null, logger: Logger) {
    this.#rules = rules;
    for (const rule of rules) {
      const copy = dataDir && join(dataDir, `issuer-${hashOf(rule.issuer).slice(0, 16)}.json`);
      if (this.#keys.has(rule.issuer)) continue;
      const secretFiles = rules.flatMap((each) => (each.issuer === rule.issuer && each['client-secret-file']) || []);
      this.#keys.set(rule.issuer, new IssuerKeys(rule, copy, logger, secretFiles));
    }
  }

  identify(token: string): Eventually<Identity> | null {
    const issuer = claimedIssuerOf(token) ?? '';
    const keys = this.#keys.get(issuer);
    if (!keys) return null;
    return this.#verified.get(hashOf(token)) ?? this.#verify(token, issuer, keys);
  }

  /** Returns one entry for each issuer, in the order of the rules. */
  states(): IssuerState[] {
    return [...this.#keys.values()].map(({ state }) => state);
  }

  close(): void {
    for (const keys of this.#keys.values()) keys.close();
  }

  async #verify(token: string, issuer: string, keys: IssuerKeys): Promise<Identity> {
    const { claims: signed, key } = await verifiedClaims(token, keys);
    const claims = withoutUnverifiedEmail(signed);
    const { exp = 0, nbf = 0 } = claims;
    if (nbf * 1_000 > Date.now() + clockDifferenceMs) throw invalid('it is not valid yet');
    const rules = this.#rulesFor(issuer, claims);
    const identity: Identity = {
      kind: 'workload',
      name: nameOf(rules, claims),
      issuer,
      ...rightsOf(rules),
      // A JavaScript date cannot exceed 8.64e15 ms.
      expiresAtMs: Math.min(exp * 1_000, 8e15),
      isIssuerDown: () => {
        void keys.refresh();
        return keys.isDown;
      },
      isWithdrawn: () => keys.hasWithdrawn(key),
    };
    this.#verified.set(hashOf(token), identity);
    return identity;
  }

  /**
   * Returns the rules that apply to a token, with their placeholders filled in.
   * @throws RegistryError if no rule applies
   */
  #rulesFor(issuer: string, claims: JWTPayload): JwtIssuer[] {
    const candidates = this.#rules.filter((rule) => rule.issuer === issuer && isForAudience(rule, claims));
    if (candidates.length === 0) {
      const audience = shortLine(JSON.stringify(claims.aud ?? []), 200);
      throw invalid(`its audience ${audience} is not the one in jwt-issuers. Request a token for this registry`);
    }
    const matching = candidates.flatMap((rule) => applied(rule, claims) ?? []);
    if (matching.length === 0) throw this.#noMatch(candidates, claims);
    const rules = matching.filter((rule) => !exceedsLifetime(rule, claims));
    if (rules.length > 0) return rules;
    const most = Math.max(...matching.map((rule) => rule['max-lifetime-seconds'] ?? 0));
    throw invalid(`jwt-issuers allows at most ${most} s between its "iat" and its "exp". Request a shorter lifetime`);
  }

  /** The error names the claims that differ, but not their patterns, because strangers can get tokens from some issuers. */
  #noMatch(candidates: readonly JwtIssuer[], claims: JWTPayload): RegistryError {
    const [nearest] = candidates
      .map((rule) => ({ number: this.#rules.indexOf(rule) + 1, names: differingClaims(rule, claims) }))
      .sort((a, b) => a.names.length - b.names.length);
    const absent = nearest?.names.filter((name) => !hasClaim(claims, name)) ?? [];
    const fix =
      absent.length > 0
        ? `The token has no claim ${absent.join(', ')}: check "scopes" in the rule and the settings at the issuer, or add a rule for this caller.`
        : 'Add a rule for this caller.';
    return new RegistryError(
      'forbidden',
      `The claims of "${nameOf(candidates, claims)}" match no rule in jwt-issuers. Rule ${nearest?.number} comes nearest, and differs in: ${nearest?.names.join(', ')}. ${fix}`,
    );
  }
}
