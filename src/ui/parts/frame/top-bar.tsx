import { signal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import type { ClusterStatus } from '../../../shared/model/service.ts';
import { isPreview } from '../../../shared/replicated/environment-names.ts';
import { AccountMenu } from '../../access/account.tsx';
import { session } from '../../access/session.ts';
import { environments } from '../../live/environment.ts';
import { connection, hasLeader, respondingUrl, state } from '../../live/freshness.ts';
import { useView } from '../../live/use-view.ts';
import { linkTo } from '../../route.ts';
import { isRemoved, isWaiting } from '../cluster/election.ts';
import { EnvironmentChoice } from './environment-choice.tsx';
import { SearchBox } from './search.tsx';
import { isDark, switchTheme } from './theme.ts';
import '../lists/skippable.css';
import './top-bar.css';

/** Maps the name of each page in the URL to its title. */
export const pageTitles: ReadonlyMap<string, string> = new Map([
  ['', 'Overview'],
  ['services', 'Services'],
  ['nodes', 'Nodes'],
  ['graph', 'Graph'],
  ['timeline', 'Timeline'],
  ['previews', 'Previews'],
  ['locks', 'Locks'],
  ['keys', 'Keys'],
  ['cluster', 'Cluster'],
  ['tokens', 'Tokens'],
  ['audit', 'Audit'],
]);

const adminPages = ['tokens', 'audit'];

const connectionTexts = { connecting: 'Connecting', lost: 'Not connected' } as const;

/**
 * Describes why the responding member has no leader. If it is removed or waiting, the other members may still have one.
 */
function withoutLeader(status: ClusterStatus): string {
  if (isRemoved(status)) return 'Removed member';
  return isWaiting(status) ? 'Waiting member' : 'No leader';
}

/**
 * Shows the state of the connection. It also warns if a member responds without a leader, because the data is then
 * frozen.
 */
function Connection() {
  // Reading the status here keeps the connection monitored, even on pages that show no data of the registry.
  const { value: status } = useView('status', []);
  const isStale = state.value === 'live' && !hasLeader.value;
  const text = state.value === 'live' ? `Live from ${connection.value.member}` : connectionTexts[state.value];
  // If there is a leader again, the data stays old until it has been read again under that leader.
  const reason = status?.leader !== null ? 'Updating' : withoutLeader(status);
  const fromDisk = isStale ? status?.findings?.find(({ code }) => code === 'serving-from-disk') : undefined;
  return (
    <p class={`connection ${isStale ? 'lost' : state.value}`} role="status" title={fromDisk?.message}>
      <i />
      <span>{isStale ? `${reason}: old data${fromDisk ? ' from disk' : ''}` : text}</span>
    </p>
  );
}

/** The name of this cluster among the regions. It is `undefined` until a member has reported it. */
export const ownRegion = signal<string | undefined>(undefined);

/** Links to the overview, and names the region, so that nobody changes an instance in the wrong region's tab. */
function Brand() {
  const region = useView('status', []).value?.datacenter;
  useEffect(() => {
    ownRegion.value = region;
  }, [region]);
  return (
    <a class="brand" href={linkTo('')} aria-label={region ? `Manifest ${region}` : 'Manifest'}>
      <svg width="18" height="16" fill="none" stroke="currentColor" stroke-width="2" aria-hidden="true">
        <path d="M2 0v16M6.5 0v16M11 0v16M15.5 0v16M0 12.5 18 3.5" />
      </svg>
      <span>Manifest</span> {region && <b title={`Region ${region}`}>{region}</b>}
    </a>
  );
}

export function TopBar({ page }: { readonly page: string }) {
  const isAdmin = session.value?.identity.admin;
  const hasPreviews = page === 'previews' || environments.value.some(({ environment }) => isPreview(environment));
  const links = [...pageTitles].filter(([name]) =>
    name === 'previews' ? hasPreviews : !adminPages.includes(name) || isAdmin,
  );
  return (
    <header class={isAdmin ? 'top-bar admin' : 'top-bar'}>
      <div>
        <button type="button" class="skip" onClick={() => document.querySelector('main')?.focus()}>
          Skip to content
        </button>
        <Brand />
        <EnvironmentChoice />
        <nav aria-label="Pages">
          {links.map(([name, title]) => (
            <a key={name} href={linkTo(name)} aria-current={name === page ? 'page' : undefined}>
              {title}
            </a>
          ))}
          <a class="api" href={`${respondingUrl.value}/docs`}>
            API
          </a>
        </nav>
        <SearchBox />
        <Connection />
        <button
          type="button"
          class="soft"
          aria-pressed={isDark.value}
          aria-label="Dark theme"
          title="Switch between light and dark"
          onClick={switchTheme}
        >
          <svg width="16" height="16" fill="none" stroke="currentColor" stroke-width="1.5" aria-hidden="true">
            <circle cx="8" cy="8" r="6" />
            <path d="M8 2a6 6 0 0 1 0 12z" fill="currentColor" />
          </svg>
        </button>
        <a class="soft" href={`${respondingUrl.value}/manual/`} aria-label="Manual" title="Open the manual">
          ?
        </a>
        <AccountMenu />
      </div>
    </header>
  );
}
