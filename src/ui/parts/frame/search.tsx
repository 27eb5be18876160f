import type { HTMLAttributes } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { isCrash } from '../../../shared/replicated/causes/recorded-reasons.ts';
import { assumedEnvironment } from '../../../shared/replicated/records.ts';
import { chosenEnvironment, hasChoice } from '../../live/environment.ts';
import { isLost } from '../../live/freshness.ts';
import { useView } from '../../live/use-view.ts';
import { recall, remember } from '../../storage.ts';
import { Icon, type IconName } from '../icon.tsx';
import { useHeldOrder } from '../lists/held-order.ts';
import { removalWord } from '../lists/removal-word.ts';
import {
  shareText,
  shownCallsOfId,
  shownVerdict,
  unalarmedCount,
  usualCount,
  verdictOfService,
} from '../shown-verdict.ts';
import { Since } from '../time.tsx';
import { counted } from '../words.ts';
import { certainHit } from './fit.ts';
import { type Hit, maxHits, useHits } from './hits.ts';
import './search.css';

/** This many results are visible without scrolling. */
const visibleHits = 10;

/**
 * If the user presses Enter before the results arrive, a clear match opens only within this time. Later it would
 * surprise.
 */
const enterForMs = 5_000;

const isMac = navigator.userAgent.includes('Mac OS');

/** Speech input can type a slash by accident, so users can turn this shortcut off (WCAG 2.1.4). */
const slashKey = 'manifest-slash';

/**
 * Tests whether a key opens the search. Ctrl+K, or Command+K on a Mac, works everywhere. The slash works only outside
 * of input fields.
 */
function isShortcut({ key, ctrlKey, metaKey, shiftKey, target }: KeyboardEvent, usesSlash: boolean): boolean {
  if (key === 'k' || (key === 'K' && !shiftKey)) return isMac ? metaKey : ctrlKey;
  const isTyping = target instanceof Element && target.matches('input:not([type=checkbox]), textarea, select');
  return key === '/' && usesSlash && !ctrlKey && !metaKey && !isTyping;
}

/** The search field at the top of every page. */
export function SearchBox() {
  const [text, setText] = useState('');
  /** The link of the selected result, which stays selected when other results arrive. */
  const [selected, select] = useState<string | null>(null);
  /** The time at which the user pressed Enter while the results were still loading, or 0. */
  const [enteredAtMs, setEnteredAtMs] = useState(0);
  const [usesSlash, setUsesSlash] = useState(() => recall('localStorage', slashKey) !== 'off');
  const field = useRef<HTMLInputElement>(null);
  /** The element that had the focus before the shortcut was pressed. Escape returns the focus to it. */
  const origin = useRef<Element | null>(null);
  const wanted = text.trim();
  const { hits: found, isComplete, error } = useHits(wanted);
  const [hits, events, removed] = useHeldOrder(found, ({ link }) => link, `${isComplete} ${wanted}`);
  const first = hits[0]?.fit || hits[0]?.isForTask ? hits[0].link : null;
  const change = (value: string) => {
    setText(value);
    select(null);
    setEnteredAtMs(0);
  };
  const open = (link: string) => {
    location.hash = link;
    change('');
    field.current?.blur();
  };
  useLayoutEffect(() => {
    const focus = (event: KeyboardEvent) => {
      if (!isShortcut(event, usesSlash)) return;
      event.preventDefault();
      if (document.activeElement !== field.current) origin.current = document.activeElement;
      field.current?.focus();
      // Select the old text, so that typing replaces a search that found nothing.
      field.current?.select();
    };
    addEventListener('keydown', focus);
    return () => removeEventListener('keydown', focus);
  }, [usesSlash]);
  useLayoutEffect(() => {
    if (!isComplete) return;
    const named = hits.filter(({ isForTask }) => !isForTask);
    const certain = Date.now() - enteredAtMs < enterForMs ? certainHit(named, wanted) : undefined;
    if (certain) return open(certain.link);
    setEnteredAtMs(0);
    if (selected === null) select(first);
  }, [isComplete, text, first]);
  const position = hits.findIndex(({ link }) => link === (selected ?? first));
  const enter = () => {
    if (selected === null) setEnteredAtMs(isComplete ? 0 : Date.now());
    else if (hits[position]) open(selected);
  };
  const leave = () => {
    const before = origin.current;
    change('');
    field.current?.blur();
    if (before instanceof HTMLElement) before.focus({ preventScroll: true });
  };
  const press = (event: KeyboardEvent) => {
    // While an input method composes text, such as Japanese, the arrow keys and Enter choose between its suggestions.
    if (event.isComposing) return;
    if (event.key === 'ArrowDown') select(hits[(position + 1) % hits.length]?.link ?? null);
    else if (event.key === 'ArrowUp') select(hits.at(Math.max(position, 0) - 1)?.link ?? null);
    else if (event.key === 'Enter') enter();
    else if (event.key === 'Escape') leave();
    else return;
    event.preventDefault();
  };
  return (
    <search class="search">
      <input
        ref={field}
        type="search"
        // biome-ignore lint/a11y/noRedundantRoles: without a datalist, the browser gives it another role
        role="combobox"
        aria-label="Search"
        aria-keyshortcuts={(isMac ? 'Meta+K' : 'Control+K') + (usesSlash ? ' /' : '')}
        aria-expanded={wanted !== ''}
        aria-controls="search-hits"
        aria-activedescendant={wanted === '' ? undefined : hits[position]?.link}
        autocomplete="off"
        list={undefined}
        placeholder="Search by name, task, ID, address, version, tag or owner"
        value={text}
        onInput={({ currentTarget }) => change(currentTarget.value)}
        onKeyDown={press}
        // Keep the search open if only the window lost the focus, for example while the user reads an id in another
        // window.
        onBlur={({ currentTarget }) => {
          if (document.activeElement === currentTarget) return;
          origin.current = null;
          change('');
        }}
      />
      <kbd>{usesSlash ? '/' : isMac ? '⌘K' : 'Ctrl K'}</kbd>
      {wanted === '' && (
        // This checkbox is visible only while the search has the focus, so a click on it must not take the focus away.
        <label class="shortcut soft" onMouseDown={(event) => event.preventDefault()}>
          <input
            type="checkbox"
            checked={usesSlash}
            onChange={() => {
              remember('localStorage', slashKey, usesSlash ? 'off' : null);
              setUsesSlash(!usesSlash);
            }}
          />
          Open the search with the key /
        </label>
      )}
      {wanted !== '' && (
        <div class="hits">
          <HitList hits={hits} removed={removed} selected={hits[position]?.link} onOpen={open} {...events} />
          {error && <p class="bad">{error.message}</p>}
          {!isComplete && isLost.value && <p class="soft">The search gets no response</p>}
          <div role="status">
            {isComplete && hits.every(({ past }) => past) && <p class="soft">Nothing registered matches</p>}
            {isComplete && hits.length === 0 && <p class="soft">Other metadata is not searched</p>}
            {hits.length > visibleHits && (
              <p class="soft">{hits.length < maxHits ? `${hits.length} results` : `The first ${maxHits} results`}</p>
            )}
          </div>
        </div>
      )}
    </search>
  );
}

interface HitListProps extends HTMLAttributes<HTMLDivElement> {
  readonly hits: readonly Hit[];
  readonly removed: ReadonlySet<Hit>;
  readonly selected: string | undefined;
  readonly onOpen: (link: string) => void;
}

function HitList({ hits, removed, selected, onOpen, ...events }: HitListProps) {
  const list = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    const option = list.current?.querySelector<HTMLElement>('[aria-selected=true]');
    if (!list.current || !option) return;
    const { offsetTop, offsetHeight } = option;
    const { scrollTop, clientHeight } = list.current;
    // Scroll only the list. `scrollIntoView` would scroll the page as well.
    list.current.scrollTop = Math.min(offsetTop, Math.max(scrollTop, offsetTop + offsetHeight - clientHeight));
  }, [selected]);
  return (
    // The input field keeps the focus, and its arrow keys select a result. The list closes when the field loses the
    // focus.
    <div
      ref={list}
      id="search-hits"
      role="listbox"
      aria-label="Results"
      // Browsers let the Tab key focus a list that scrolls. Prevent that, because the list would close at that moment.
      tabIndex={-1}
      onMouseDown={(event) => event.preventDefault()}
      {...events}
    >
      {hits.map((hit) => (
        <a
          key={hit.link}
          id={hit.link}
          class={removed.has(hit) ? 'removed' : ''}
          href={hit.link}
          role="option"
          tabIndex={-1}
          aria-selected={hit.link === selected}
          // With a modifier key, the browser opens the link in another tab or window, and the results stay open.
          onClick={({ ctrlKey, metaKey, shiftKey }) => ctrlKey || metaKey || shiftKey || onOpen(hit.link)}
        >
          <HitText hit={hit} hits={hits} />
        </a>
      ))}
    </div>
  );
}

/**
 * Reads the summary and the problem of a result's service in the environment of that result. The icons need them, because
 * a service's status is `up` as soon as one instance is up. The results of one environment share the requests.
 */
function useReports({ kind, service: name, environment = assumedEnvironment }: Hit, hits: readonly Hit[]) {
  const services = [...new Set(hits.flatMap((each) => (each.kind === 'service' && each.service) || []))];
  const isWanted = name !== undefined && services.length > 0;
  const { value: catalog } = useView('catalog', isWanted ? [{ services, environment }] : null);
  const { value: overview } = useView('overview', isWanted ? [{ environment }] : null);
  return {
    service: kind === 'service' ? catalog?.services.find((each) => each.name === name) : undefined,
    problem: overview?.problems.find((each) => each.service === name),
  };
}

function HitText({ hit, hits }: { readonly hit: Hit; readonly hits: readonly Hit[] }) {
  const { kind, title, match, past } = hit;
  const { service, problem } = useReports(hit, hits);
  // The member counts the services of all environments together.
  const services = (hit.environments?.length ?? 1) === 1 ? hit.services : undefined;
  const verdict = service ? verdictOfService(service, problem) : problem?.verdict;
  const shown = kind === 'service' && verdict ? shownVerdict(verdict) : shownCallsOfId(hit.instance ?? '', verdict);
  const icon = iconOf(hit, shown?.icon);
  const all = service ? usualCount(service) : 0;
  // Name the service of an instance unless its id contains the name, because several services can use the same id.
  const lacksService = kind === 'instance' && !title.includes(hit.service ?? '');
  const isPartlyUp = !hit.isForTask && service && unalarmedCount(service) < all;
  return (
    <>
      {icon ? (
        <Icon name={icon} label={shown?.text} isNamed={!past} />
      ) : (
        <span class="soft kind">{kind !== 'service' && kind}</span>
      )}
      <span class="title">{title}</span>
      <Place hit={hit} />
      <span class={`soft detail ${hit.isForTask ? 'task' : ''}`}>
        {hit.isNode ? 'node' : lacksService && `of ${hit.service}${past || match !== title ? ', ' : ''}`}
        {past && (
          <>
            {removalWord(past)} <Since time={past.at} suffix=" ago" />
            {match !== title && ', '}
          </>
        )}
        {isPartlyUp && shareText(service, all)}
        {kind === 'region' && services !== undefined && 'changes of '}
        {services === undefined ? match !== title && match : counted(services, 'service')}
      </span>
    </>
  );
}

function Place({ hit: { environment } }: { readonly hit: Hit }) {
  const isObvious = !hasChoice.value && environment === chosenEnvironment.value;
  return environment && !isObvious ? <span>in {environment}</span> : null;
}

function iconOf({ kind, status, past }: Hit, ofVerdict: IconName | undefined): IconName | undefined {
  if (past && isCrash(past)) return 'expired';
  if (past?.type === 'expired' || past?.type === 'deregistered') return past.type;
  return kind === 'service' ? ofVerdict : (ofVerdict ?? status);
}
