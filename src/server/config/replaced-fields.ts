import { isNode, isScalar, parseDocument, visit, type YAMLMap } from 'yaml';
import { isObject } from '../../shared/base/is-object.ts';
import { repeatedKey } from '../../shared/base/text/json-text.ts';
import { conditionsOf } from './security/jwt-claims.ts';

interface Field {
  readonly name: string;
  readonly value: unknown;
  readonly position: number;
}

const rights = ['write', 'read-keys', 'write-keys', 'sources', 'backup', 'admin'];

/**
 * Finds the fields of the rules in `jwt-issuers` that a later field with the same name replaces. No message quotes a value.
 * @param text a configuration file or the list of rules, in JSON or YAML
 * @param warn gets each replacement that gives nobody more rights than the text states
 * @returns the first other replacement, or `null`
 */
export function replacedFieldIn(text: string, warn: (problem: string) => void): string | null {
  const document = parseDocument(text, { uniqueKeys: false, logLevel: 'silent' });
  // The reader of the text reports a mistake in its syntax.
  if (document.errors.length > 0) return null;
  let problem: string | null = null;
  visit(document, {
    Map(_, map) {
      if (map === document.contents) return;
      const fields = fieldsOf(map);
      for (const [at, field] of fields.entries()) {
        const earlier = fields.slice(0, at).findLast(({ name }) => name === field.name);
        if (!earlier || JSON.stringify(earlier.value) === JSON.stringify(field.value)) continue;
        const message = repeatedKey(field.name, text, field.position);
        if (isOfTwoRules(fields) ? passesRightOn(fields) : dropsClaim(earlier.value, field.value)) problem ??= message;
        else warn(message);
      }
    },
  });
  return problem;
}

function fieldsOf({ items }: YAMLMap): Field[] {
  return items.flatMap(({ key, value }) =>
    isScalar(key)
      ? { name: String(key.value), value: isNode(value) ? value.toJSON() : value, position: key.range?.[0] ?? 0 }
      : [],
  );
}

/** Two rules become one if the `-` of the second is forgotten. */
const isOfTwoRules = (fields: readonly Field[]): boolean => fields.filter(({ name }) => name === 'issuer').length > 1;

/** Returns whether the callers of the last rule would get a right that only an earlier rule states. */
function passesRightOn(fields: readonly Field[]): boolean {
  const names = fields.map(({ name }) => name);
  const start = Math.min(...['issuer', 'claims'].map((name) => names.lastIndexOf(name)));
  const countOf = (name: string) => names.filter((each) => each === name).length;
  return rights.some((right) => {
    const at = names.lastIndexOf(right);
    return at < start && Boolean(fields[at]?.value) && countOf(right) < countOf('issuer');
  });
}

/** Returns whether the later claims omit a condition of the earlier ones, so that the rule admits more callers. */
function dropsClaim(earlier: unknown, later: unknown): boolean {
  const pathsOf = (claims: unknown) => (isObject(claims) ? conditionsOf(claims).map(({ path }) => path.join('.')) : []);
  return pathsOf(earlier).some((path) => !pathsOf(later).includes(path));
}
