import { sleep } from '../../client/calls/facilities.ts';
import type { ServiceView } from '../../client/discovery/service-view.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import type { SourceHolder } from '../holder/source-holder.ts';
import { withHint } from '../origin-error.ts';
import { type SyncLog, SyncProblems } from '../problems.ts';
import { importedSlices, isUpToDate } from './imported-slices.ts';
import { type KubernetesApi, KubernetesError } from './kubernetes-api.ts';
import { type EndpointSlice, keyOf, labels, manager, serviceKeyOf, sourceAnnotation } from './objects.ts';
import type { WatchedLists, WatchedNamespace } from './watched-lists.ts';

/** Changes within this time are joined, which limits the load that a busy registry causes in Kubernetes. */
const betweenComparisonsMs = 50;
const retryMs = 2_000;

export interface ImporterOptions {
  readonly api: Pick<KubernetesApi, 'apply' | 'delete'>;
  readonly lists: WatchedLists;
  readonly holder: Pick<SourceHolder, 'isHolder' | 'subscribe'>;
  /** This view has all instances of the registry. */
  readonly view: Pick<ServiceView, 'get' | 'claimsOn' | 'next' | 'state' | 'lastError' | 'rejection'>;
  readonly source: string;
  readonly namespaces: readonly string[];
  readonly log: SyncLog;
}

/**
 * Keeps the EndpointSlices of labelled Services equal to the instances in the registry. It writes only while this process
 * holds the source, and while it knows both the registry's instances and the objects of the namespace.
 */
export class Importer {
  readonly #options: ImporterOptions;
  readonly #namespaces: readonly WatchedNamespace[];
  readonly #problems: SyncProblems;
  #changed = new AbortController();

  constructor(options: ImporterOptions) {
    this.#options = options;
    const { lists, namespaces, log } = options;
    this.#problems = new SyncProblems(log);
    const wake = () => this.#changed.abort();
    const selectors = { services: labels.import, slices: `${labels.managedBy}=${manager}` };
    this.#namespaces = lists.add(namespaces, selectors, { onService: wake, onSlice: wake, onState: wake });
    options.holder.subscribe(({ type }) => type === 'holding' && wake());
  }

  /** @throws if the first lists fail for a reason that only the user can remove, or if the registry rejects the view */
  async run(signal: AbortSignal): Promise<void> {
    const watches = this.#namespaces.map((namespace) => namespace.run(signal));
    await Promise.all([...watches, this.#followView(signal), this.#keepComparing(signal)]);
  }

  async #followView(signal: AbortSignal): Promise<void> {
    const { view } = this.#options;
    while (!signal.aborted && view.state !== 'closed') {
      if (view.state === 'failed') throw view.lastError;
      await view.next(signal);
      const refusal = view.state === 'live' ? null : view.rejection;
      this.#problems.set('view', refusal ? [`cannot read the instances to import: ${refusal.message}`] : []);
      this.#changed.abort();
    }
  }

  async #keepComparing(signal: AbortSignal): Promise<void> {
    const { holder, lists } = this.#options;
    signal.addEventListener('abort', () => this.#changed.abort());
    while (!signal.aborted) {
      this.#changed = new AbortController();
      for (const namespace of this.#namespaces) {
        if (holder.isHolder && namespace.isCurrent) await this.#compare(namespace, signal);
      }
      await sleep(lists.facilities, betweenComparisonsMs, signal);
      // A comparison without a difference sends no request, so the timer costs nothing unless a write has failed.
      await sleep(lists.facilities, retryMs, this.#changed.signal);
    }
  }

  async #compare(namespace: WatchedNamespace, signal: AbortSignal): Promise<void> {
    const { api, lists, holder, source, view } = this.#options;
    const present = new Map(namespace.slices.items);
    const wanted: EndpointSlice[] = [];
    const problems: string[] = [];
    for (const service of namespace.services.items.values()) {
      // The garbage collector removes the slices of a deleted Service, and must not find new ones.
      if (service.metadata.deletionTimestamp) continue;
      const name = service.metadata.labels?.[labels.import] ?? '';
      const records = this.#recordsOf(name);
      if (records === null) return;
      const imported = importedSlices(source, service, records, view.claimsOn(name));
      wanted.push(...imported.slices);
      for (const problem of imported.problems) problems.push(problem);
    }
    const wantedKeys = new Set(wanted.map(keyOf));
    const surplus = [...present.values()].filter((slice) => !wantedKeys.has(keyOf(slice)));
    const isOwn = ({ metadata }: EndpointSlice) => metadata.annotations?.[sourceAnnotation] === source;
    this.#problems.set(`imports into ${namespace.name}`, [
      ...problems,
      ...surplus.filter((slice) => !isOwn(slice)).map(foreignSlice),
    ]);

    const failures = new Map<string, string>();
    let retryAfterMs = 0;
    const write = async (slice: EndpointSlice, verb: 'apply' | 'delete') => {
      const service = serviceKeyOf(slice);
      // A Service keeps its old slices until all its new slices are written.
      if (failures.has(service) || retryAfterMs > 0) return;
      if (!holder.isHolder || !namespace.isCurrent || signal.aborted) return;
      await api[verb](slice, signal).catch((error) => {
        if (error instanceof KubernetesError) retryAfterMs = error.retryAfterMs;
        failures.set(service, `cannot update the endpoints of the Service ${service}: ${withHint(error)}`);
      });
    };
    for (const slice of wanted) if (!isUpToDate(present.get(keyOf(slice)), slice)) await write(slice, 'apply');
    for (const slice of surplus.filter(isOwn)) await write(slice, 'delete');
    if (!signal.aborted) this.#problems.set(`writes to ${namespace.name}`, [...failures.values()]);
    if (retryAfterMs > 0) await sleep(lists.facilities, retryAfterMs, signal);
  }

  /** Returns `null` if the view has no state yet, or only an outdated one. */
  #recordsOf(name: string): readonly InstanceRecord[] | null {
    try {
      return this.#options.view.get(name);
    } catch (error) {
      if (error instanceof RegistryError) return null;
      throw error;
    }
  }
}

function foreignSlice({ metadata: { name, namespace, annotations } }: EndpointSlice): string {
  return (
    `the EndpointSlice ${namespace}/${name} belongs to the sync of the source "${annotations?.[sourceAnnotation] ?? ''}". ` +
    `If that sync no longer runs, remove it with: kubectl delete endpointslice ${name} --namespace ${namespace}`
  );
}
