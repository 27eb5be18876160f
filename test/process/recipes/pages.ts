import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { projectDirectory } from '../../harness/python.ts';

/** Returns the text of a page of the manual from a heading to the next heading. */
export function sectionOf(page: string, heading: string): string {
  const text = readFileSync(join(projectDirectory, 'docs', page), 'utf8');
  const section = text.split(/^##+ /m).find((each) => each.startsWith(`${heading}\n`));
  if (section === undefined) throw new Error(`docs/${page} has no section "${heading}".`);
  return section;
}

/** Returns the code blocks of one language, without the indentation that they have in a numbered list. */
export function blocksIn(section: string, language: string): string[] {
  return [...section.matchAll(/^( *)```(\w+)\n(.*?)^\1```$/gms)].flatMap(([, indent, kind, code = '']) =>
    kind === language ? code.replaceAll(new RegExp(`^${indent}`, 'gm'), '') : [],
  );
}

/** Replaces each key of `replacements`. A text that has lost one of the keys fails, because its test is then out of date. */
export function adapted(text: string, replacements: Readonly<Record<string, string>>): string {
  return Object.entries(replacements).reduce((result, [shown, local]) => {
    if (!result.includes(shown)) throw new Error(`This text no longer contains "${shown}":\n${text}`);
    return result.replaceAll(shown, () => local);
  }, text);
}
