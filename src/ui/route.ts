import { batch, signal } from '@preact/signals';

/** The part of the URL behind `#/`: a page, what it shows, and how. Each view of the UI has a URL of its own. */
export interface Route {
  /** Empty for the overview. */
  readonly page: string;
  /** A service or a revision, for instance. */
  readonly subject: string | null;
  readonly query: Readonly<Record<string, string>>;
  /** Parameters with several values. The API uses all of them, but the query has only the last. */
  readonly repeated: readonly string[];
}

function parseRoute(hash: string): Route {
  const [path = '', ...rest] = hash.replace(/^#?\/?/, '').split('?');
  const [page = '', subject] = path.split('/', 2);
  // A link from a template, such as that of a dashboard, has empty values for filters that are not set.
  const parameters = [...new URLSearchParams(rest.join('?'))]
    .filter(([, value]) => value !== '')
    .map(([key, value]) => [key, key === 'name' || key === 'service' ? value.toLowerCase() : value] as const);
  const query = Object.fromEntries(parameters);
  // The list of services requires all tags. A tag has no comma.
  const tags = page === 'services' ? parameters.filter(([key]) => key === 'tag') : [];
  if (tags.length > 0) query.tag = tags.map(([, tag]) => tag).join();
  const unused = parameters.filter((each) => !tags.includes(each) && query[each[0]] !== each[1]);
  return {
    page,
    // Names of services have no capital letters, but people write them with some.
    subject: subject ? decoded(subject).toLowerCase() : null,
    query,
    repeated: [...new Set(unused.map(([key]) => key))],
  };
}

/** Somebody may have typed or shortened the URL. */
function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

/** @param query values that are empty or absent are left out */
export function linkTo(
  page: string,
  subject: string | number | null = null,
  query: Readonly<Record<string, string | undefined>> = {},
): string {
  const parameters = new URLSearchParams(
    Object.entries(query).filter((entry): entry is [string, string] => !!entry[1]),
  );
  const path = subject === null ? page : `${page}/${encodeURIComponent(subject)}`;
  return `#/${path}${parameters.size > 0 ? `?${parameters}` : ''}`;
}

/** People copy filters of the API into the URL, and must not take the whole list for the result. */
export function unknownParameters(query: Route['query'], known: readonly string[]): readonly string[] {
  return Object.keys(query).filter((key) => query[key] && !known.includes(key));
}

export const route = signal(parseRoute(location.hash));

/** Counts the links that were followed, and the steps in the browser's history. A filter changes the route without one. */
export const visits = signal(0);

addEventListener('hashchange', () => {
  batch(() => {
    route.value = parseRoute(location.hash);
    visits.value++;
  });
});

/** Changes the URL without an entry in the browser's history, as a filter does while somebody types. */
export function replaceRoute(link: string): void {
  history.replaceState(history.state, '', link);
  route.value = parseRoute(link);
}
