import { computed, signal } from '@preact/signals';
import { registryUrl } from '../registry-url.ts';
import { awakeSinceMs, nowMs } from './clock.ts';
import { type Connection, firstConnection } from './view.ts';

/**
 * Decides whether a page shows the present. It never assumes so: what it shows has to be confirmed again and again.
 * Without that, it gets old, whatever has failed: the network, the members, one kind of request, or the shared worker.
 */

/** So long after it was up to date, data still counts as current. Most of it is confirmed every 2 seconds. */
const currentForMs = 15_000;

/** What the feed reported last. It has a new time every few seconds, and whoever reads it is drawn again. */
export const connection = signal(firstConnection());

/** When the oldest data that is shown was up to date, by the clock of the browser. */
export const shownAtMs = signal(Date.now());

/** `lost` if what the page shows is old, and nothing newer arrives. */
export const state = computed<Connection['state']>(() => {
  if (connection.value.state === 'lost') return 'lost';
  if (nowMs.value - shownAtMs.value < currentForMs) return connection.value.state;
  return nowMs.value - awakeSinceMs.value < currentForMs ? 'connecting' : 'lost';
});

export const isLost = computed(() => state.value === 'lost');

/** Without a leader, no instance is removed, and the members have only the last known state of the services. */
export const hasLeader = computed(() => !isLost.value && connection.value.ledAtMs >= connection.value.heardAtMs);

/** Since when this tab has seen members without a leader, whichever page it showed. */
export const leaderlessSinceMs = computed(() => (hasLeader.value || isLost.value ? Infinity : Date.now()));

/** When what is shown of the services was up to date. */
export const knownAtMs = computed(() => Math.min(shownAtMs.value, connection.value.ledAtMs));

export const isStatusOnly = computed(() => connection.value.isStatusOnly);

/** For commands and links: the member that served this page can have failed. */
export const respondingUrl = computed(() => connection.value.url ?? registryUrl());
