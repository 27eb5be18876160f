import { type Facilities, sleep } from '../../client/calls/facilities.ts';
import type { OriginContext } from '../origin.ts';
import type { OriginError } from '../origin-error.ts';
import type { Reading } from '../readings.ts';
import { type KubernetesApi, KubernetesError, type ObjectEvent, type ResourceSelection } from './kubernetes-api.ts';
import { type KubernetesObject, keyOf } from './objects.ts';

const shortestWatchMs = 250;
const maxPauseMs = 5_000;

const statusOf = (error: unknown) => (error instanceof KubernetesError ? error.status : null);

export interface ListListener<Item> {
  /** An object was added (no `before`), changed, or removed (no `after`). */
  onChange(before: Item | undefined, after: Item | undefined): void;
  /** The list has become current, or a request has failed. An error of this method ends `run`. */
  onState(): void;
}

/** A local copy of selected Kubernetes objects, which a watch keeps up to date. A failure never changes the copy. */
export class WatchedList<Item extends KubernetesObject> {
  readonly #api: Pick<KubernetesApi, 'list' | 'watch'>;
  readonly #selection: ResourceSelection;
  readonly #listener: ListListener<Item>;
  readonly #facilities: Facilities;
  readonly #items = new Map<string, Item>();
  readonly #reading: Reading;
  /** The next watch continues at this version. Without one, the objects are listed first. */
  #version: string | null = null;

  constructor(
    api: Pick<KubernetesApi, 'list' | 'watch'>,
    selection: ResourceSelection,
    listener: ListListener<Item>,
    { facilities, readings }: Pick<OriginContext, 'facilities' | 'readings'>,
  ) {
    this.#reading = readings.addPart(() => listener.onState());
    this.#facilities = facilities;
    this.#api = api;
    this.#selection = selection;
    this.#listener = listener;
  }

  /** The objects by `NAMESPACE/NAME`. */
  get items(): ReadonlyMap<string, Item> {
    return this.#items;
  }

  /** Whether the copy is complete and its watch works. */
  get isCurrent(): boolean {
    return this.#reading.isCurrent;
  }

  /** The error of the last request, or `null` while the watch works. */
  get failure(): OriginError | null {
    return this.#reading.failure;
  }

  /** Follows the objects until the signal is aborted. After a failure, it lists them again, unless the server is busy. */
  run(signal: AbortSignal): Promise<void> {
    const attempt = () =>
      this.#follow(signal).catch((error: unknown) => {
        // A list costs far more than a watch, so an overloaded server must not get one.
        if (statusOf(error) !== 429) this.#version = null;
        throw error;
      });
    return this.#reading.repeat(attempt, {
      signal,
      longestPauseMs: maxPauseMs,
      // With the status 410, the server has dropped the version at which the watch wanted to continue.
      isRoutine: (error) => statusOf(error) === 410,
      askedPauseMs: (error) => (error instanceof KubernetesError ? error.retryAfterMs : 0),
    });
  }

  async #follow(signal: AbortSignal): Promise<void> {
    const facilities = this.#facilities;
    this.#version ??= await this.#list(signal);
    const onEvent = ({ type, object }: ObjectEvent<Item>) => {
      this.#version = object.metadata.resourceVersion ?? this.#version;
      if (type !== 'BOOKMARK') this.#set(keyOf(object), type === 'DELETED' ? undefined : object);
    };
    const onOpen = () => this.#reading.succeeded();
    while (!signal.aborted) {
      const beganMs = facilities.monotonicMs();
      await this.#api.watch(this.#selection, this.#version, { onOpen, onEvent }, signal);
      // A server that shuts down ends each watch at once.
      if (facilities.monotonicMs() - beganMs < shortestWatchMs) await sleep(facilities, shortestWatchMs, signal);
    }
  }

  /** @returns the version of the list */
  async #list(signal: AbortSignal): Promise<string> {
    const { items, version } = await this.#api.list<Item>(this.#selection, signal);
    const listed = new Map(items.map((item) => [keyOf(item), item]));
    for (const [key, item] of listed) this.#set(key, item);
    for (const key of this.#items.keys()) if (!listed.has(key)) this.#set(key, undefined);
    return version;
  }

  #set(key: string, after: Item | undefined): void {
    const before = this.#items.get(key);
    if (after) this.#items.set(key, after);
    else this.#items.delete(key);
    this.#listener.onChange(before, after);
  }
}
