import { expect, test } from 'vitest';
import { decodeEvents, encodePage } from '../../../src/projections/history/event-page.ts';
import { toChangeEvent } from '../../../src/projections/history/watching.ts';
import { watchResponseBytes } from '../../../src/server/api/grpc/change-bytes.ts';
import { messageOf } from '../../../src/shared/grpc-messages/protocol.ts';
import { toWatchResponse } from '../../../src/shared/grpc-messages/watch-messages.ts';
import type { RegistryEvent } from '../../../src/shared/replicated/machine.ts';
import { MachineDriver, registration } from '../../harness/machine-driver.ts';
import { encodeLines } from './line-pages.ts';

/** Returns a registration, a restart of the cluster, a heartbeat, a drain, a new version and a removal of two instances. */
function someEvents(): RegistryEvent[] {
  const machine = new MachineDriver();
  machine.openTerm(1, false);
  return ['a', 'b'].flatMap((id, position) => {
    const register = (description: string) =>
      machine.apply({
        type: 'register',
        registration: registration('web', id, { description }),
        validateDependencies: false,
      });
    return [
      register('the first text'),
      machine.openTerm(2 + position, true),
      machine.apply({ type: 'heartbeats', leaseIds: [machine.state.catalog.leaseIdOf('web', id) ?? 0] }),
      machine.apply({ type: 'set-maintenance', name: 'web', id, draining: true }),
      register('another text'),
      machine.apply({ type: 'deregister', name: 'web', id, leaseId: null }),
    ].flatMap(({ events }) => events);
  });
}

test('a compact page has the same events, and each registration once in an event', () => {
  const events = someEvents();
  const [whole, compact] = [encodeLines(events), encodeLines(events, true)];
  expect(decodeEvents(compact)).toEqual(decodeEvents(whole));
  expect(decodeEvents(compact, ['b'])).toEqual(decodeEvents(whole).slice(6));
  expect([whole, compact].map((text) => text.split('the first text').length - 1)).toEqual([16, 10]);
  expect(encodeLines(decodeEvents(compact))).toBe(whole);
});

test('a page with a block has the same events, and equal metadata once', () => {
  const events = someEvents();
  const page = encodePage(events);
  expect(decodeEvents(page)).toEqual(events);
  expect(page.split('the first text')).toHaveLength(2);
  // The events of 'b' use metadata that is stored with a skipped event of 'a'.
  expect(decodeEvents(page, ['b'])).toEqual(events.slice(6));
  expect(decodeEvents(page, ['web'])).toEqual(events);
  expect(encodeLines(decodeEvents(page))).toBe(encodeLines(events));
});

test('a change that is encoded in parts is the same message as one that is encoded at once', () => {
  const { serialize, deserialize } = messageOf('manifest.v1.WatchResponse');
  for (const filter of [{}, { status: 'up' }] as const) {
    for (const event of someEvents()) {
      const response = toWatchResponse(toChangeEvent(event, filter));
      expect(deserialize(watchResponseBytes(response))).toEqual(deserialize(serialize(response)));
    }
  }
});
