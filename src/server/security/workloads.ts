import type { JWTPayload } from 'jose';
import type { Logger } from 'pino';
import type { Eventually } from '../../shared/base/eventually.ts';
import { RecentMap } from '../../shared/base/recent-map.ts';
import type { IssuerState } from '../../shared/model/access/issuers.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import { parseClaimedIssuer } from '../api/access/claimed-issuer.ts';
import type { Identity, WorkloadIssuers } from '../api/access/identity.ts';
import { hashOf } from '../api/access/secrets.ts';
import type { JwtIssuer } from '../config/security/jwt-issuers.ts';
import type { IssuerKeys } from './issuer-keys.ts';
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
import { KeysOfRules } from './keys-of-rules.ts';
import { UserInfoClaims } from './user-info.ts';

/** Verified tokens are cached, because checking a signature takes as long as ten heartbeats. */
const keptIdentities = 20_000;

/** Placeholders can give one identity thousands of rights, so it counts once more for each 500 characters. */
const weightOf = (_hash: string, { identity }: Known) => 1 + Math.floor(JSON.stringify(identity).length / 500);

interface Known {
  readonly identity: Identity;
  /** The result of `changesOf` before the verification. */
  readonly changes: number;
}

/** A change of one among several sets of keys can change the rules that apply to a token. */
function changesOf(sets: readonly IssuerKeys[]): number {
  return sets.length > 1 ? sets.reduce((sum, { changes }) => sum + changes, 0) : 0;
}

/** Gives rights to the JWTs of the configured issuers, by their claims. */
export class Workloads implements WorkloadIssuers {
  readonly userInfo: UserInfoClaims;
  readonly #rules: readonly JwtIssuer[];
  readonly #keys: KeysOfRules;
  /** The identities of verified tokens, by the hash of the token. */
  readonly #verified = new RecentMap<string, Known>(keptIdentities, weightOf);

  /** @param dataDir keeps a copy of the keys */
  constructor(
    rules: readonly JwtIssuer[],
    dataDir: string | null,
    logger: Logger,
    clusterSecrets: () => readonly string[] | null,
  ) {
    this.userInfo = new UserInfoClaims(clusterSecrets);
    this.#rules = rules;
    this.#keys = new KeysOfRules(rules, dataDir, logger);
  }

  identify(token: string): Eventually<Identity> | null {
    const issuer = parseClaimedIssuer(token) ?? '';
    const sets = this.#keys.setsOf(issuer);
    if (sets.length === 0) return null;
    const known = this.#verified.get(hashOf(token));
    return known?.changes === changesOf(sets) ? known.identity : this.#verify(token, issuer, sets);
  }

  states(): IssuerState[] {
    return this.#keys.states();
  }

  close(): void {
    this.#keys.close();
  }

  async #verify(token: string, issuer: string, sets: readonly IssuerKeys[]): Promise<Identity> {
    const changes = changesOf(sets);
    const { jwt, appended } = this.userInfo.split(token);
    const { claims: signed, signers } = await verifiedClaims(jwt, sets);
    const claimsFor = (rule: JwtIssuer) =>
      withoutUnverifiedEmail(
        appended && appended.client_id === rule['client-id'] ? { ...appended.claims, ...signed } : signed,
      );
    const { exp = 0, nbf = 0 } = signed;
    if (nbf * 1_000 > Date.now() + clockDifferenceMs) throw invalid('it is not valid yet');
    const hasLostClaims = jwt !== token && !appended;
    const rules = this.#rulesFor(this.#keys.rulesOf(signers), signed, claimsFor, hasLostClaims);
    const identity: Identity = {
      kind: 'workload',
      name: nameOf(rules, withoutUnverifiedEmail({ ...appended?.claims, ...signed })),
      issuer,
      ...rightsOf(rules),
      // A JavaScript date cannot exceed 8.64e15 ms.
      expiresAtMs: Math.min(exp * 1_000, 8e15),
      ...checksOf([...signers]),
    };
    this.#verified.set(hashOf(token), { identity, changes });
    return identity;
  }

  /**
   * Returns the rules that apply to a token, with their placeholders filled in.
   * @param trusting the rules whose keys have signed the token
   * @param claimsFor returns the signed claims together with the claims from UserInfo that count for a rule
   * @param hasLostClaims whether the token has claims from UserInfo that this member cannot verify
   * @throws RegistryError if no rule applies
   */
  #rulesFor(
    trusting: readonly JwtIssuer[],
    signed: JWTPayload,
    claimsFor: (rule: JwtIssuer) => JWTPayload,
    hasLostClaims: boolean,
  ): JwtIssuer[] {
    const candidates = trusting.filter((rule) => isForAudience(rule, signed));
    if (candidates.length === 0) throw wrongAudience(trusting, signed);
    const matching = candidates.flatMap((rule) => applied(rule, claimsFor(rule)) ?? []);
    if (matching.length === 0 && hasLostClaims) {
      throw invalid('its claims from UserInfo were not added with the cluster secret of this member. Sign in again');
    }
    if (matching.length === 0) {
      throw this.#blameMissingKeys(candidates, signed, claimsFor) ?? noMatch(candidates, this.#rules, claimsFor);
    }
    const rules = matching.filter((rule) => !exceedsLifetime(rule, signed));
    if (rules.length > 0) return rules;
    const most = Math.max(...matching.map((rule) => rule['max-lifetime-seconds'] ?? 0));
    throw invalid(`jwt-issuers allows at most ${most} s between its "iat" and its "exp". Request a shorter lifetime`);
  }

  /** Returns the refusal of a token whose claims fit only a rule of its issuer whose keys could not be read. */
  #blameMissingKeys(
    [verifying]: readonly JwtIssuer[],
    signed: JWTPayload,
    claimsFor: (rule: JwtIssuer) => JWTPayload,
  ): RegistryError | undefined {
    const fits = (rule: JwtIssuer) => isForAudience(rule, signed) && applied(rule, claimsFor(rule));
    const at = this.#rules.findIndex(
      (rule) => rule.issuer === verifying?.issuer && this.#keys.lacksKeys(rule) && fits(rule),
    );
    const message = `The token's claims match rule ${at + 1} of jwt-issuers, but this member does not have the keys of that rule. Its log says why. Check the rule's "keys", "ca-file" and "token-file".`;
    return at < 0 ? undefined : new RegistryError('forbidden', message);
  }
}

/** These closures live as long as the identity. Inside `#verify`, they would keep the token's claims in memory too. */
function checksOf(signers: readonly (readonly [IssuerKeys, string])[]): Pick<Identity, 'isIssuerDown' | 'isWithdrawn'> {
  return {
    isIssuerDown: () => {
      for (const [set] of signers) void set.refresh();
      return signers.every(([set]) => set.isDown);
    },
    isWithdrawn: () => signers.some(([set, key]) => set.hasWithdrawn(key)),
  };
}
