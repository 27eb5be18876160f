import { expect, test } from 'vitest';
import type { WatchEvent } from '../../../../src/shared/model/results.ts';
import { waitFor } from '../../../harness/wait-for.ts';
import { Conversation } from '../http/conversation.ts';
import { startInside } from '../servers.ts';

const hint = /^: Revision 999 is ahead of this registry, whose latest revision is 5\./m;

test.each([
  { from: 999, first: { type: 'compacted', revision: 5 }, isTold: true },
  { from: 2, first: { type: 'compacted', revision: 5 }, isTold: false },
  { from: 5, first: { type: 'progress', revision: 5 }, isTold: false },
] as const)(
  'a watch from $from that begins with $first.type at 5 receives the reason: $isTold',
  async ({ from, first, isTold }) => {
    const server = await startInside();
    const events: readonly WatchEvent[] = [first, { type: 'synced', revision: 5 }];
    server.fake.watched = events;
    const watcher = await Conversation.with(server.url);
    watcher.say(`GET /v1/watch?from=${from} HTTP/1.1\r\nHost: localhost\r\n\r\n`);
    await waitFor(() => watcher.heard.includes('event: synced') || undefined, { what: 'the events' });
    expect(hint.test(watcher.heard)).toBe(isTold);
    watcher.hangUp();
    await server.close();
  },
);
