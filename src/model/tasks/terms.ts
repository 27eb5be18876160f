import { stem } from 'porter2';
import { commonWords, fillers, topics } from './vocabulary.ts';

const maxWordCharacters = 30;

/** No word has it. */
const topicMark = '#';

const commonWeight = 0.35;

const ignored: ReadonlySet<string> = new Set(fillers.split(/\s/));

const common: ReadonlySet<string> = new Set(commonWords.split(/\s/).map((word) => stem(word)));

/** By stem. Made for the first search. */
const topicsOfWords = new Map<string, string[]>();

function topicsOf(word: string): readonly string[] {
  if (topicsOfWords.size === 0) {
    for (const [line, words] of topics.split('\n').entries()) {
      for (const each of new Set(words.split(' ').map((each) => stem(each)))) {
        topicsOfWords.set(each, [...(topicsOfWords.get(each) ?? []), topicMark + line]);
      }
    }
  }
  return topicsOfWords.get(word) ?? [];
}

/** Without accents. Each Chinese or Japanese character is a word, and `sendMail` is three: itself and its parts. */
function wordsOf(text: string): string[] {
  const plain = text
    .normalize('NFKD')
    .replace(/\p{M}/gu, '')
    .replace(/[\p{sc=Han}\p{sc=Hiragana}\p{sc=Katakana}]/gu, ' $& ');
  return (plain.match(/[\p{L}\p{N}]+/gu) ?? [])
    .flatMap((word) => [...new Set([word, ...word.split(/(?<=\p{Ll})(?=\p{Lu})/u)])])
    .map((word) => word.slice(0, maxWordCharacters).toLowerCase());
}

/** With two words that the topics have as one, such as "log in". */
function stemsOf(text: string): string[] {
  return wordsOf(text).flatMap((word, at, all) => {
    const [own, joined] = [stem(word), stem(word + (all[at + 1] ?? ''))];
    return [...(ignored.has(word) ? [] : [own]), ...(joined !== own && topicsOf(joined).length > 0 ? [joined] : [])];
  });
}

/** What a text is found by: the stems of its words, and their topics. */
export function termsOf(text: string): string[] {
  return stemsOf(text).flatMap((word) => [word, ...topicsOf(word)]);
}

/** The terms of a task, with their weights. A word with several topics says less about each. */
export function weightedTermsOf(task: string): ReadonlyMap<string, number> {
  const weights = new Map<string, number>();
  for (const word of new Set(stemsOf(task))) {
    const weight = common.has(word) ? commonWeight : 1;
    weights.set(word, weight);
    const own = topicsOf(word);
    for (const topic of own) weights.set(topic, (weights.get(topic) ?? 0) + weight / Math.sqrt(own.length));
  }
  return weights;
}
