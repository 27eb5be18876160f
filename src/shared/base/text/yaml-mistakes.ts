import { type Document, visit, type YAMLError } from 'yaml';
import { placeIn } from './saved-text.ts';

/** These come with text that was copied from a web page or a chat. The parser would blame the indentation, or accept them. */
const pastedCharacters: readonly (readonly [RegExp, string])[] = [
  [/^```/m, 'this line is the fence of a Markdown code block; remove the lines with ```'],
  [/(?<=^ *(- +)?([\w-]+:)?)\u00A0/m, 'this is a no-break space (U+00A0); replace it with a normal space'],
];

/** The place of the first Markdown fence or no-break space, and how to fix it. */
export function pastedIn(text: string): string | undefined {
  for (const [pattern, advice] of pastedCharacters) {
    const position = text.search(pattern);
    if (position >= 0) return `${placeIn(text, position)}: ${advice}`;
  }
  return undefined;
}

/**
 * The place of a syntax error, and how to fix it. No message of the library is shown, because they quote the text, which
 * can contain secrets.
 * @param advice the fixes that depend on the kind of file
 */
export function yamlMistakeIn(text: string, { code, pos }: YAMLError, advice: YamlAdvice): string {
  const usual =
    code === 'TAB_AS_INDENT'
      ? 'indent with spaces, not with tabs'
      : 'check the indentation, and put values with special characters in single quotes';
  return pastedIn(text) ?? `${placeIn(text, pos[0])}: ${advice[code] ?? usual}`;
}

/**
 * Returns the place of the first alias that has no usable value, and how to fix it. YAML takes a pattern such as `*-api` for
 * an alias, and the library reports that only later, without a place.
 */
export function findBrokenAlias(text: string, document: Document): string | undefined {
  let mistake: string | undefined;
  visit(document, {
    Alias(_key, alias, ancestors) {
      const value = alias.resolve(document);
      if (value && !ancestors.includes(value)) return undefined;
      const advice = value
        ? 'this alias is inside its own anchor; remove it'
        : 'put a value that begins with * in single quotes';
      mistake = `${placeIn(text, alias.range?.[0] ?? 0)}: ${advice}`;
      return visit.BREAK;
    },
  });
  return mistake;
}

type YamlAdvice = Partial<Record<YAMLError['code'], string>>;
