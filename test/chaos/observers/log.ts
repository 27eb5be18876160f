import type { ChangeEvent, WatchedRecord } from '../../../src/shared/model/results.ts';

/** One change of the registry, as a watcher receives it. */
export interface Change {
  readonly revision: number;
  readonly type: ChangeEvent['type'];
  /** Everything that a watcher can see of the change. Equal for all watchers. */
  readonly text: string;
  readonly key: string;
  readonly service: string;
  readonly leaseId: number;
  readonly status: string;
  readonly tags: readonly string[];
}

const types: ReadonlySet<string> = new Set(['registered', 'updated', 'status', 'deregistered', 'expired']);

export function isChange(type: string): type is ChangeEvent['type'] {
  return types.has(type);
}

export function toChange(type: ChangeEvent['type'], revision: number, record: WatchedRecord): Change {
  const { name, id, status, lease_id, version, metadata, changed } = record;
  const tags = metadata.tags ?? [];
  return {
    revision,
    type,
    text: `${type} ${name}/${id} ${status} lease ${lease_id} ${version} [${tags}] changed [${changed ?? ''}]`,
    key: `${name}/${id}`,
    service: name,
    leaseId: lease_id,
    status,
    tags,
  };
}

/** An instance in one line, as `Log.listedAt` returns it. */
export function listedLine({ name, id, lease_id, status }: WatchedRecord): string {
  return `${name}/${id} ${lease_id} ${status}`;
}

/** The filter of a watch: one service, one tag, both, or everything. */
export interface Part {
  readonly service?: string;
  readonly tag?: string;
}

/**
 * Every change between two revisions. It applies filters with code of its own, so that the registry's filters are not checked
 * against themselves.
 */
export class Log {
  readonly start: number;
  readonly last: number;
  readonly changes: readonly Change[];
  readonly #before: readonly Change[];
  /** This list has the tags that the instance had before each change. */
  readonly #tagsBefore: readonly (readonly string[])[];

  /**
   * @param before what was listed at revision `start`
   * @throws Error if a revision after `start` and up to `last` has no change
   */
  constructor(start: number, last: number, before: readonly Change[], changes: ReadonlyMap<number, Change>) {
    this.start = start;
    this.last = last;
    this.#before = before;
    this.changes = Array.from({ length: last - start }, (_, i) => {
      const change = changes.get(start + 1 + i);
      if (!change) throw new Error(`No watcher received the change of revision ${start + 1 + i}.`);
      return change;
    });
    const tags = new Map(before.map((change) => [change.key, change.tags]));
    this.#tagsBefore = this.changes.map((change) => {
      const previous = tags.get(change.key) ?? [];
      if (change.status === 'down') tags.delete(change.key);
      else tags.set(change.key, change.tags);
      return previous;
    });
  }

  get(revision: number): Change | undefined {
    return this.changes[revision - this.start - 1];
  }

  /** Revisions after `after` that a watch of `part` must deliver. */
  concerning({ service, tag }: Part, after: number): number[] {
    const revisions: number[] = [];
    for (let i = Math.max(0, after - this.start); i < this.changes.length; i++) {
      const change = this.changes[i] as Change;
      if (service !== undefined && change.service !== service) continue;
      if (tag !== undefined && !change.tags.includes(tag) && !this.#tagsBefore[i]?.includes(tag)) continue;
      revisions.push(change.revision);
    }
    return revisions;
  }

  /** What a read of `part` returns at a revision, sorted. */
  listedAt(revision: number, { service, tag }: Part = {}): string[] {
    const listed = new Map<string, Change>();
    for (const change of [...this.#before, ...this.changes.slice(0, revision - this.start)]) {
      if (change.status === 'down') listed.delete(change.key);
      else listed.set(change.key, change);
    }
    return [...listed.values()]
      .filter((change) => service === undefined || change.service === service)
      .filter(({ tags }) => tag === undefined || tags.includes(tag))
      .map(({ key, leaseId, status }) => `${key} ${leaseId} ${status}`)
      .sort();
  }
}
