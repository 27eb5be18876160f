import { madeOnce } from '../../base/made-once.ts';
import type { ChangeEvent, WatchEvent } from '../../model/records.ts';

/** Browsers (EventSource) reconnect after 1 to 5 s: when a member stops, its watchers do not all return at once. */
export function retryText(random = Math.random): string {
  return `retry: ${Math.round(1_000 + 4_000 * random())}\n\n`;
}

/** Keeps the connection open. Clients ignore it. */
export const commentText = ': keep-alive\n\n';

/**
 * For people who wonder why a watch begins anew that was to be resumed; clients ignore it. Empty where there is no riddle.
 * @param from the revision after which the watch was to go on
 */
export function aheadText(from: number | undefined, first: WatchEvent | undefined): string {
  if (from === undefined || first?.type !== 'compacted' || from <= first.revision) return '';
  return `: Revision ${from} is ahead of this registry, which has come to ${first.revision}. It is a mistake, or from another registry.\n\n`;
}

/** A change is the same object for everybody who watches it, so its text is made once. */
const changeText = madeOnce(
  new WeakMap<ChangeEvent, string>(),
  ({ type, revision, record }: ChangeEvent) => `id: ${revision}\nevent: ${type}\ndata: ${JSON.stringify(record)}\n\n`,
);

/**
 * An event as Server-Sent Events write it (HTML Standard, 9.2). What has an id may be resumed after; a record of the
 * present state has none, so that a state that was cut short is asked for again as a whole.
 */
export function eventText(event: WatchEvent): string {
  switch (event.type) {
    case 'current':
      return `event: current\ndata: ${JSON.stringify(event.record)}\n\n`;
    case 'compacted': {
      const { revision, new_cluster } = event;
      return `event: compacted\ndata: ${JSON.stringify({ revision, new_cluster })}\n\n`;
    }
    case 'synced':
    case 'progress':
      return `id: ${event.revision}\nevent: ${event.type}\ndata: {"revision":${event.revision}}\n\n`;
    default:
      return changeText(event);
  }
}

/** The last event of a watch that the server ends. Its data is an error. */
export function closedText(error: unknown): string {
  return `event: closed\ndata: ${JSON.stringify(error)}\n\n`;
}
