import { isScalar, parseDocument, visit } from 'yaml';
import { repeatedKey } from '../../shared/base/text/json-text.ts';

/**
 * Finds a field of a rule in `jwt-issuers` that a later field with the same name would replace. That can drop a
 * condition, or merge two rules whose `-` was forgotten.
 * @param text a configuration file or the list of rules, in JSON or YAML
 * @returns the problem, which quotes no value, or `null`
 */
export function replacedFieldIn(text: string): string | null {
  const document = parseDocument(text, { uniqueKeys: false, logLevel: 'silent' });
  // The reader of the text reports a mistake in its syntax.
  if (document.errors.length > 0) return null;
  let problem: string | null = null;
  visit(document, {
    Map(_, map) {
      if (map === document.contents) return;
      const values = new Map<string, string>();
      for (const { key, value } of map.items) {
        if (!isScalar(key)) continue;
        const name = String(key.value);
        const json = JSON.stringify(value);
        if ((values.get(name) ?? json) !== json) problem ??= repeatedKey(name, text, key.range?.[0] ?? 0);
        values.set(name, json);
      }
    },
  });
  return problem;
}
