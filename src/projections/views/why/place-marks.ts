/**
 * Tells which events in memory can be those of a service's neighbours, without reading the events. Thousands of events can
 * precede a problem, and each explanation of that time would otherwise parse their addresses again. A mark is a hash, so the
 * caller must check each event that passes.
 */

import { memoize } from '../../../shared/base/memoize.ts';
import { hashOfText } from '../../../shared/replicated/collections/hashes.ts';
import { addressOf } from '../../../shared/replicated/drains/addresses.ts';
import { nodeNameOf } from '../../../shared/replicated/nodes/nodes.ts';
import type { Registration } from '../../../shared/replicated/records.ts';
import type { LocalEvents } from '../../history/local-events.ts';

/** These functions return the node of an instance, the address of that node, and the instance's own address. */
export const placeReaders: readonly ((registration: Registration) => unknown)[] = [
  nodeNameOf,
  ({ metadata }) => metadata.node_address,
  addressOf,
];

/** This many revisions keep their marks. A revision takes the slot of an earlier one. */
const slots = 16_384;

/** An event has a mark for each of its places, and one whose bits stand for its dependencies. */
const marksPerEvent = placeReaders.length + 1;

const marksOf = memoize(
  new WeakMap<LocalEvents, { revisions: Float64Array; marks: Int32Array }>(),
  (_: LocalEvents) => ({
    revisions: new Float64Array(slots),
    marks: new Int32Array(slots * marksPerEvent),
  }),
);

/** V8 stores a number of this size in a set without an allocation. */
const markOf = (place: unknown): number => (typeof place === 'string' ? hashOfText(place) >> 2 : 0);
const bitOf = (service: string): number => 1 << (hashOfText(service) >>> 27);

/** Returns a test that each local event passes if its instance is at one of the places, or depends on the service. */
export function mayBeNear(
  places: Iterable<unknown>,
  service: string,
): (revision: number, history: LocalEvents) => boolean {
  const [wanted, bit] = [new Set(Array.from(places, markOf)), bitOf(service)];
  return (revision, history) => {
    const { revisions, marks } = marksOf(history);
    const slot = revision % slots;
    const at = slot * marksPerEvent;
    const event = revisions[slot] === revision ? null : history.localAt(revision);
    if (event) {
      const { registration } = event.instance;
      const bits = (registration.metadata.dependencies ?? []).reduce((sum, each) => sum | bitOf(each), 0);
      marks.set([bits, ...placeReaders.map((read) => markOf(read(registration)))], at);
      revisions[slot] = revision;
    }
    for (let next = at + 1; next < at + marksPerEvent; next++) if (wanted.has(marks[next] as number)) return true;
    return ((marks[at] as number) & bit) !== 0;
  };
}
