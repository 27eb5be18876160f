import type { ReportGuard } from '../../shared/base/report-guard.ts';
import { type Sliced, slice } from '../../shared/base/slices.ts';
import type { InstanceHeader } from '../../shared/replicated/instance-header.ts';
import type { RegistryEvent } from '../../shared/replicated/machine.ts';
import { Replay } from './replay.ts';
import type { ListedOf, Rosters } from './rosters.ts';

/**
 * Returns the rosters of the services that have events, for a snapshot from before feature level 12, which stores none.
 * Otherwise an upgrade from such a release would end the alarm of a service whose instances have all left.
 * @param events the latest local events before the state that `listedOf` shows, with the oldest first
 */
export function* recalling(events: readonly RegistryEvent[], listedOf: ListedOf, guard: ReportGuard): Sliced<Rosters> {
  const initial = new Map<string, Map<string, InstanceHeader>>();
  for (const { instance, previous } of events.toReversed()) {
    if (slice.isOver()) yield;
    const { name, id } = instance.registration;
    const listed = initial.get(name) ?? new Map(Array.from(listedOf(name), (each) => [each.registration.id, each]));
    initial.set(name, listed);
    if (previous) listed.set(id, previous);
    else listed.delete(id);
  }
  const replay = new Replay(guard);
  for (const [name, listed] of initial) yield* replay.beginning(name, listed.values(), events[0]?.atMs ?? 0);
  for (const event of events) {
    if (slice.isOver()) yield;
    replay.take(event);
  }
  return replay.rosters;
}
