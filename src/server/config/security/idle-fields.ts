import { isUrl, type JwtIssuer } from './jwt-issuers.ts';
import { ambiguousKeysOf, keySourceOf } from './key-sources.ts';

/** Returns a warning for each field of a JWT rule that can have no effect. None of these gives a caller more rights. */
export function idleFieldsOf(rules: readonly JwtIssuer[]): string[] {
  return rules.flatMap((rule, index) =>
    [...idleFieldsIn(rule, rules)].map(
      ([field, reason]) => `jwt-issuers: issuer ${index + 1}, "${field}": has no effect, because ${reason}`,
    ),
  );
}

/** Returns a warning for each JWT rule that may accept no token, because it does not say which keys it means. */
export function missingKeysOf(rules: readonly JwtIssuer[]): string[] {
  const problem =
    'earlier rules of this issuer name different keys, so this rule accepts only a key that they all have; name its keys';
  return rules.flatMap((rule, index) =>
    ambiguousKeysOf(rule, rules).length > 0 ? `jwt-issuers: issuer ${index + 1}, "keys": ${problem}` : [],
  );
}

function* idleFieldsIn(rule: JwtIssuer, rules: readonly JwtIssuer[]): Generator<[keyof JwtIssuer, string]> {
  const { keys } = keySourceOf(rule, rules);
  const clients = rules.filter((each) => each.issuer === rule.issuer && each['client-id'] !== undefined);
  if (keys !== undefined && !isUrl(keys)) {
    const reason = 'the keys come from a file; remove the field, or set "keys" to a URL';
    if (rule['token-file']) yield ['token-file', reason];
    if (rule['ca-file'] && clients.length === 0) yield ['ca-file', reason];
  }
  const secretFiles = clients.flatMap(
    (each) => (each['client-id'] === rule['client-id'] && each['client-secret-file']) || [],
  );
  if (rule['client-secret-file'] && rule['client-secret-file'] !== secretFiles[0]) {
    yield ['client-secret-file', 'an earlier rule names another file for this client; remove one of them'];
  }
  if (rule.environments && rule.write.length === 0 && !rule.sources?.length) {
    yield ['environments', 'it limits only the "write" of its own rule; move it to the rule that has "write"'];
  }
}
