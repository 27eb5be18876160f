/**
 * Some providers give the claims of a person only at their UserInfo endpoint (OpenID Connect Core, section 5.4). The
 * member that finishes a sign-in appends these claims to the ID token, as `ID_TOKEN~CLAIMS~MAC`. The key of the MAC is
 * derived from the cluster secret, so every member can check the claims without state and without asking the provider.
 * The ID token is still verified like any other JWT, and it alone decides about the audience and the expiry.
 */
import { createHmac, hkdfSync, randomBytes } from 'node:crypto';
import type { JWTPayload } from 'jose';
import { hashOf } from '../api/access/secrets.ts';
import type { JwtIssuer } from '../config/security/jwt-issuers.ts';
import type { UserInfoTokens } from '../sign-in/openid-client.ts';
import { hasClaim, matchesClaim, maxShownValues } from './jwt-rules.ts';

/** The claims from UserInfo count only for the rules of the client that has requested them. */
export interface AppendedClaims {
  readonly client_id: string;
  readonly claims: JWTPayload;
}

/** These claims describe a token or the act of signing in, and not the person. UserInfo cannot supply them. */
const tokenClaims = /^(iss|sub|aud|exp|nbf|iat|jti|typ|azp|client_id|appid|scope|scp|nonce|sid|auth_time|acr|amr)$/;

export class UserInfoClaims implements UserInfoTokens {
  readonly #clusterSecrets: () => readonly string[] | null;
  /** A member without a cluster secret uses this secret, which lasts until the member stops. */
  readonly #ownSecret = randomBytes(32).toString('hex');

  constructor(clusterSecrets: () => readonly string[] | null) {
    this.#clusterSecrets = clusterSecrets;
  }

  lacksClaims(rules: readonly JwtIssuer[], signed: JWTPayload): boolean {
    return missingPaths(rules, signed).length > 0;
  }

  append(idToken: string, rules: readonly JwtIssuer[], signed: JWTPayload, userInfo: JWTPayload): string {
    const claims = neededClaims(rules, signed, userInfo);
    if (Object.keys(claims).length === 0) return idToken;
    const appended = JSON.stringify({ client_id: rules[0]?.['client-id'], claims });
    const text = `${idToken}~${Buffer.from(appended).toString('base64url')}`;
    return `${text}~${macOf(text, this.#clusterSecrets()?.[0] ?? this.#ownSecret)}`;
  }

  /**
   * Separates the JWT, which is not verified yet, from its appended claims. The claims are omitted unless a member has
   * appended them to this JWT with a secret that this member has.
   */
  split(token: string): { readonly jwt: string; readonly appended?: AppendedClaims } {
    if (!token.includes('~')) return { jwt: token };
    const [jwt = '', encoded = '', ...mac] = token.split('~');
    const secrets = [...(this.#clusterSecrets() ?? []), this.#ownSecret];
    if (!secrets.some((secret) => hashOf(macOf(`${jwt}~${encoded}`, secret)) === hashOf(mac.join('~')))) return { jwt };
    return { jwt, appended: JSON.parse(Buffer.from(encoded, 'base64url').toString()) };
  }
}

/** The derivation must never change, because members of different releases check each other's tokens. */
function macOf(text: string, secret: string): string {
  const key = Buffer.from(hkdfSync('sha256', secret, '', 'manifest userinfo claims v1', 32));
  return createHmac('sha256', key).update(text).digest('base64url');
}

/** Returns the claims that the rules match or use as the name, and that the ID token lacks. */
function missingPaths(rules: readonly JwtIssuer[], signed: JWTPayload): string[] {
  return rules
    .flatMap((rule) => [...Object.keys(rule.claims), rule['name-claim'] ?? 'email'])
    .filter((path) => !tokenClaims.test(path) && !hasClaim(signed, path));
}

/** Takes only what the rules need from UserInfo, so that a person with hundreds of groups still gets a short token. */
function neededClaims(rules: readonly JwtIssuer[], signed: JWTPayload, userInfo: JWTPayload): JWTPayload {
  const paths = missingPaths(rules, signed);
  if (paths.includes('email')) paths.push('email_verified', 'preferred_username');
  // An address and its `email_verified` belong together, so one source must not vouch for the address of the other.
  const mixesAddresses = signed.email !== userInfo.email && ('email' in signed || 'email_verified' in signed);
  const isNeeded = (name: string) =>
    paths.some((path) => `${path}.`.startsWith(`${name}.`)) &&
    !tokenClaims.test(name) &&
    !hasClaim(signed, name) &&
    !(mixesAddresses && ['email', 'email_verified'].includes(name));
  // The first values stay even if they match no rule, because a refusal shows them.
  const shortened = (name: string, values: readonly unknown[]) =>
    values.filter((value, i) => i <= maxShownValues || rules.some((rule) => matchesClaim(rule, name, value)));
  return Object.fromEntries(
    Object.entries(userInfo)
      .filter(([name]) => isNeeded(name))
      .map(([name, value]) => [name, Array.isArray(value) ? shortened(name, value) : value]),
  );
}
