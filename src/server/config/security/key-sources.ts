/** This file decides whose signatures each JWT rule accepts (docs/workloads.md). */

/** Where a member gets the public keys for a rule. Without `keys`, the issuer's OpenID configuration names them. */
export interface KeySource {
  readonly issuer: string;
  readonly keys?: string | undefined;
  readonly 'ca-file'?: string | undefined;
  readonly 'token-file'?: string | undefined;
}

/**
 * A rule without `keys` shares the keys of the first rule of its issuer. `ca-file` and `token-file` are shared only among
 * rules with the same keys, so that a token never goes to the server of another rule.
 */
export function keySourceOf(rule: KeySource, rules: readonly KeySource[]): KeySource {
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

/** Whether a rule names no keys, although the rules before it name several, so that it could mean any of them. */
export function hasAmbiguousKeys(rule: KeySource, rules: readonly KeySource[]): boolean {
  const earlier = rules.slice(0, rules.indexOf(rule)).filter(({ issuer }) => issuer === rule.issuer);
  const shared = earlier[0]?.keys;
  return rule.keys === undefined && shared !== undefined && earlier.some(({ keys = shared }) => keys !== shared);
}
