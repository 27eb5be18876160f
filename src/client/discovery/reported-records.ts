import type { StatusGroup, StreamedEvent } from '../../shared/model/queries/grouped-watch.ts';
import type { ChangeEvent, WatchEvent, WatchedRecord } from '../../shared/model/results.ts';

const changed: readonly string[] = Object.freeze(['status']);

/**
 * Keeps the local records as a watch last reported them, to turn its groups back into single events. The contents of a
 * view cannot serve for that, because they omit some instances, and keep others that the registry has lost.
 */
export class ReportedRecords {
  readonly #records = new Map<string, WatchedRecord>();
  /** It is false once a group has named an unknown instance. The watch must then resume without groups. */
  isComplete = true;

  /** Returns the events that a watch without groups would have delivered, or `null` if a group names an unknown instance. */
  take(event: StreamedEvent): readonly WatchEvent[] | null {
    if (event.type === 'cluster') return [];
    if (event.type === 'statuses') return this.#changesIn(event.group);
    if (event.type === 'compacted') this.#records.clear();
    if ('record' in event) this.#note(event.record);
    return [event];
  }

  #note(record: WatchedRecord): void {
    if (record.datacenter !== undefined) return;
    const key = keyOf(record.name, record.id);
    if (record.status === 'down' || record.matches === false) this.#records.delete(key);
    else this.#records.set(key, record);
  }

  /** The kept records need no update, because each group replaces the same fields. */
  #changesIn({ name, status, presumed, ids, revisions, last_heartbeats_ms }: StatusGroup): ChangeEvent[] | null {
    const events: ChangeEvent[] = [];
    for (const [at, id] of ids.entries()) {
      const [before, revision, heartbeatMs] = [
        this.#records.get(keyOf(name, id)),
        revisions[at],
        last_heartbeats_ms[at],
      ];
      if (!before || revision === undefined || heartbeatMs === undefined) {
        this.isComplete = false;
        return null;
      }
      const { presumed: _, ...kept } = before;
      const last_heartbeat = new Date(heartbeatMs).toISOString();
      const record = { ...kept, status, last_heartbeat, revision, ...(presumed && { presumed }), changed };
      events.push({ type: 'status', revision, record });
    }
    return events;
  }
}

const keyOf = (name: string, id: string): string => `${name}/${id}`;
