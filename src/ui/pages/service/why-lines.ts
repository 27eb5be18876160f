import type { Explanation } from '../../../shared/model/causes/explanation.ts';
import { servingText } from '../../../shared/model/verdict.ts';

/**
 * Splits the summary of an explanation into lines, with one line for each current fact. The lines omit the verdict with
 * its count and the advice, which the page shows in other places.
 */
export function linesOf({ summary, verdict, current_facts: facts = [] }: Explanation): readonly string[] {
  const [first = ''] = summary.split(/(?<=\.) /, 1);
  // The first sentence of an earlier release also has the cause.
  const isVerdict = facts.length > 0 || (verdict !== undefined && first.includes(servingText(verdict)));
  let lines = [isVerdict ? summary.slice(first.length) : summary];
  for (const { kind, text } of facts) {
    const own = kind === 'advice' ? [] : [text];
    lines = lines.flatMap((line) => line.split(text).flatMap((part, at) => (at > 0 ? [...own, part] : part)));
  }
  return lines.map((line) => line.trim()).filter(Boolean);
}
