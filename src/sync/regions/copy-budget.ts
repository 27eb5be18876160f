import type { InstanceKey } from '../../shared/replicated/queries/catalog-queries.ts';
import type { Omissions, SourceInstance } from '../../shared/replicated/sources/sources.ts';
import { keyOf } from '../holder/wanted-state.ts';
import { copyKeyOf, copyOf, type RegionRecord } from './copies.ts';

export interface CopyLimits {
  readonly maxInstances: number;
  /** The estimated memory that all copies may take. While the whole state is read again, the sync has it twice. */
  readonly maxBytes: number;
}

/** What a record means for the source. If neither field is present, the source stays as it is. */
export interface CopyChange {
  readonly put?: SourceInstance;
  readonly remove?: InstanceKey;
}

/** The reasons for this many omitted instances are kept, so that the example is one that is still omitted. */
const maxExamples = 100;

/**
 * Decides which instances of a peer region are copied, and counts the others. It keeps nothing for an omitted instance
 * except a few examples, so its memory is bounded however large the peer region is.
 */
export class CopyBudget {
  readonly #source: string;
  readonly #limits: CopyLimits;
  /** The estimated memory of each copy. */
  readonly #sizes = new Map<string, number>();
  readonly #examples = new Map<string, string>();
  #lastExample = '';
  #bytes = 0;
  #omitted = 0;
  /** Whether an instance was omitted only because of a limit, and whether a copy has been removed since. */
  #room: 'enough' | 'lacking' | 'freed' = 'enough';

  constructor(source: string, limits: CopyLimits) {
    this.#source = source;
    this.#limits = limits;
  }

  get omissions(): Omissions | undefined {
    if (this.#omitted === 0) return undefined;
    return { count: this.#omitted, example: this.#examples.values().next().value ?? this.#lastExample };
  }

  /** Whether reading the whole state again could copy instances for which there was no room. */
  get hasNewRoom(): boolean {
    return this.#room === 'freed' && this.#omitted > 0;
  }

  /** @param isNew whether the peer region reports this instance for the first time */
  put(record: RegionRecord, isNew: boolean): CopyChange {
    const key = copyKeyOf(record, this.#source);
    if (!key) {
      if (isNew) this.#omit('an instance', record.unreadable ?? 'The record has no valid name and id.');
      return {};
    }
    const wasCopied = this.#forget(key, !isNew);
    const copy = copyOf(record, key);
    const problem = typeof copy === 'string' ? copy : this.#exceededLimit(copy.bytes);
    if (problem === null && typeof copy !== 'string') {
      this.#sizes.set(keyOf(key), copy.bytes);
      this.#bytes += copy.bytes;
      return { put: copy.instance };
    }
    if (typeof copy !== 'string' && this.#room === 'enough') this.#room = 'lacking';
    this.#omit(keyOf(key), problem ?? '');
    return wasCopied ? { remove: key } : {};
  }

  remove(record: RegionRecord): CopyChange {
    const key = copyKeyOf(record, this.#source);
    if (!key) this.#omitted = Math.max(0, this.#omitted - 1);
    if (!key || !this.#forget(key, true)) return {};
    if (this.#room === 'lacking') this.#room = 'freed';
    return { remove: key };
  }

  /**
   * @param isKnown whether the peer region has reported the instance before, so that it is either copied or omitted
   * @returns whether the instance was copied
   */
  #forget(instance: InstanceKey, isKnown: boolean): boolean {
    const key = keyOf(instance);
    const bytes = this.#sizes.get(key);
    this.#bytes -= bytes ?? 0;
    if (this.#sizes.delete(key)) return true;
    if (this.#examples.delete(key) || isKnown) this.#omitted = Math.max(0, this.#omitted - 1);
    return false;
  }

  #exceededLimit(bytes: number): string | null {
    const { maxInstances, maxBytes } = this.#limits;
    if (this.#sizes.size >= maxInstances)
      return `The sync has reached --max-instances (${maxInstances}). Raise that limit, or use --service.`;
    if (this.#bytes + bytes <= maxBytes) return null;
    return "The copies do not fit into the sync's memory. Give it a larger heap, or use --service.";
  }

  #omit(subject: string, reason: string): void {
    this.#omitted++;
    this.#lastExample = `${subject}: ${reason}`;
    if (subject.includes('/') && this.#examples.size < maxExamples) this.#examples.set(subject, this.#lastExample);
  }
}
