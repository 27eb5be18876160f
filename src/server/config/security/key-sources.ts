/** This file decides whose signatures each JWT rule accepts (docs/workloads.md). */

/** Where a member gets the public keys for a rule. Without `keys`, the issuer's OpenID configuration names them. */
export interface KeySource {
  readonly issuer: string;
  readonly keys?: string | undefined;
  readonly 'ca-file'?: string | undefined;
  readonly 'token-file'?: string | undefined;
}

/** A rule without `keys` shares the keys of the first rule of its issuer. Rules with the same keys share `ca-file` and `token-file`. */
export function statedSourceOf(rule: KeySource, rules: readonly KeySource[]): KeySource {
  const ofIssuer = rules.filter(({ issuer }) => issuer === rule.issuer);
  const keysOf = (each: KeySource) => each.keys ?? ofIssuer[0]?.keys;
  const first = ofIssuer.find((each) => keysOf(each) === keysOf(rule));
  return {
    issuer: rule.issuer,
    keys: keysOf(rule),
    'ca-file': rule['ca-file'] ?? first?.['ca-file'],
    'token-file': rule['token-file'] ?? first?.['token-file'],
  };
}

/** Completes the stated source from rules with other keys: a CA stays with its server, and a token with its issuer. */
export function keySourceOf(rule: KeySource, rules: readonly KeySource[]): KeySource {
  const stated = statedSourceOf(rule, rules);
  const ofIssuer = rules.filter(({ issuer }) => issuer === rule.issuer);
  const originOf = (each: KeySource) => parseOrigin(each.keys ?? ofIssuer[0]?.keys ?? each.issuer);
  const [atOrigin] = ofIssuer.filter((each) => originOf(each) !== undefined && originOf(each) === originOf(rule));
  // One server can have the keys of several clusters, so only a URL below the issuer's own gets the token of discovery.
  const isBelowIssuer = rule.keys?.startsWith(`${rule.issuer.replace(/\/$/, '')}/`);
  const discovering = isBelowIssuer && ofIssuer[0]?.keys === undefined ? ofIssuer[0] : undefined;
  return {
    ...stated,
    'ca-file': stated['ca-file'] ?? atOrigin?.['ca-file'],
    'token-file': stated['token-file'] ?? discovering?.['token-file'],
  };
}

/** Returns `undefined` for the path of a file. */
function parseOrigin(source: string): string | undefined {
  return /^https?:\/\//i.test(source) ? URL.parse(source)?.origin : undefined;
}

/**
 * Returns the earlier rules whose keys a rule without `keys` could mean instead of the first rule's. Such a rule accepts a
 * key only if all these rules have it too, because a guess could give one cluster the rights of another.
 */
export function ambiguousKeysOf<Rule extends KeySource>(rule: Rule, rules: readonly Rule[]): Rule[] {
  const earlier = rules.slice(0, rules.indexOf(rule)).filter(({ issuer }) => issuer === rule.issuer);
  const shared = earlier[0]?.keys;
  if (rule.keys !== undefined || shared === undefined) return [];
  return earlier.filter(({ keys = shared }) => keys !== shared);
}
