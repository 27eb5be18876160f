/** This file decides which rights and which name the verified claims of a JWT get (docs/workloads.md). */
import type { JWTPayload } from 'jose';
import { isObject } from '../../shared/base/is-object.ts';
import { printable } from '../../shared/base/text/printable.ts';
import { identityKinds, type Rights } from '../../shared/replicated/access/tokens.ts';
import { isEnvironmentPattern, isPreview } from '../../shared/replicated/environment-names.ts';
import { nodeNames } from '../../shared/replicated/nodes/nodes.ts';
import type { Identity } from '../api/access/identity.ts';
import { readLimitOf } from '../api/access/limited-readers.ts';
import {
  type ClaimPattern,
  type ClaimPatterns,
  expressionOf,
  literalOf,
  maxClaimCharacters,
  placeholder,
  placeholdersIn,
} from '../config/security/jwt-claims.ts';
import type { JwtIssuer } from '../config/security/jwt-issuers.ts';

/** The clock of an issuer may be ahead of this member's clock by this much. */
export const clockDifferenceMs = 60_000;

/** Placeholders over several lists multiply. Matches beyond this number give no rights. */
const maxMatches = 1_000;

/** A refusal shows this many values of a claim. */
export const maxShownValues = 5;

/** The first of these claims that a token has names the client that asked for the token. Issuers differ in their choice. */
export const requesterClaims = ['azp', 'client_id', 'appid'] as const;

/** The history and the audit use these names for callers without a JWT. */
const reservedNames = new RegExp(`^\\s*(${identityKinds.join('|')}|member|unknown token)(\\s|$)`);

/** These claims list their values with spaces between them (RFC 8693, section 4.2). Entra ID uses `scp`. */
const scopeClaims = ['scope', 'scp'] as const;

/** The text that each placeholder has captured in one match. */
type Captures = Readonly<Record<string, string>>;

/** The ID token of the web UI has the client as its audience, and `azp` names the client that asked for it. */
export function isForAudience(rule: JwtIssuer, claims: JWTPayload): boolean {
  const [audiences, client] = [[claims.aud].flat(), rule['client-id']];
  if (rule.audience !== client && audiences.includes(rule.audience)) return true;
  const named = requesterClaims.map((name) => claims[name]).find((value) => value != null);
  // A token for several audiences must name its client.
  const requester = named ?? (audiences.length === 1 ? client : undefined);
  return client !== undefined && audiences.includes(client) && requester === client;
}

/** Anybody can enter the address of another person at some providers, so an unverified address counts as absent. */
export function withoutUnverifiedEmail(claims: JWTPayload): JWTPayload {
  return String(claims.email_verified).toLowerCase() === 'false' ? { ...claims, email: undefined } : claims;
}

/** A token without `iat` has an unknown lifetime, which exceeds every limit. */
export function exceedsLifetime({ 'max-lifetime-seconds': most }: JwtIssuer, { iat, exp = 0 }: JWTPayload): boolean {
  if (most === undefined) return false;
  return iat === undefined || exp - Math.min(iat, (Date.now() + clockDifferenceMs) / 1_000) > most;
}

/** Returns the rule with its placeholders filled in, or `null` if the claims do not match it. */
export function applied(rule: JwtIssuer, claims: JWTPayload): JwtIssuer | null {
  const matches = matchesOf(rule.claims, withSingleScopes(rule, claims));
  if (matches.length === 0) return null;
  const filled = (patterns: readonly string[] = []) => {
    const texts = matches.flatMap((parts) =>
      patterns.map((pattern) => pattern.replace(placeholder, (_all, name: string) => parts[name] ?? '')),
    );
    return [...new Set(texts)];
  };
  const [node = '', ...otherNodes] = filled(rule.node ? [rule.node] : []);
  if (rule.node && (otherNodes.length > 0 || !nodeNames.pattern.test(node))) return null;
  // A claim with `-on-` must not turn a separate environment into a preview, which could read another base.
  const environments = rule.environments?.flatMap((template) =>
    filled([template]).filter((each) => isEnvironmentPattern(each) && isPreview(each) === isPreview(template)),
  );
  if (environments?.length === 0) return null;
  return {
    ...rule,
    ...(node && { node }),
    ...(environments && { environments }),
    write: filled(rule.write),
    ...(rule['read-services'] && { 'read-services': filled(rule['read-services']) }),
    ...(rule['read-keys'] && { 'read-keys': filled(rule['read-keys']) }),
    ...(rule['write-keys'] && { 'write-keys': filled(rule['write-keys']) }),
    ...(rule.sources && { sources: filled(rule.sources) }),
  };
}

/** Returns the names of the claims that keep a rule from matching. */
export function differingClaims(rule: JwtIssuer, claims: JWTPayload): string[] {
  const differing = Object.entries(rule.claims).flatMap(([name, pattern]) =>
    matchesOf({ [name]: pattern }, withSingleScopes(rule, claims)).length === 0 ? name : [],
  );
  if (differing.length > 0 || applied(rule, claims)) return differing;
  // All claims match, but their placeholders do not yield exactly one node, or no valid environment.
  const unusable = [rule.node ?? [], rule.environments ?? []].flat().flatMap(placeholdersIn);
  return Object.keys(rule.claims).filter((name) =>
    placeholdersIn(JSON.stringify(rule.claims[name])).some((each) => unusable.includes(each)),
  );
}

/** Whether a value satisfies what the rule demands of one claim. It is false if the rule does not name the claim. */
export function matchesClaim(rule: JwtIssuer, name: string, value: unknown): boolean {
  const pattern = rule.claims[name];
  return pattern !== undefined && matchesOf(pattern, value).length > 0;
}

/**
 * The first rule with a node limits all rights of a caller who is no admin. Rules for other nodes then do not count.
 * @param rules the results of `applied`
 */
export function rightsOf(rules: readonly JwtIssuer[]): Pick<Identity, keyof Rights | 'grants' | 'readLimit'> {
  const node = rules.find((rule) => rule.node)?.node;
  if (node === undefined || rules.some(({ admin }) => admin)) return { ...unionOf(rules), ...limitOf(rules) };
  const ofNode = rules.filter((rule) => (rule.node ?? node).toLowerCase() === node.toLowerCase());
  const { backup: _backup, sources: _sources, ...rights } = unionOf(ofNode);
  return { ...rights, ...limitOf(ofNode, node), node };
}

/** One rule without `read-services` lifts the limit of all others. */
function limitOf(rules: readonly JwtIssuer[], node?: string): Pick<Identity, 'read_services' | 'readLimit'> {
  if (rules.some((rule) => !rule['read-services'])) return {};
  const limited = rules.map((rule) => ({ ...rule, read_services: rule['read-services'] ?? [] }));
  return {
    read_services: [...new Set(limited.flatMap((rule) => rule.read_services))],
    readLimit: readLimitOf(limited, node),
  };
}

function unionOf(rules: readonly JwtIssuer[]): Pick<Identity, keyof Rights | 'grants'> {
  const allOf = (field: 'read-keys' | 'write-keys' | 'sources') => [
    ...new Set(rules.flatMap((rule) => rule[field] ?? [])),
  ];
  const [read_keys, write_keys, sources] = [allOf('read-keys'), allOf('write-keys'), allOf('sources')];
  const grants = rules
    .filter(({ write }) => write.length > 0)
    .map(({ write, environments }) => ({ write, ...(environments && { environments }) }));
  const rights = {
    write: [...new Set(grants.flatMap(({ write }) => write))],
    admin: rules.some(({ admin }) => admin),
    ...(rules.some(({ backup }) => backup) && { backup: true }),
    ...(read_keys.length > 0 && { read_keys }),
    ...(write_keys.length > 0 && { write_keys }),
    ...(sources.length > 0 && { sources }),
  };
  // A caller without `write` can still remove the instances of its sources, which `environments` limits too.
  const changing = grants.length > 0 ? grants : rules.filter((rule) => rule.sources?.length);
  if (rights.admin || !changing.some(({ environments }) => environments)) return rights;
  const environments = [...new Set(changing.flatMap((each) => each.environments ?? []))];
  return {
    ...rights,
    ...(changing.every((each) => each.environments) && { environments }),
    ...(grants.length > 1 && { grants }),
  };
}

/** The first rule that says how to name its callers decides. Without such a rule, the name is the subject. */
export function nameOf(rules: readonly JwtIssuer[], claims: JWTPayload): string {
  const rule = rules.find((each) => each['name-claim'] ?? each['client-id']);
  const textAt = (path: string) => {
    const value = claimAt(claims, path);
    return typeof value === 'string' ? value.trim() || undefined : undefined;
  };
  const chosen = rule?.['name-claim'];
  const email = textAt('email');
  // People can often choose their user name, so a prefix keeps it apart from addresses and from the names of tokens.
  const ofPerson = email?.includes('@') ? email : `user:${textAt('preferred_username') ?? claims.sub}`;
  const name = rule && !chosen ? ofPerson : ((chosen && textAt(chosen)) ?? String(claims.sub));
  return printable(reservedNames.test(name) ? `jwt:${name}` : name).slice(0, maxClaimCharacters);
}

/** Returns whether the token has any value for a claim of a rule. */
export function hasClaim(claims: JWTPayload, path: string): boolean {
  return claimAt(claims, path) !== undefined;
}

/** A dot separates the steps of a path, but a key can contain dots too. The longest key that exists is taken first. */
export function claimAt(claims: unknown, path: string): unknown {
  if (!isObject(claims)) return undefined;
  if (Object.hasOwn(claims, path)) return claims[path];
  for (let dot = path.lastIndexOf('.'); dot > 0; dot = path.lastIndexOf('.', dot - 1)) {
    const key = path.slice(0, dot);
    if (Object.hasOwn(claims, key)) return claimAt(claims[key], path.slice(dot + 1));
  }
  return undefined;
}

/**
 * Lets an exact value of the rule match one scope of a list. A pattern with `*` or a placeholder sees only the whole text,
 * because `{name}` would otherwise give a service for every scope, such as `email`.
 */
function withSingleScopes(rule: JwtIssuer, claims: JWTPayload): JWTPayload {
  const lists = scopeClaims.flatMap((name) => {
    const text = claims[name];
    if (typeof text !== 'string') return [];
    return [[name, [text, ...text.split(' ').filter((scope) => isExactValueOf(rule.claims[name], scope))]]];
  });
  return { ...claims, ...Object.fromEntries(lists) };
}

function isExactValueOf(pattern: ClaimPattern | undefined, text: string): boolean {
  return literalOf(text) === text && [pattern ?? []].flat().some((value) => String(value) === text);
}

/** Returns one entry for each way in which a value matches. A list matches through each of its elements. */
function matchesOf(pattern: ClaimPattern, value: unknown): Captures[] {
  if (Array.isArray(value)) return distinct(value.flatMap((element) => matchesOf(pattern, element)));
  if (Array.isArray(pattern)) return distinct(pattern.flatMap((alternative) => matchesOf(alternative, value)));
  if (typeof pattern === 'object') {
    let matches: Captures[] = [{}];
    for (const [name, inner] of Object.entries(pattern as ClaimPatterns)) {
      const found = matchesOf(inner, claimAt(value, name));
      matches = matches.flatMap((earlier) => found.map((more) => ({ ...earlier, ...more }))).slice(0, maxMatches);
    }
    return matches;
  }
  // Values are compared as text, because issuers differ: GitHub sends its ids and booleans as strings.
  const isScalar = typeof value === 'string' || typeof value === 'boolean' || Number.isSafeInteger(value);
  const text = isScalar ? String(value) : null;
  const found = text !== null && text.length <= maxClaimCharacters && expressionOf(String(pattern)).exec(text);
  return found ? [{ ...found.groups }] : [];
}

function distinct(matches: readonly Captures[]): Captures[] {
  return [...new Map(matches.map((each) => [JSON.stringify(each), each])).values()].slice(0, maxMatches);
}
