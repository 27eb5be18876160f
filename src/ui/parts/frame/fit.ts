import type { SearchHit } from '../../../shared/model/overview.ts';

/** A search result, with a score for how well it matches the search text. */
export interface Fitting {
  readonly kind: SearchHit['kind'] | 'environment' | 'preview';
  readonly title: string;
  /** A higher score is a better match. The score is 0 if the result only looks similar to the search text. */
  readonly fit: number;
}

const digitAtEnd = /\d$/;
const digitAtStart = /^\d/;
const dottedNumber = /^\d+\./;
/** Matches the `v` that Git tags and image tags have before a version. Registered versions do not have it. */
const versionPrefix = /^v(?=\d+\.\d)/i;
const endOfAddress = /^$|^[/?#]/;

/**
 * Scores how well a search result matches the search text. The score is 0 if the result only looks similar: `job-10` is
 * another instance than `job-1`, and `http://host/orders` is not the service of `http://host/billing/7`.
 */
export function fitOf(match: string, text: string): number {
  const [found, wanted] = [plain(match), plain(text)];
  // The user may have pasted the URL of a request, which begins with an instance's address. The longest such address
  // fits best.
  if (wanted.startsWith(found) && (found.endsWith('/') || endOfAddress.test(wanted.slice(found.length)))) {
    return found.length;
  }
  const parts = found.split(wanted);
  // A match must not begin or end inside a number: `110.0.0.1` is another host than `10.0.0.1`.
  const isCut = (before = '') => dottedNumber.test(wanted) && digitAtEnd.test(before);
  const goesOn = (after: string) => digitAtEnd.test(wanted) && digitAtStart.test(after);
  return parts.slice(1).some((after, i) => !isCut(parts[i]) && !goesOn(after)) ? 1 : 0;
}

function plain(text: string): string {
  return withHyphens(
    text
      .toLowerCase()
      .replace(/^\w+:\/\//, '')
      .replace(versionPrefix, ''),
  );
}

/** Replaces spaces by hyphens, because people type "model router" for the service `model-router`. */
function withHyphens(text: string): string {
  return text.replace(/\s+/g, '-');
}

/**
 * Returns a second search text for a search that found nothing, or `null` if there is none. It is the host of a URL
 * with a path (registered addresses often end before the path), a version without `v`, or a name with hyphens for
 * spaces.
 */
export function alternativeTo(text: string): string | null {
  const other = /^\w+:\/\/([^/?#]+)[/?#]/.exec(text)?.[1] ?? withHyphens(text.replace(versionPrefix, ''));
  return other === text ? null : other;
}

export function isExact({ title }: Pick<Fitting, 'title'>, text: string): boolean {
  return title.toLowerCase() === text.toLowerCase();
}

/**
 * Returns the result to open if the user pressed Enter before the results appeared. That is an exact match, or the only
 * result of its kind, such as a service that is listed before its instances. Returns `undefined` if the user has to
 * choose.
 */
export function certainHit<Hit extends Fitting>([first, ...others]: readonly Hit[], text: string): Hit | undefined {
  if (!first || first.fit === 0) return undefined;
  // A service or a label has one result for each environment, and that of the chosen environment comes first.
  const isRival = ({ kind, title }: Hit) => kind === first.kind && (kind === 'instance' || title !== first.title);
  return isExact(first, text) || !others.some(isRival) ? first : undefined;
}
