import { vi } from 'vitest';
import type { Facilities } from '../../src/client/calls/facilities.ts';
import type { InstanceRecord } from '../../src/shared/replicated/records.ts';
import type { SourceChange, SourceInstance, SourceRecord } from '../../src/shared/replicated/sources/sources.ts';
import type { HolderCalls } from '../../src/sync/holder/source-holder.ts';

export const pass = (ms = 100) => vi.advanceTimersByTimeAsync(ms);

/** The time of the fake timers. */
export const facilities: Facilities = {
  monotonicMs: () => Date.now(),
  random: Math.random,
  after(delayMs, callback) {
    const timer = setTimeout(callback, delayMs);
    return () => clearTimeout(timer);
  },
};

export const read = <Value>(value: Value, revision = 1) => ({ value, revision, leader: null, staleness_ms: null });

/** Returns a registry whose source is a map. */
export function localRegistry() {
  const copies = new Map<string, SourceInstance>();
  const changes: SourceChange[] = [];
  const refusing = new Set<string>();
  const source: { -readonly [Field in keyof SourceRecord]?: SourceRecord[Field] } = { takeover_after: 15 };
  const local: HolderCalls = {
    facilities,
    list: async () => read({ instances: [...copies.values()] as unknown as InstanceRecord[], total: 0, next: null }),
    sources: {
      open: async () => ({ lease_id: source.holder ? undefined : 1, source: source as SourceRecord }),
      async change(input) {
        const change = input as SourceChange;
        const { put = [], remove = [], doubt = [] } = change;
        changes.push(change);
        for (const each of put) if (!refusing.has(each.id)) copies.set(each.id, each);
        for (const { id } of remove) if (!refusing.has(id)) copies.delete(id);
        for (const { id } of doubt) copies.set(id, { ...(copies.get(id) as SourceInstance), status: 'unknown' });
        source.position = change.position ?? source.position;
        if (change.in_sync) source.omitted = change.omitted;
        const refused = [...put, ...remove].filter(({ id }) => refusing.has(id));
        return {
          revision: 1,
          refused: refused.map(({ name, id }) => ({ name, id, error: 'forbidden', message: 'no' })),
        };
      },
    },
  };
  return { local, copies, changes, refusing, source };
}
