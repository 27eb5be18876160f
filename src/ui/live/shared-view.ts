/** The state that the feed keeps for each view, and the messages with which it sends a view to the pages. */

import { sleep, systemFacilities } from '../../client/calls/facilities.ts';
import { Packer, type Portion } from './packing.ts';
import type { Update, View, ViewUpdate } from './view.ts';

/** The state of one view (an API query), which the feed reads once for all pages that show it. */
export interface SharedView {
  readonly view: View;
  readonly ports: Set<MessagePort>;
  packer: Packer;
  last: ViewUpdate | null;
  /** The time at which the latest read began, by the monotonic clock. */
  readAtMs: number;
  /** The time at which the read that returned `last` began, by the monotonic clock. */
  lastAtMs: number;
  /** The value in `last` includes all changes up to this revision. */
  revision: number;
  /** The latest time at which the value in `last` was known to be up to date, by the browser's clock. */
  upToDateAtMs: number;
  /** The error message of the latest read, or `null` if that read succeeded. */
  failure: string | null;
  /** This is true if the last read failed or was slow. The next read then gets a longer timeout. */
  isSlow: boolean;
  /** This is true while `#refresh` reads the view or waits for its next read. */
  isBusy: boolean;
  /** This controller is aborted when the view must be read again, usually because the registry has changed. */
  outdated: AbortController;
}

/** Returns the state of a view that must still be read for the first time. */
export function unreadView(view: View): SharedView {
  const shared: SharedView = {
    view,
    ports: new Set(),
    packer: new Packer(),
    last: null,
    readAtMs: Number.NEGATIVE_INFINITY,
    lastAtMs: Number.NEGATIVE_INFINITY,
    revision: 0,
    upToDateAtMs: 0,
    failure: null,
    isSlow: false,
    isBusy: false,
    outdated: new AbortController(),
  };
  shared.outdated.abort();
  return shared;
}

export function isOutdated({ outdated }: SharedView): boolean {
  return outdated.signal.aborted;
}

export function pauseAfter({ readAtMs }: SharedView, pauseMs: number, signal?: AbortSignal): Promise<void> {
  return sleep(systemFacilities, readAtMs + pauseMs - performance.now(), signal);
}

export function packedUpdate(update: ViewUpdate, packer: Packer) {
  if (update.type === 'rejected') return { packed: update, added: [] };
  const { packed: value, added } = packer.pack(update.loaded.value);
  return { packed: { ...update, loaded: { ...update.loaded, value } }, added };
}

export function sendView(port: MessagePort, added: readonly Portion[], update: ViewUpdate): void {
  for (const portion of added) send(port, { type: 'objects', key: update.key, portion });
  send(port, update);
}

export function send(port: MessagePort, update: Update): void {
  port.postMessage(update);
}
