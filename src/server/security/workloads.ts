import { join } from 'node:path';
import type { JWTPayload } from 'jose';
import type { Logger } from 'pino';
import { parseClaimedIssuer } from '../../api/access/claimed-issuer.ts';
import type { Identity, WorkloadIssuers } from '../../api/access/identity.ts';
import { hashOf } from '../../api/access/secrets.ts';
import type { Eventually } from '../../base/eventually.ts';
import { RecentMap } from '../../base/recent-map.ts';
import type { JwtIssuer } from '../../config/security/jwt-issuers.ts';
import type { IssuerState } from '../../model/access/issuers.ts';
import { IssuerKeys } from './issuer-keys.ts';
import { noMatch, wrongAudience } from './jwt-refusals.ts';
import {
  applied,
  clockDifferenceMs,
  exceedsLifetime,
  isForAudience,
  nameOf,
  rightsOf,
  withoutUnverifiedEmail,
} from './jwt-rules.ts';
import { invalid, verifiedClaims } from './jwt-verification.ts';
import { UserInfoClaims } from './user-info.ts';

/** Verified tokens are cached, because checking a signature takes as long as ten heartbeats. */
const keptIdentities = 20_000;

/** Gives rights to the JWTs of the configured issuers, by their claims. */
export class Workloads implements WorkloadIssuers {
  readonly userInfo: UserInfoClaims;
  readonly #rules: readonly JwtIssuer[];
  /** The keys of each issuer. The first rule for an issuer says where its keys are. */
  readonly #keys = new Map<string, IssuerKeys>();
  /** The identities of verified tokens, by the hash of the token. */
  readonly #verified = new RecentMap<string, Identity>(keptIdentities);

  /** @param dataDir keeps a copy of the keys */
  constructor(
    rules: readonly JwtIssuer[],
    dataDir: string | null,
    logger: Logger,
    clusterSecrets: () => readonly string[] | null,
  ) {
    this.userInfo = new UserInfoClaims(clusterSecrets);
    this.#rules = rules;
    for (const rule of rules) {
      const copy = dataDir && join(dataDir, `issuer-${hashOf(rule.issuer).slice(0, 16)}.json`);
      if (this.#keys.has(rule.issuer)) continue;
      const secretFiles = rules.flatMap((each) => (each.issuer === rule.issuer && each['client-secret-file']) || []);
      this.#keys.set(rule.issuer, new IssuerKeys(rule, copy, logger, secretFiles));
    }
  }

  identify(token: string): Eventually<Identity> | null {
    const issuer = parseClaimedIssuer(token) ?? '';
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
    const { jwt, appended } = this.userInfo.split(token);
    const { claims: signed, key } = await verifiedClaims(jwt, keys);
    const claimsFor = (rule: JwtIssuer) =>
      withoutUnverifiedEmail(
        appended && appended.client_id === rule['client-id'] ? { ...appended.claims, ...signed } : signed,
      );
    const { exp = 0, nbf = 0 } = signed;
    if (nbf * 1_000 > Date.now() + clockDifferenceMs) throw invalid('it is not valid yet');
    const hasLostClaims = jwt !== token && !appended;
    const rules = this.#rulesFor(issuer, signed, claimsFor, hasLostClaims);
    const identity: Identity = {
      kind: 'workload',
      name: nameOf(rules, withoutUnverifiedEmail({ ...appended?.claims, ...signed })),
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
   * @param claimsFor returns the signed claims together with the claims from UserInfo that count for a rule
   * @param hasLostClaims whether the token has claims from UserInfo that this member cannot verify
   * @throws RegistryError if no rule applies
   */
  #rulesFor(
    issuer: string,
    signed: JWTPayload,
    claimsFor: (rule: JwtIssuer) => JWTPayload,
    hasLostClaims: boolean,
  ): JwtIssuer[] {
    const ofIssuer = this.#rules.filter((rule) => rule.issuer === issuer);
    const candidates = ofIssuer.filter((rule) => isForAudience(rule, signed));
    if (candidates.length === 0) throw wrongAudience(ofIssuer, signed);
    const matching = candidates.flatMap((rule) => applied(rule, claimsFor(rule)) ?? []);
    if (matching.length === 0 && hasLostClaims) {
      throw invalid('its claims from UserInfo were not added with the cluster secret of this member. Sign in again');
    }
    if (matching.length === 0) throw noMatch(candidates, this.#rules, claimsFor);
    const rules = matching.filter((rule) => !exceedsLifetime(rule, signed));
    if (rules.length > 0) return rules;
    const most = Math.max(...matching.map((rule) => rule['max-lifetime-seconds'] ?? 0));
    throw invalid(`jwt-issuers allows at most ${most} s between its "iat" and its "exp". Request a shorter lifetime`);
  }
}
