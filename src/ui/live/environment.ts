/** The UI has one choice of environment. It is part of the URL, and the pages read their reports for it with these hooks. */

import { computed, signal } from '@preact/signals';
import { useLayoutEffect } from 'preact/hooks';
import type { HistoryQuery } from '../../shared/model/history.ts';
import type { EnvironmentState } from '../../shared/model/overview.ts';
import { isEnvironment } from '../../shared/replicated/environment-names.ts';
import type { CatalogQuery } from '../../shared/replicated/queries/catalog-queries.ts';
import { belongingTo } from '../../shared/replicated/queries/tags.ts';
import { assumedEnvironment, type Environment } from '../../shared/replicated/records.ts';
import { environmentInUrl, linkTo, replaceRoute, route } from '../route.ts';
import { useView } from './use-view.ts';

export const environment = computed<Environment>(() =>
  isEnvironment(environmentInUrl.value) ? environmentInUrl.value : assumedEnvironment,
);

/** The environments and previews that have an instance or a problem. The top bar keeps this list current. */
export const environments = signal<readonly EnvironmentState[]>([]);

export const hasChoice = computed(() => environments.value.some((each) => each.environment !== environment.value));

/** The words " in staging" for a sentence that would be untrue of another environment. They are empty without one. */
export const inEnvironment = computed(() => (hasChoice.value ? ` in ${environment.value}` : ''));

/** Returns whether an instance or a verdict belongs to the chosen environment. */
export function isChosen({ environment: own = assumedEnvironment }: { readonly environment?: string | undefined }) {
  return own === environment.value;
}

/** With this filter, the member selects the instances or the locks of the chosen environment. */
export const chosenFilter = computed(() => belongingTo(environment.value));

/** The filter of a lookup for traffic. It is empty for production, which a caller gets without naming it. */
export const lookupFilter = computed(() =>
  environment.value === assumedEnvironment ? {} : { environment: environment.value },
);

export function useOverview(isWanted = true) {
  return useView('overview', isWanted ? [{ environment: environment.value }] : null);
}

export function useCatalog(query: CatalogQuery | null) {
  return useView('catalog', query && [{ ...query, environment: environment.value }]);
}

export function useHistory(query: HistoryQuery | null) {
  return useView('history', query && [{ ...query, environment: environment.value }]);
}

/** Shows the current page for another environment, without a new entry in the browser's history. */
export function replaceEnvironment(other: string): void {
  const { page, subject, query } = route.peek();
  replaceRoute(linkTo(page, subject, { ...query, environment: other }));
}

/** Changes to the environment of the instance that the URL names, because alerts and search results do not know it. */
export function useEnvironmentOf(metadata: { readonly environment?: string | undefined } | undefined): void {
  const other = metadata && !isChosen(metadata) ? (metadata.environment ?? assumedEnvironment) : null;
  useLayoutEffect(() => {
    if (other) replaceEnvironment(other);
  }, [other]);
}
