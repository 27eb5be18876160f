import { isLoopback } from '../../shared/base/loopback.ts';

/**
 * Tests whether the browser has lost the network, in which case the members may well be running. A page from the
 * browser's own machine needs no network.
 */
export function isOffline(): boolean {
  return !navigator.onLine && !isLoopback(location.hostname);
}
