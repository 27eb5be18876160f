import { stem } from 'porter2';
import { commonWords, fillers, topics } from './vocabulary.ts';

const maxWordCharacters = 30;

/** The term of a topic begins with this character, which no word contains. */
const topicMark = '#';

const commonWeight = 0.35;

/** A shared topic is weaker evidence than a shared word. With the full weight, topics lower the recall on public data. */
const topicWeight = 0.5;

const ignored: ReadonlySet<string> = new Set(fillers.split(/\s/));

const common: ReadonlySet<string> = new Set(commonWords.split(/\s/).map((word) => stem(word)));

/** The topics of each word stem. The first search fills this map. */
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

/**
 * Splits a text into words without accents. Each Chinese or Japanese character is a word, and `sendMail` gives three
 * words: itself and its two parts.
 */
function wordsOf(text: string): string[] {
  const plain = text
    .normalize('NFKD')
    .replace(/\p{M}/gu, '')
    .replace(/[\p{sc=Han}\p{sc=Hiragana}\p{sc=Katakana}]/gu, ' $& ');
  return (plain.match(/[\p{L}\p{N}]+/gu) ?? [])
    .flatMap((word) => [...new Set([word, ...word.split(/(?<=\p{Ll})(?=\p{Lu})/u)])])
    .map((word) => word.slice(0, maxWordCharacters).toLowerCase());
}

/** Returns the stems of a text. Two words that the topics list as one word, such as "log in", also give that stem. */
function stemsOf(text: string): string[] {
  return wordsOf(text).flatMap((word, at, all) => {
    const [own, joined] = [stem(word), stem(word + (all[at + 1] ?? ''))];
    return [...(ignored.has(word) ? [] : [own]), ...(joined !== own && topicsOf(joined).length > 0 ? [joined] : [])];
  });
}

/** Returns the terms by which a text is found: the stems of its words, and their topics. */
export function termsOf(text: string): string[] {
  return stemsOf(text).flatMap((word) => [word, ...topicsOf(word)]);
}

/**
 * Returns the terms of a task with their weights. A word that belongs to several topics gives each of them less weight.
 */
export function weightedTermsOf(task: string): ReadonlyMap<string, number> {
  const weights = new Map<string, number>();
  for (const word of new Set(stemsOf(task))) {
    const weight = common.has(word) ? commonWeight : 1;
    weights.set(word, weight);
    const own = topicsOf(word);
    const share = (topicWeight * weight) / Math.sqrt(own.length);
    for (const topic of own) weights.set(topic, (weights.get(topic) ?? 0) + share);
  }
  return weights;
}

/** Scores a text without an index, as the sum of the weights of the task's terms that the text contains. */
export function fitOf(text: string, weights: ReadonlyMap<string, number>): number {
  return [...new Set(termsOf(text))].reduce((sum, term) => sum + (weights.get(term) ?? 0), 0);
}
