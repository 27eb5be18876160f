/**
 * A restart of the cluster gives every instance two events, which hardly anybody reads one by one. Nor does anybody read most events of
 * new instances. So an event whose registration the state has is stored as rows, and its `instance` and `previous` are made only when somebody reads them. Code
 * that sees every event must use `eventHeaderOf`.
 */

import type { EventHeader, InstanceHeader } from '../../../shared/replicated/instance-header.ts';
import type { Instance, RegistryEvent } from '../../../shared/replicated/machine.ts';
import type { ListedService } from './listed-service.ts';
import { objectCache } from './object-cache.ts';
import { instanceOf, PackedRegistration } from './packed-registration.ts';
import { withRegistration } from './renewal.ts';
import { Rows, rowsPerPage } from './rows.ts';

/** What consecutive events have in common. */
export interface PackedRun extends Pick<RegistryEvent, 'type' | 'atMs' | 'actor' | 'reason'> {
  readonly rows: Pick<Rows, 'at' | 'revisionAt' | 'registrationAt'>;
}

/** The watches of an event read it at about the same time, so a small cache is enough. */
const unpacked: ({ readonly of: PackedEvent; readonly event: RegistryEvent } | undefined)[] = new Array(256);

export class PackedEvent implements RegistryEvent {
  readonly #run: PackedRun;
  /** The slot of the instance after the change. The next slot has the instance before it, if there was one. */
  readonly #slot: number;
  readonly serviceSize: number | undefined;

  constructor(run: PackedRun, slot: number, serviceSize: number | undefined) {
    this.#run = run;
    this.#slot = slot;
    this.serviceSize = serviceSize;
  }

  get type(): RegistryEvent['type'] {
    return this.#run.type;
  }
  get revision(): number {
    return this.#run.rows.revisionAt(this.#slot);
  }
  get atMs(): number {
    return this.#run.atMs;
  }
  get actor(): string | undefined {
    return this.#run.actor;
  }
  get reason(): string | undefined {
    return this.#run.reason;
  }
  get instance(): Instance {
    return wholeEventOf(this).instance;
  }
  get previous(): Instance | null {
    return wholeEventOf(this).previous;
  }

  get registration(): PackedRegistration {
    return this.#run.rows.registrationAt(this.#slot);
  }

  header(): EventHeader {
    const { type, atMs, actor, reason, rows } = this.#run;
    const instance = rows.at(this.#slot);
    const previous = type === 'registered' ? null : rows.at(this.#slot + 1);
    return {
      type,
      revision: instance.revision,
      atMs,
      instance,
      previous,
      serviceSize: this.serviceSize,
      actor,
      reason,
    };
  }

  toJSON(): RegistryEvent {
    return wholeEventOf(this);
  }
}

/**
 * Several parts of a member go through the same events in turn: through those of a slice of a command, or of a page of the
 * history. This cache has room for either.
 */
const recentHeaders: ({ readonly of: PackedEvent; readonly header: EventHeader } | undefined)[] = new Array(256);

/** Returns what is known about an event without parsing its registration. */
export function eventHeaderOf(event: RegistryEvent): EventHeader {
  if (!(event instanceof PackedEvent)) return event;
  const place = event.revision % recentHeaders.length;
  const known = recentHeaders[place];
  if (known?.of === event) return known.header;
  const header = event.header();
  recentHeaders[place] = { of: event, header };
  return header;
}

/** Returns the name of an event's service. Unlike `eventHeaderOf`, it builds nothing and displaces nothing from the cache. */
export function serviceOf(event: RegistryEvent): string {
  return (event instanceof PackedEvent ? event : event.instance).registration.name;
}

/** Whether an event shares its registration with the state or with a later event, and so keeps no further one alive. */
export function keepsRegistration(event: RegistryEvent): boolean {
  return event instanceof PackedEvent || event.type === 'status';
}

/** Returns an event as a plain object. */
export function wholeEventOf(event: RegistryEvent): RegistryEvent {
  if (!(event instanceof PackedEvent)) return event;
  const place = event.revision % unpacked.length;
  const known = unpacked[place];
  if (known?.of === event) return known.event;
  const header = eventHeaderOf(event);
  const { registration } = objectCache.inPassing(event.registration);
  const whole = {
    ...header,
    instance: withRegistration(header.instance, registration),
    previous: header.previous && withRegistration(header.previous, registration),
  };
  unpacked[place] = { of: event, event: whole };
  return whole;
}

export class EventPacker {
  #run: (PackedRun & { readonly rows: Rows }) | undefined;

  /** @param service the service of the instance, after the change */
  eventOf(event: EventHeader, service: ListedService | undefined): RegistryEvent {
    const { instance, previous, revision } = event;
    const { registration } = instance;
    // A removal also keeps the registration, but its instance has an earlier revision.
    const isKept = event.type === 'registered' ? !previous : previous?.registration === registration;
    if (isKept && instance.revision === revision) {
      const packed =
        registration instanceof PackedRegistration ? registration : service?.headerOf(registration.id)?.registration;
      if (packed) return this.#pack(event, previous, packed);
    }
    return { ...event, instance: instanceOf(instance), previous: previous && instanceOf(previous) };
  }

  #pack(event: EventHeader, previous: InstanceHeader | null, registration: PackedRegistration): RegistryEvent {
    const { type, atMs, actor, reason } = event;
    let run = this.#run;
    // A table has only one page, because it stays in memory for as long as any of its events does.
    const rows = run && run.rows.size < rowsPerPage - 1 ? run.rows : new Rows();
    if (run?.rows !== rows || run.type !== type || run.atMs !== atMs || run.actor !== actor || run.reason !== reason)
      run = { type, atMs, actor, reason, rows };
    this.#run = run;
    const slot = rows.add(event.instance, registration);
    if (previous) rows.add(previous, registration);
    const packed = new PackedEvent(run, slot, event.serviceSize);
    if (event.instance.registration === registration)
      recentHeaders[event.revision % recentHeaders.length] = { of: packed, header: event };
    return packed;
  }
}
