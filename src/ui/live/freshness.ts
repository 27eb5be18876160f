import { computed, signal } from '@preact/signals';
import { registryUrl } from '../registry-url.ts';
import { awakeSinceMs, nowMs } from './clock.ts';
import { type FeedConnection, firstConnection } from './view.ts';

/**
 * This module decides whether the data on a page is current. Data counts as current only while the feed keeps
 * confirming it. So the page marks its data as old whatever has failed: the network, the members, one kind of request,
 * or the shared worker.
 */

/** Data counts as current for this long after its last confirmation. Most data is confirmed every 2 seconds. */
const currentForMs = 15_000;

/**
 * The state of the connection that the feed reported last. Its times change every few seconds, so every component that
 * reads this signal is rendered again that often.
 */
export const connection = signal(firstConnection());

/** The time at which the oldest data on the page was last up to date, by the browser's clock. */
export const shownAtMs = signal(Date.now());

/** The state is `lost` if no member responds, or if the data on the page is old and nothing newer arrives. */
export const state = computed<FeedConnection['state']>(() => {
  if (connection.value.state === 'lost') return 'lost';
  if (nowMs.value - shownAtMs.value < currentForMs) return connection.value.state;
  return nowMs.value - awakeSinceMs.value < currentForMs ? 'connecting' : 'lost';
});

export const isLost = computed(() => state.value === 'lost');

/**
 * This is false while the page is disconnected or the cluster has no leader. Without a leader, no instance is removed,
 * and the members have only the last known state of the services.
 */
export const hasLeader = computed(() => !isLost.value && connection.value.ledAtMs >= connection.value.heardAtMs);

/**
 * The time since which this tab has seen the cluster without a leader, on any page. It is `Infinity` while there is a
 * leader or no connection.
 */
export const leaderlessSinceMs = computed(() => (hasLeader.value || isLost.value ? Infinity : Date.now()));

/** The time at which the shown services were last both up to date and confirmed by a leader. */
export const knownAtMs = computed(() => Math.min(shownAtMs.value, connection.value.ledAtMs));

export const isStatusOnly = computed(() => connection.value.isStatusOnly);

/** The address of a working member, for commands and links. The member that served this page may have failed. */
export const respondingUrl = computed(() => connection.value.url ?? registryUrl());
