import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { defaultDatacenter } from '../shared/replicated/datacenters.ts';
import { environmentProblem, isEnvironment } from '../shared/replicated/environment-names.ts';
import { gate } from './access/session.ts';
import { environment, hasChoice, sharedThings } from './live/environment.ts';
import { isLost, isStatusOnly, respondingUrl } from './live/freshness.ts';
import { replacedClusters, replacedReaders } from './live/use-view.ts';
import { PageTitle } from './parts/frame/page-title.tsx';
import './kept-focus.ts';
import { Loading } from './parts/frame/loading.tsx';
import { LostBar } from './parts/frame/lost-bar.tsx';
import { ownRegion, pageTitles, TopBar } from './parts/frame/top-bar.tsx';
import { withoutBidiControls } from './plain-direction.ts';
import { registryUrl } from './registry-url.ts';
import { environmentInUrl, linkTo, type PageRoute, route, unknownParameters, visits } from './route.ts';
import { restoreScrollPosition } from './scroll-position.ts';
import './selected-text.ts';
import type { PageComponent } from './pages/page.ts';

/** The code of each page is loaded when the page is first opened, or by the timer below. */
const pages: Readonly<Record<string, () => Promise<{ readonly default: PageComponent }>>> = {
  '': () => import('./pages/overview/overview-page.tsx'),
  services: () => import('./pages/services/services-page.tsx'),
  // The names with a slash cannot be the first part of a route, so no URL opens these pages directly.
  'services/one': () => import('./pages/service/service-page.tsx'),
  '/gate': () => import('./access/gate.tsx'),
  'nodes/one': () => import('./pages/nodes/node-page.tsx'),
  nodes: () => import('./pages/nodes/nodes-page.tsx'),
  graph: () => import('./pages/graph/graph-page.tsx'),
  previews: () => import('./pages/previews/previews-page.tsx'),
  locks: () => import('./pages/locks/locks-page.tsx'),
  keys: () => import('./pages/keys/keys-page.tsx'),
  cluster: () => import('./pages/cluster/cluster-page.tsx'),
  timeline: () => import('./pages/timeline/timeline-page.tsx'),
  tokens: () => import('./pages/tokens/tokens-page.tsx'),
  audit: () => import('./pages/audit/audit-page.tsx'),
};

/**
 * Preloads the code of all pages, because the member that serves it can fail while other members still respond. The
 * delay lets the first page load first.
 */
setTimeout(() => {
  for (const load of Object.values(pages)) load().catch(() => undefined);
}, 10_000);

/** A request for the code of a page never fails while the member hangs, so the UI stops waiting after this time. */
const loadingMs = 3_000;

const NotFound: PageComponent = () => (
  <h1>
    No such page. <a href={linkTo('')}>Overview</a>
  </h1>
);

const NoEnvironment: PageComponent = ({ subject, query }) => (
  <PageTitle headline="No such environment.">
    The environment in the URL {environmentProblem(environmentInUrl.value)}.{' '}
    <a href={linkTo(route.value.page, subject, { ...query, environment: '' })}>Open this page without it</a>
  </PageTitle>
);

/**
 * Replaces a page whose code failed to load. This happens, for example, after an update of the registry, which changes
 * the names of the files.
 */
const NotLoaded: PageComponent = () =>
  isLost.value ? (
    <Loading />
  ) : (
    <>
      <h1>This page could not be loaded.</h1>
      {respondingUrl.value === registryUrl() ? (
        <button type="button" class="action" onClick={() => location.reload()}>
          Reload
        </button>
      ) : (
        // The member that served this page has failed, so a reload would end at the browser's error page.
        <a class="action" href={`${respondingUrl.value}/ui/${location.hash}`}>
          Open it at another member
        </a>
      )}
    </>
  );

function usePage(name: string): PageComponent | null {
  const [loaded, setLoaded] = useState<{ readonly name: string; readonly page: PageComponent } | null>(null);
  // The effect also runs when the connection changes, so a failed load is repeated when a member responds again.
  useEffect(() => {
    let isWanted = true;
    const show = (page: PageComponent) => isWanted && setLoaded({ name, page });
    const load = Object.hasOwn(pages, name) ? pages[name] : undefined;
    // The timer reports a failure only if the page's own member has stopped responding. Otherwise the load is only
    // slow.
    const timer = setTimeout(() => respondingUrl.value !== registryUrl() && show(NotLoaded), loadingMs);
    (load?.() ?? Promise.resolve({ default: NotFound }))
      .then(
        ({ default: page }) => show(page),
        () => show(NotLoaded),
      )
      .finally(() => clearTimeout(timer));
    return () => {
      isWanted = false;
    };
  }, [name, isLost.value, respondingUrl.value]);
  return loaded?.name === name ? loaded.page : null;
}

/**
 * Returns the URL parameters that the page does not use, for a warning. The list of services and the timeline show this
 * warning themselves, beside their filters.
 */
function ignoredParameters({ page, subject, query }: PageRoute): readonly string[] {
  if (page === '' || page === 'tokens' || page === 'nodes' || page === 'previews') return unknownParameters(query, []);
  if (page === 'audit') return unknownParameters(query, ['before']);
  if (page === 'locks') return unknownParameters(query, ['name', 'cursor', 'session']);
  if (page === 'keys') return unknownParameters(query, ['folder', 'key', 'new']);
  if (page === 'graph') return unknownParameters(query, ['show']);
  if (page === 'cluster') return unknownParameters(query, ['member']);
  return page === 'services' && subject !== null ? unknownParameters(query, ['instance']) : [];
}

export function App() {
  useEffect(() => {
    if (gate.value) document.title = 'Manifest';
  }, [gate.value]);
  return gate.value ? <LoadedGate /> : <Registry key={replacedReaders.value} />;
}

function LoadedGate() {
  const Gate = usePage('/gate');
  return Gate && <Gate subject={null} query={{}} />;
}

function Registry() {
  const { page, subject, query } = route.value;
  // A member that can report only its status would leave other pages empty, so show the cluster page, which says what
  // to do.
  const loaded = usePage(
    isStatusOnly.value ? 'cluster' : subject !== null && `${page}/one` in pages ? `${page}/one` : page,
  );
  const isValid = environmentInUrl.value === undefined || isEnvironment(environmentInUrl.value);
  const PageComponent = isValid ? loaded : NoEnvironment;
  const main = useRef<HTMLElement>(null);
  const isFirst = useRef(true);
  useEffect(() => {
    const title = pageTitles.get(page);
    const chosen = hasChoice.value && !sharedThings.value && environment.value;
    const region = ownRegion.value !== defaultDatacenter && ownRegion.value;
    document.title = withoutBidiControls([subject, title, chosen, region, 'Manifest'].filter(Boolean).join(' – '));
  }, [page, subject, ownRegion.value, hasChoice.value, environment.value]);
  // Move the focus to the content if a navigation has removed the focused link or closed the search. This is a layout
  // effect, because a deferred effect could take the focus from a field in which the user has begun to type.
  useLayoutEffect(() => {
    if (!isFirst.current && document.activeElement === document.body) main.current?.focus({ preventScroll: true });
  }, [route.value]);
  // Selecting another service in the graph does not count as a new page, so the focus and the scroll position stay.
  const shown = page === 'graph' ? null : subject;
  // Following a link to other filters or to older changes counts as a new page, which resets the focus and the
  // scrolling.
  const list = subject === null && ['services', 'timeline', 'keys'].includes(page) ? visits.value : null;
  // Move the focus to the content of a new page. Otherwise keyboard users and screen readers would stay at the old
  // link.
  useLayoutEffect(() => {
    // Each arrow key in the choice of environment opens a page, and the user may want to go on to the next option.
    const isChoosing = document.activeElement?.matches('.environment-choice select');
    if (!isFirst.current && !isChoosing) main.current?.focus({ preventScroll: true });
    isFirst.current = false;
    return restoreScrollPosition();
  }, [page, shown, list]);
  const ignored = ignoredParameters(route.value);
  return (
    <div class={isLost.value ? 'lost' : ''}>
      <TopBar page={page} />
      <LostBar />
      <main tabIndex={-1} ref={main}>
        {ignored.length > 0 && <p class="warn">This page cannot filter by {ignored.join(', ')}.</p>}
        {hasChoice.value && sharedThings.value && <p class="soft">All environments share {sharedThings.value}.</p>}
        {PageComponent ? (
          <PageComponent key={`${replacedClusters.value} ${environment.value}`} subject={subject} query={query} />
        ) : (
          <Loading />
        )}
      </main>
    </div>
  );
}
