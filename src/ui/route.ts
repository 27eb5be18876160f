import { batch, computed, signal } from '@preact/signals';
import { longName } from '../shared/replicated/environment-names.ts';

/**
 * The parsed part of the URL after `#/`, such as `services/billing?instance=1`. Everything that the UI shows has a URL.
 */
export interface PageRoute {
  /** The name of the page, which is empty for the overview. */
  readonly page: string;
  /** The path segment after the page, such as the name of a service or a revision. */
  readonly subject: string | null;
  /** The chosen environment, which may be an invalid name. It belongs to all pages, so `query` does not have it. */
  readonly environment: string | undefined;
  readonly query: Readonly<Record<string, string>>;
  /**
   * The parameters that the URL has with several values. The API would use all values, but `query` has only the last.
   */
  readonly repeated: readonly string[];
}

function parseRoute(hash: string): PageRoute {
  const [path = '', ...rest] = hash.replace(/^#?\/?/, '').split('?');
  const [page = '', subject] = path.split('/', 2);
  // Empty values are dropped, because a link from a template, such as a dashboard's, has them for filters that are not
  // set.
  const parameters = [...new URLSearchParams(rest.join('?'))]
    .filter(([, value]) => value !== '')
    .map(([key, value]) => [key, key === 'name' || key === 'service' ? value.toLowerCase() : value] as const);
  const query = Object.fromEntries(parameters);
  // The list of services can filter by several tags, so they are joined with commas, which a tag cannot contain.
  const tags = page === 'services' ? parameters.filter(([key]) => key === 'tag') : [];
  if (tags.length > 0) query.tag = tags.map(([, tag]) => tag).join();
  const unused = parameters.filter((each) => !tags.includes(each) && query[each[0]] !== each[1]);
  const name = subject ? decoded(subject) : null;
  const { environment, ...ofPage } = query;
  return {
    page,
    // Names of services have no capital letters, but people sometimes type them with capitals.
    subject: name && page !== 'nodes' ? name.toLowerCase() : name,
    environment: longName(environment),
    query: ofPage,
    repeated: [...new Set(unused.map(([key]) => key))],
  };
}

/**
 * Decodes a part of the URL. It keeps an invalid escape as it is, because somebody may have typed or shortened the URL.
 */
function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

/**
 * Builds a link to a page of the UI, which stays in the chosen environment unless `query` names another one.
 * @param query parameters; empty and undefined values are omitted
 */
export function linkTo(
  page: string,
  subject: string | number | null = null,
  query: Readonly<Record<string, string | undefined>> = {},
): string {
  const parameters = new URLSearchParams(
    Object.entries({ ...query, environment: query.environment ?? environmentInUrl.value }).filter(
      (entry): entry is [string, string] => !!entry[1],
    ),
  );
  const path = subject === null ? page : `${page}/${encodeURIComponent(subject)}`;
  return `#/${path}${parameters.size > 0 ? `?${parameters}` : ''}`;
}

/**
 * Returns the parameters that a page does not know, so that it can warn. People copy API filters into the URL, and must
 * not mistake the unfiltered list for the result.
 */
export function unknownParameters(query: PageRoute['query'], known: readonly string[]): readonly string[] {
  return Object.keys(query).filter((key) => query[key] && !known.includes(key));
}

export const route = signal(parseRoute(location.hash));

/** A component that renders a link depends only on this signal, so that it is not rendered again for each filter. */
export const environmentInUrl = computed(() => route.value.environment);

/** Counts navigations: followed links, and steps in the browser's history. Changing a filter does not count. */
export const visits = signal(0);

addEventListener('hashchange', () => {
  batch(() => {
    route.value = parseRoute(location.hash);
    visits.value++;
  });
});

/** Changes the URL without adding an entry to the browser's history. Filters use this while the user types. */
export function replaceRoute(link: string): void {
  history.replaceState(history.state, '', link);
  route.value = parseRoute(link);
}
