import { createRequire } from 'node:module';

type StringWidth = typeof import('string-width').default;

let stringWidth: StringWidth | undefined;

/** Returns how many columns of a terminal the text fills. Japanese characters and emoji fill two. */
export function columnsOf(text: string): number {
  if (/^[ -~]*$/.test(text)) return text.length;
  // The library is loaded on demand, because its tables of Unicode take as long to load as a short command takes to run.
  stringWidth ??= createRequire(import.meta.url)('string-width').default as StringWidth;
  return stringWidth(text);
}
