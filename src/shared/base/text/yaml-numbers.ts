import { type Document, isScalar, visit } from 'yaml';

/**
 * Turns each number that would not print as it was typed, such as `1.10`, `0450` or `73204e2`, into that text. A value
 * with an explicit tag, such as `!!float 1.10`, stays a number.
 * @param exceptKey the values under this key stay as they are
 * @returns whether the document has changed
 */
export function keepTypedDigits(document: Document, exceptKey?: string): boolean {
  let hasChanged = false;
  visit(document, {
    Pair: (_, { key }) => (isScalar(key) && key.value === exceptKey ? visit.SKIP : undefined),
    Scalar(_, node) {
      const { value, source, tag } = node;
      if (typeof value !== 'number' || tag || JSON.stringify(value) === source) return;
      node.value = source;
      hasChanged = true;
    },
  });
  return hasChanged;
}
