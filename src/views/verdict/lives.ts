/** Reads from the history which instances of a service have ever been ready. Only those can be lost, or replace others. */

import { type Sliced, slice } from '../../base/slices.ts';
import type { RegistryEvent } from '../../model/machine.ts';
import { isTakenAsUp } from '../../model/traffic.ts';

/** The time from the registration of an id to its removal. A field is absent if the history has no such event. */
export interface Life {
  start?: RegistryEvent;
  /** The first event after which the instance was up. */
  ready?: RegistryEvent;
  /** The last event before which the instance was up, and after which it was not. */
  failure?: RegistryEvent;
  end?: RegistryEvent;
}

/** @param events the events of one service, with the latest first */
export function* findingLives(events: Iterable<RegistryEvent>): Sliced<readonly Readonly<Life>[]> {
  const lives: Life[] = [];
  const open = new Map<string, Life>();
  for (const event of events) {
    if (slice.isOver()) yield;
    const { type, instance, previous } = event;
    const isEnd = type === 'deregistered' || type === 'expired';
    let life = open.get(instance.registration.id);
    if (!life || isEnd) {
      life = isEnd ? { end: event } : {};
      open.set(instance.registration.id, life);
      lives.push(life);
    }
    if (isTakenAsUp(instance)) life.ready = event;
    else if (previous && isTakenAsUp(previous)) life.failure ??= event;
    if (previous === null) life.start = event;
  }
  return lives;
}
