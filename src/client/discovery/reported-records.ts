import type { StatusGroup, StreamedEvent } from '../../shared/model/queries/grouped-watch.ts';
import type { ChangeEvent, WatchEvent, WatchedRecord } from '../../shared/model/results.ts';

const changed: readonly string[] = Object.freeze(['status']);

interface Service {
  readonly records: Map<string, WatchedRecord>;
  /** The claims in the latest record. Those in the earlier records can be outdated. */
  claims: WatchedRecord['claims'];
}

/**
 * Keeps the local records as a watch last reported them, to turn its groups back into single events. The contents of a
 * view cannot serve for that, because they omit some instances, and keep others that the registry has lost.
 */
export class ReportedRecords {
  readonly #services = new Map<string, Service>();

  /** Returns the events that a watch without groups would have delivered, or `null` if a group names an unknown instance. */
  take(event: StreamedEvent): readonly WatchEvent[] | null {
    if (event.type === 'cluster') return [];
    if (event.type === 'statuses') return this.#changesIn(event.group);
    if (event.type === 'compacted') this.clear();
    if ('record' in event) this.#note(event.record);
    return [event];
  }

  clear(): void {
    this.#services.clear();
  }

  #note(record: WatchedRecord): void {
    const { name, id, claims } = record;
    const service = this.#services.get(name) ?? { records: new Map(), claims };
    service.claims = claims;
    if (record.status === 'down' || record.matches === false) service.records.delete(id);
    else if (record.datacenter === undefined) service.records.set(id, record);
    if (service.records.size > 0) this.#services.set(name, service);
    else this.#services.delete(name);
  }

  /** The kept records need no update, because each group replaces the same fields. */
  #changesIn({ name, status, presumed, ids, revisions, last_heartbeats_ms }: StatusGroup): ChangeEvent[] | null {
    const events: ChangeEvent[] = [];
    const { records, claims } = this.#services.get(name) ?? {};
    for (const [at, id] of ids.entries()) {
      const [before, revision, heartbeatMs] = [records?.get(id), revisions[at], last_heartbeats_ms[at]];
      if (!before || revision === undefined || heartbeatMs === undefined) return null;
      const { presumed: _, claims: _outdated, ...kept } = before;
      const last_heartbeat = new Date(heartbeatMs).toISOString();
      const record = {
        ...kept,
        status,
        last_heartbeat,
        revision,
        ...(presumed && { presumed }),
        ...(claims && { claims }),
        changed,
      };
      events.push({ type: 'status', revision, record });
    }
    return events;
  }
}
