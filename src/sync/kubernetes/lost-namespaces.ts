import type { Facilities } from '../../client/calls/facilities.ts';
import { maxLimit } from '../../shared/model/queries/query-parameters.ts';
import type { RegistryService } from '../../shared/model/service.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import type { Omissions, SourceInstance } from '../../shared/replicated/sources/sources.ts';
import { silenceMs } from './kubernetes-api.ts';
import type { WatchedNamespace } from './watched-lists.ts';

/**
 * A failure of the whole cluster must not look like that of one namespace. An expired credential reaches each watch only
 * when that watch ends. After a restart of the API server, the watches return one by one, within 10 s.
 */
const graceMs = silenceMs + 10_000;

const namespaceOf = ({ metadata }: Pick<SourceInstance, 'metadata'>): unknown => metadata?.kubernetes_namespace;

/**
 * Ages the instances of namespaces that fail while the rest of the cluster responds. The registry cannot do that,
 * because the sync keeps renewing its source. Such instances become `unknown`, and are removed later.
 */
export class LostNamespaces {
  readonly #namespaces: readonly WatchedNamespace[];
  readonly #facilities: Facilities;
  readonly #removeAfterMs: number;
  readonly #onChange: () => void;
  /** A namespace is absent while it is current, and during its grace time. */
  readonly #stages = new Map<unknown, 'unknown' | 'removed'>();
  readonly #timers = new Map<WatchedNamespace, () => void>();

  /** @param onChange is called when a timer has changed the stage of a namespace */
  constructor(
    namespaces: readonly WatchedNamespace[],
    facilities: Facilities,
    removeAfterMs: number,
    onChange: () => void,
  ) {
    this.#namespaces = namespaces;
    this.#facilities = facilities;
    this.#removeAfterMs = removeAfterMs;
    this.#onChange = onChange;
  }

  has({ name }: WatchedNamespace): boolean {
    return this.#stages.has(name);
  }

  /** Each lost namespace counts as one omission, because the number of its pods is not known. */
  get omissions(): Omissions | undefined {
    const first = this.#namespaces.find((each) => this.has(each));
    if (!first) return undefined;
    const cause = first.failures[0]?.message ?? 'its lists are incomplete';
    return { count: this.#stages.size, example: `the namespace ${first.name} cannot be read: ${cause}` };
  }

  /**
   * Starts and cancels the timers.
   * @param responds whether the rest of the cluster responds
   * @returns whether a namespace was lost or has returned
   */
  update(responds: boolean): boolean {
    let hasChanged = false;
    for (const namespace of this.#namespaces) {
      if (namespace.isCurrent) {
        this.#cancel(namespace);
        hasChanged = this.#stages.delete(namespace.name) || hasChanged;
      } else if (this.has(namespace)) continue;
      else if (!responds) this.#cancel(namespace);
      else if (!namespace.hasBeenCurrent && namespace.refusal) {
        // The first report waits for all namespaces, so a grace time would delay the others.
        this.#lose(namespace);
        hasChanged = true;
      } else if (namespace.failures.length > 0 && !this.#timers.has(namespace)) {
        this.#after(namespace, graceMs, () => this.#lose(namespace));
      }
    }
    return hasChanged;
  }

  /** Returns the instances as the registry should have them. */
  aged(instances: readonly SourceInstance[]): SourceInstance[] {
    return instances.flatMap((instance): SourceInstance | [] => {
      const stage = this.#stages.get(namespaceOf(instance));
      if (stage === 'removed') return [];
      return stage && instance.status === 'up' ? { ...instance, status: 'unknown' } : instance;
    });
  }

  /** Returns the instances that an earlier sync has exported from the namespaces that this sync has never read. */
  unread(records: readonly InstanceRecord[]): SourceInstance[] {
    const names = new Set<unknown>(this.#namespaces.filter((each) => !each.hasBeenCurrent).map(({ name }) => name));
    return records
      .filter((record) => names.has(namespaceOf(record)))
      .map(({ name, id, version, interfaces, metadata, status }) => ({
        name,
        id,
        version,
        interfaces,
        metadata,
        status,
      }));
  }

  stop(): void {
    for (const namespace of this.#namespaces) this.#cancel(namespace);
  }

  #lose(namespace: WatchedNamespace): void {
    this.#stages.set(namespace.name, 'unknown');
    this.#after(namespace, this.#removeAfterMs, () => this.#stages.set(namespace.name, 'removed'));
  }

  #after(namespace: WatchedNamespace, delayMs: number, change: () => void): void {
    this.#cancel(namespace);
    const cancel = this.#facilities.after(delayMs, () => {
      change();
      this.#onChange();
    });
    this.#timers.set(namespace, cancel);
  }

  #cancel(namespace: WatchedNamespace): void {
    this.#timers.get(namespace)?.();
    this.#timers.delete(namespace);
  }
}

/** Reads all instances that a source has in the registry. */
export async function instancesOfSource(
  registry: Pick<RegistryService, 'list'>,
  source: string,
  signal: AbortSignal,
): Promise<InstanceRecord[]> {
  const records: InstanceRecord[] = [];
  for (let cursor: string | null = ''; cursor !== null;) {
    const query = { source, limit: maxLimit, cursor };
    const { instances, next } = (await registry.list(query, { consistency: 'linearizable', signal })).value;
    records.push(...instances);
    cursor = next as string | null;
  }
  return records;
}
