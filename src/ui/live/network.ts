import { isLoopback } from '../../base/loopback.ts';

/** Whether the browser has no network, so that members may well be running. It needs none for those on its own machine. */
export function isOffline(): boolean {
  return !navigator.onLine && !isLoopback(location.hostname);
}
