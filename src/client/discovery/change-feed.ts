import type { InstanceRecord } from '../../shared/replicated/records.ts';

/** Describes an instance that was added to a view, changed in it, or removed from it. */
export interface ViewChange {
  readonly type: 'added' | 'changed' | 'removed';
  /** The current record of the instance. For a removed instance, it is the last known record. */
  readonly record: InstanceRecord;
  /** The record before the change; `null` for an added instance. */
  readonly before: InstanceRecord | null;
}

export interface RecordChange {
  readonly before: InstanceRecord | null;
  readonly after: InstanceRecord | null;
}

/**
 * Delivers the changes of a view to one reader. While the reader is busy, all changes of an instance are merged into
 * one. So a slow reader needs memory for at most one change per instance, and always ends up with the current state.
 */
export class ChangeFeed {
  readonly #differences = new Map<string, RecordChange>();
  #wake: (() => void) | null = null;
  #end: { readonly error: unknown } | null = null;

  note(before: InstanceRecord | null, after: InstanceRecord | null): void {
    const record = after ?? before;
    if (!record || this.#end) return;
    const key = `${record.name}/${record.id}`;
    const earlier = this.#differences.get(key);
    const first = earlier ? earlier.before : before;
    this.#differences.delete(key);
    if (first || after) this.#differences.set(key, { before: first, after });
    this.#notify();
  }

  /** @param error why no more changes will follow; `null` if the view was closed */
  end(error: unknown): void {
    this.#end ??= { error };
    this.#notify();
  }

  async *read(signal: AbortSignal | undefined): AsyncGenerator<ViewChange, void> {
    const abort = () => this.#notify();
    signal?.addEventListener('abort', abort);
    try {
      while (!signal?.aborted) {
        // One iteration also visits entries that are added meanwhile. A new iterator for each change would have to skip
        // all deleted entries again.
        for (const [key, difference] of this.#differences) {
          this.#differences.delete(key);
          const change = toChange(difference);
          if (change) yield change;
          if (signal?.aborted) return;
        }
        if (this.#end?.error) throw this.#end.error;
        if (this.#end) return;
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
        });
      }
    } finally {
      signal?.removeEventListener('abort', abort);
    }
  }

  #notify(): void {
    const wake = this.#wake;
    this.#wake = null;
    wake?.();
  }
}

function toChange({ before, after }: RecordChange): ViewChange | null {
  if (after) return { type: before ? 'changed' : 'added', record: after, before };
  return before && { type: 'removed', record: before, before };
}
