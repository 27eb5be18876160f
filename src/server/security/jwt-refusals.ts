/** This file explains why no rule applies to a verified JWT. Strangers can get tokens from some issuers, so the errors quote only the caller's own token. */
import type { JWTPayload } from 'jose';
import { shortLine } from '../../shared/base/text/printable.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import type { JwtIssuer } from '../config/security/jwt-issuers.ts';
import { claimAt, differingClaims, hasClaim, maxShownValues, nameOf, requesterClaims } from './jwt-rules.ts';
import { invalid } from './jwt-verification.ts';

const quoted = (value: unknown, most = 200): string => shortLine(JSON.stringify(value), most);

/** @param rules the rules whose keys have signed the token */
export function wrongAudience(rules: readonly JwtIssuer[], claims: JWTPayload): RegistryError {
  const { aud = [] } = claims;
  if (!rules.some((rule) => [aud].flat().some((audience) => audience === rule['client-id']))) {
    return invalid(`its audience ${quoted(aud)} is not the one in jwt-issuers. Request a token for this registry`);
  }
  const claim = requesterClaims.find((name) => claims[name] != null);
  if (!claim) return invalid('it has several audiences, and no "azp" that names the "client-id" in jwt-issuers');
  return invalid(
    `its "${claim}" names the client ${quoted(claims[claim])}, but a rule with "client-id" accepts this audience only from its own client. ` +
      `To allow that client, add a second rule without "client-id" that has this "audience", and "${claim}" among its "claims"`,
  );
}

/**
 * @param candidates the rules for the token's audience
 * @param rules all rules, which the error numbers from 1
 */
export function noMatch(
  candidates: readonly JwtIssuer[],
  rules: readonly JwtIssuer[],
  claimsFor: (rule: JwtIssuer) => JWTPayload,
): RegistryError {
  const { rule, names } = candidates
    .map((each) => ({ rule: each, names: differingClaims(each, claimsFor(each)) }))
    .reduce((nearest, next) => (next.names.length < nearest.names.length ? next : nearest));
  const claims = claimsFor(rule);
  const absent = names.filter((name) => !hasClaim(claims, name));
  const sentences = [
    `The claims of "${nameOf(candidates, claims)}" match no rule in jwt-issuers.`,
    `Rule ${rules.indexOf(rule) + 1} comes nearest, and differs in: ${names.join(', ')}.`,
    ...names.filter((name) => hasClaim(claims, name)).map((name) => valuesText(name, claimAt(claims, name))),
    absent.length > 0 ? absenceText(absent, rule, claims) : 'Correct that rule, or add a rule for this caller.',
  ];
  return new RegistryError('forbidden', sentences.join(' '));
}

function valuesText(name: string, value: unknown): string {
  const values = [value].flat();
  const shown = values.slice(0, maxShownValues).map((each) => quoted(each, 100));
  return `The token has ${name}: ${shown.join(', ') || '[]'}${values.length > shown.length ? ' and more' : ''}.`;
}

function absenceText(absent: readonly string[], rule: JwtIssuer, claims: JWTPayload): string {
  // Entra ID replaces more than 200 groups by a reference to its own API, or by `hasgroups`.
  if (absent.includes('groups') && (hasClaim(claims, '_claim_names.groups') || claims.hasgroups)) {
    return 'The issuer has omitted the groups, because the account has too many (a group overage). Match app roles instead, or let the issuer send only the groups that are assigned to this application.';
  }
  const userInfo = rule['client-id']
    ? " The sign-in of the web UI also looks for claims at the issuer's UserInfo endpoint, and the member logs a failure of that request."
    : '';
  return `The token has no claim ${absent.join(', ')}: check "scopes" in the rule and the settings at the issuer, or add a rule for this caller.${userInfo}`;
}
