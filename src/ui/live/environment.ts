/** The UI has one choice of environment. It is part of the URL, and the pages read their reports for it with these hooks. */

import { computed, signal } from '@preact/signals';
import { useLayoutEffect } from 'preact/hooks';
import type { HistoryQuery } from '../../shared/model/history.ts';
import type { EnvironmentState } from '../../shared/model/overview.ts';
import { isEnvironment } from '../../shared/replicated/environment-names.ts';
import { membersService } from '../../shared/replicated/members-service.ts';
import { standsForNodes } from '../../shared/replicated/nodes/nodes.ts';
import type { CatalogQuery } from '../../shared/replicated/queries/catalog-queries.ts';
import { belongingTo } from '../../shared/replicated/queries/tags.ts';
import { assumedEnvironment, type Environment } from '../../shared/replicated/records.ts';
import { environmentInUrl, linkTo, replaceRoute, route } from '../route.ts';
import { useView } from './use-view.ts';

/** The choice of the user. It stays in the URL while the user visits a page to which it does not apply. */
export const chosenEnvironment = computed<Environment>(() =>
  isEnvironment(environmentInUrl.value) ? environmentInUrl.value : assumedEnvironment,
);

/** The pages that cover all environments, each with the things that those share. */
const sharedPages: ReadonlyMap<string, string> = new Map([
  ['nodes', 'the nodes'],
  ['locks', 'the sessions, and the locks without an environment'],
  ['keys', 'the keys'],
  ['cluster', 'the cluster'],
  ['tokens', 'the tokens'],
  ['audit', 'the audit'],
]);

/** Names the things of the current page if they belong to all environments, and is `undefined` otherwise. */
export const sharedThings = computed(() => {
  const { page, subject } = route.value;
  if (page !== 'services' || subject === null) return sharedPages.get(page);
  return subject === membersService ? 'the members' : standsForNodes(subject) ? sharedPages.get('nodes') : undefined;
});

/** The environment whose reports the page reads. The reports count the things without an environment for production. */
export const environment = computed(() => (sharedThings.value ? assumedEnvironment : chosenEnvironment.value));

/** The environments and previews that have an instance or a problem. The top bar keeps this list current. */
export const environments = signal<readonly EnvironmentState[]>([]);

export const hasChoice = computed(() =>
  environments.value.some((each) => each.environment !== chosenEnvironment.value),
);

/** The words " in staging" for a sentence that would be untrue of another environment. They are empty without one. */
export const inEnvironment = computed(() => (hasChoice.value && !sharedThings.value ? ` in ${environment.value}` : ''));

/** Returns whether an instance or a verdict belongs to the chosen environment. */
export function isChosen({ environment: own = assumedEnvironment }: { readonly environment?: string | undefined }) {
  return own === environment.value;
}

/** Returns the parameter with which a link leads into the environment of an instance or a verdict. */
export function into({ environment: own = assumedEnvironment }: { readonly environment?: string | undefined }) {
  return own === chosenEnvironment.value ? {} : { environment: own };
}

/** With this filter, the member selects the instances of the chosen environment. */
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
