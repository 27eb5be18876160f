import type { ComponentChildren } from 'preact';
import { useRef, useState } from 'preact/hooks';
import { formatDuration } from '../../../shared/base/text/formats.ts';
import type { HistoryPage, HistoryQuery, PastChange } from '../../../shared/model/history.ts';
import { environment, hasChoice, useEnvironmentOf, useHistory } from '../../live/environment.ts';
import { type ShownView, useView } from '../../live/use-view.ts';
import { Loading } from '../../parts/frame/loading.tsx';
import { LostSince } from '../../parts/frame/lost-bar.tsx';
import { ChangeList } from '../../parts/lists/change-list.tsx';
import { Since, secondsSince } from '../../parts/time.tsx';
import { Tools } from '../../parts/tools.tsx';
import { counted } from '../../parts/words.ts';
import { linkTo, type PageRoute, unknownParameters } from '../../route.ts';
import type { PageComponent } from '../page.ts';
import { ChangeDetails } from './change-details.tsx';
import { Chart } from './chart.tsx';
import { Filters, type FiltersProps, filtersOf, historyFilter } from './filters.tsx';

type Query = PageRoute['query'];

/** The page of a revision also lists this many newer revisions above the selected one. */
const newerRevisions = 8;

const TimelinePage: PageComponent = ({ subject, query }) =>
  subject === null ? (
    <Latest key={subjectOf(query)} query={query} />
  ) : /^\d+$/.test(subject) ? (
    <Revision revision={Number(subject)} query={query} />
  ) : (
    <h1>
      A revision is a whole number. <a href={linkTo('timeline')}>Timeline</a>
    </h1>
  );
export default TimelinePage;

/** The change that the user points at, and the key of the query whose list contains it. */
interface Pointed {
  readonly key: string | null;
  readonly change: PastChange | null;
}

/** Shows the latest changes, or the changes before the revision in the URL parameter `before`. */
function Latest({ query }: { readonly query: Query }) {
  const before = query.before ? Number(query.before) : undefined;
  const view = useHistory({ ...historyFilter(query), before, grouped: true, ...eventsFor(query) });
  const [pointed, setPointed] = useState<Pointed>({ key: null, change: null });
  // The details show the first change until the user points at another. They stay the same when new changes arrive.
  const first = useRef<Pointed>({ key: null, change: null });
  if (first.current.key !== view.key || first.current.change === null) {
    first.current = { key: view.key, change: view.value?.changes[0] ?? null };
  }
  const { change: shown } = pointed.key === view.key ? pointed : first.current;
  const page = view.value;
  // With a time filter, the headline omits the total. The total counts only recent changes, and the chosen times can be
  // earlier.
  const headline =
    page &&
    (hasTimes(query) ? (
      `Changes${subjectOf(query)} at the chosen times`
    ) : (
      <>
        {/* The two texts are joined first. With an empty text node before the space, screen readers would drop
            the space. */}
        {counted(page.total, 'change') + subjectOf(query)}{' '}
        <span class="soft">
          in <Since time={page.begins_at} />
          {page.failures > 0 && `, ${counted(page.failures, 'failure')}`}
        </span>
      </>
    ));
  return (
    <Changes headline={headline} view={view} error={view.error} query={query} revision={null}>
      <div class="columns">
        <div>
          <ChangeList
            // Each page of the list gets a fresh state, so that a pause on one page has no effect on the next page.
            key={before}
            view={view}
            isLive={before === undefined}
            selected={shown?.first_revision}
            query={filtersOf(query)}
            onPoint={(change) => change !== shown && setPointed({ key: view.key, change })}
            footer={(held) => <Older page={held} isHeld={held !== page} query={query} />}
          >
            {before !== undefined && <BackToLatest query={query} />}
          </ChangeList>
        </div>
        {/* Small screens hide the details, because they have no pointer and no room beside the list. */}
        <div class="wide">{shown && <ChangeDetails change={shown} />}</div>
      </div>
    </Changes>
  );
}

/** The registry's own events can explain the changes of any service, but they match no filter for a type or a status. */
function eventsFor({ type, failures, status }: Query): Pick<HistoryQuery, 'cluster_events'> {
  return type || failures || status ? {} : { cluster_events: true };
}

function hasTimes({ since, until }: Query): boolean {
  return Boolean(since || until);
}

/**
 * Describes the filters that have no input field and that only links set, for the headline: " of billing, tag core".
 */
function subjectOf({ service, instance_id, owner, region, tag }: Query): string {
  const named = Object.entries({ owner, region, tag }).map(([kind, value]) => value && `${kind} ${value}`);
  const subjects = [instance_id ?? service, ...named].filter(Boolean);
  return subjects.length > 0 ? ` of ${subjects.join(', ')}` : '';
}

/** Shows the change with one revision, among the changes before and after it. */
function Revision({ revision, query }: { readonly revision: number; readonly query: Query }) {
  const { value: selected, isCurrent, error } = useView('history', [{ before: revision + 1, limit: 1 }]);
  const around: HistoryQuery = { ...historyFilter(query), before: revision + 1 + newerRevisions, ...eventsFor(query) };
  const view = useHistory(around);
  const page = view.value;
  // While the selected change loads, it can usually be found in the list that the page showed for the previous
  // revision.
  const change = [selected, page].flatMap((each) => each?.changes ?? []).find((each) => each.revision === revision);
  useEnvironmentOf(change?.record.metadata);
  // If the history has an earlier change but not this one, the revision does not exist. Otherwise it may only be too
  // old.
  const headline = selected && (
    <>
      Revision {revision}{' '}
      {change ? (
        <span class="soft">
          <Since time={change.at} suffix=" ago" />
          {subjectOf(query) && `, among the changes${subjectOf(query)}`}
        </span>
      ) : (
        isCurrent && (
          <span class="soft">
            {selected.changes.length > 0
              ? 'does not exist'
              : `is not in the history of the last ${formatDuration(secondsSince(selected.searched_back_to))}`}
          </span>
        )
      )}
    </>
  );
  return (
    <Changes
      headline={headline}
      view={view}
      error={error ?? view.error}
      at={change?.at}
      query={query}
      revision={error ? null : revision}
    >
      <div class="columns">
        <div>
          <ChangeList
            view={view}
            isLive={false}
            selected={revision}
            query={filtersOf(query)}
            footer={(held) => <Older page={held} query={query} />}
          >
            <BackToLatest query={query} />
          </ChangeList>
        </div>
        {change && <ChangeDetails change={change} />}
      </div>
    </Changes>
  );
}

interface ChangesProps {
  /** The headline is `null` until its data has loaded. */
  readonly headline: ComponentChildren;
  readonly view: ShownView<HistoryPage>;
  readonly error: ShownView<unknown>['error'];
  /** The chart marks this time with a vertical line. */
  readonly at?: string | undefined;
  readonly query: Query;
  readonly revision: number | null;
  readonly children: ComponentChildren;
}

/**
 * Renders the frame of the timeline. The filters stay in place while a list loads or is refused, because the user may
 * be typing in them.
 */
function Changes({ headline, view, error, at, query, revision, children }: ChangesProps) {
  const page = view.value;
  const isLoaded = headline !== null && page !== null;
  // Screen readers announce this count once for each query. As a live region, the headline would be read again with
  // each change.
  const found = useRef({ key: view.key, text: '' });
  if (page && view.key !== found.current.key) {
    found.current = { key: view.key, text: counted(hasTimes(query) ? page.changes.length : page.total, 'change') };
  }
  return (
    <>
      {isLoaded ? (
        <h1>
          <LostSince />
          {headline}
        </h1>
      ) : error ? (
        <h1>No changes to show</h1>
      ) : (
        <Loading />
      )}
      <FilterLine query={query} revision={revision} />
      <p class="spoken" role="status">
        {found.current.text}
      </p>
      {error && (
        <p class="bad" role="alert">
          {error.message}
        </p>
      )}
      {isLoaded && (
        <>
          {/* A time filter hides the chart, because the chart has only recent changes and the chosen times can be
              earlier. */}
          {!hasTimes(query) && <Chart page={page} at={at} />}
          {children}
        </>
      )}
    </>
  );
}

function BackToLatest({ query }: { readonly query: Query }) {
  return (
    <a class="action" href={linkTo('timeline', null, filtersOf(query))}>
      Back to the latest
    </a>
  );
}

interface OlderProps {
  readonly page: HistoryPage;
  /** This is true if the list is paused and does not show the newest changes yet. */
  readonly isHeld?: boolean;
  readonly query: Query;
}

function Older({ page, isHeld = false, query }: OlderProps) {
  const { next, changes, searched_back_to } = page;
  const linkBefore = (revision: number) => linkTo('timeline', null, { ...filtersOf(query), before: String(revision) });
  // Before leaving a paused list, put its position into the URL, so that "Back" returns to these changes and not to the
  // latest.
  const keepShown = ({ ctrlKey, metaKey, shiftKey }: MouseEvent) => {
    const opensTab = ctrlKey || metaKey || shiftKey;
    if (!isHeld || !changes[0] || opensTab) return;
    history.replaceState(history.state, '', linkBefore(changes[0].revision + 1));
  };
  if (next === null && changes.length > 0) return null;
  return (
    <p class="none">
      {/* Say how far back the search went: each page searches only a part of the history, and the history can be
          short. */}
      {changes.length === 0 && (
        <span class="soft">
          No matching changes {hasTimes(query) && 'at these times '}in the last <Since time={searched_back_to} />.{' '}
        </span>
      )}
      {next !== null && (
        <a class="action" href={linkBefore(next)} onClick={keepShown}>
          Older changes
        </a>
      )}
    </p>
  );
}

function FilterLine({ query, revision }: FiltersProps) {
  const parameters = new URLSearchParams(filtersOf(query));
  const before = revision === null ? query.before : String(revision + 1 + newerRevisions);
  if (hasChoice.value) parameters.set('environment', environment.value);
  if (revision === null) parameters.set('grouped', 'true');
  if (before) parameters.set('before', before);
  if (eventsFor(query).cluster_events) parameters.set('cluster_events', 'true');
  return (
    <Tools
      request={`/v1/history?${parameters}`}
      ignored={unknownParameters(query, [...Object.keys(filtersOf(query)), 'before'])}
    >
      <Filters query={query} revision={revision} />
    </Tools>
  );
}
