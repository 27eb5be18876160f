import { memoize } from '../../../shared/base/memoize.ts';
import type { StreamedEvent } from '../../../shared/model/queries/grouped-watch.ts';
import type { ChangeEvent } from '../../../shared/model/results.ts';

/**
 * Tells an EventSource to reconnect after a random 1 to 5 s, so that the watchers of a stopped member do not all return
 * at once.
 */
export function retryText(random = Math.random): string {
  return `retry: ${Math.round(1_000 + 4_000 * random())}\n\n`;
}

/** This comment line keeps an idle connection open. Clients ignore it. */
export const commentText = ': keep-alive\n\n';

/**
 * Returns a comment line that explains why a watch starts over, if the client asked to resume at a revision that the
 * registry has not reached. Returns an empty string in all other cases. The line is for people; clients ignore it.
 * @param from the revision after which the client asked to resume
 */
export function aheadText(from: number | undefined, first: StreamedEvent | undefined): string {
  if (from === undefined || first?.type !== 'compacted' || from <= first.revision) return '';
  return `: Revision ${from} is ahead of this registry, whose latest revision is ${first.revision}. The requested revision is wrong, or comes from another registry.\n\n`;
}

/** Builds the text of each change only once. All watchers get the same object for a change. */
const changeText = memoize(
  new WeakMap<ChangeEvent, string>(),
  ({ type, revision, record }: ChangeEvent) => `id: ${revision}\nevent: ${type}\ndata: ${JSON.stringify(record)}\n\n`,
);

/**
 * Formats an event as a Server-Sent Event (HTML Standard, 9.2). A client can resume after any event that has an id. The
 * records of the initial state have no id, so a client that is disconnected among them gets the whole state again.
 */
export function eventText(event: StreamedEvent): string {
  switch (event.type) {
    case 'current':
      return `event: current\ndata: ${JSON.stringify(event.record)}\n\n`;
    case 'compacted': {
      const { revision, new_cluster } = event;
      return `event: compacted\ndata: ${JSON.stringify({ revision, new_cluster })}\n\n`;
    }
    case 'synced':
    case 'progress': {
      const { type, revision, copy_ages, visibility } = event;
      return `id: ${revision}\nevent: ${type}\ndata: ${JSON.stringify({ revision, copy_ages, visibility })}\n\n`;
    }
    case 'cluster':
      return `id: ${event.revision}\nevent: cluster\ndata: ${JSON.stringify(event.event)}\n\n`;
    case 'statuses':
      return `id: ${event.revision}\nevent: statuses\ndata: ${JSON.stringify(event.group)}\n\n`;
    default:
      return changeText(event);
  }
}

/** Formats the last event of a watch that the server ends. The event's data is the error. */
export function closedText(error: unknown): string {
  return `event: closed\ndata: ${JSON.stringify(error)}\n\n`;
}
