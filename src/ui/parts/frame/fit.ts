import type { SearchHit } from '../../../model/overview.ts';

/** Something that a search has found. */
export interface Fitting extends Pick<SearchHit, 'kind'> {
  readonly title: string;
  /** 0 if it only looks similar to the text. */
  readonly fit: number;
}

const digitAtEnd = /\d$/;
const digitAtStart = /^\d/;
const dottedNumber = /^\d+\./;
/** Git tags and images have it, and registered versions do not. */
const versionPrefix = /^v(?=\d+\.\d)/i;
const endOfAddress = /^$|^[/?#]/;

/**
 * How well something matches the text of a search. It is 0 if it only looks similar: `job-10` is another instance than `job-1`, and
 * `http://host/orders` is not the service of `http://host/billing/7`.
 */
export function fitOf(match: string, text: string): number {
  const [found, wanted] = [plain(match), plain(text)];
  // The URL of a request begins with the address of an instance. The longest such address fits best.
  if (wanted.startsWith(found) && (found.endsWith('/') || endOfAddress.test(wanted.slice(found.length)))) {
    return found.length;
  }
  const parts = found.split(wanted);
  // `110.0.0.1` is another host than `10.0.0.1`.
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

/** Names have no spaces, but people say them with some. */
function withHyphens(text: string): string {
  return text.replace(/\s+/g, '-');
}

/**
 * What to search for if nothing contains a text: the host of a URL with a path, because registered addresses often end before the
 * path, a version without `v`, or a name with hyphens. `null` if there is nothing else.
 */
export function alternativeTo(text: string): string | null {
  const other = /^\w+:\/\/([^/?#]+)[/?#]/.exec(text)?.[1] ?? withHyphens(text.replace(versionPrefix, ''));
  return other === text ? null : other;
}

export function isExact({ title }: Pick<Fitting, 'title'>, text: string): boolean {
  return title.toLowerCase() === text.toLowerCase();
}

/**
 * The hit that Enter opens although nobody has seen it yet: an exact one, or the only one of its kind, such as a service that is
 * listed before its instances. `undefined` if somebody has to choose.
 */
export function certainHit<Hit extends Fitting>([first, ...others]: readonly Hit[], text: string): Hit | undefined {
  const isCertain = first && first.fit > 0 && (isExact(first, text) || others.every(({ kind }) => kind !== first.kind));
  return isCertain ? first : undefined;
}
