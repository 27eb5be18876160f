import type { NodeId } from '../../raft/types.ts';
import { memberInstance } from '../context/members-service.ts';
import type { LocalCluster } from '../status/local-cluster.ts';
import type { LocalRegistry } from './local-registry.ts';

/** Any web page can cause a search, and a search can read the disk. */
const searchEveryMs = 2_000;

/** Of the history. Each page of its archive covers up to 5,000 changes. */
const maxPages = 5;

type Registry = Pick<LocalRegistry, 'getInstances' | 'history'>;

/**
 * The REST addresses of all members. A member forgets the reports of the others when it restarts. For one that stays away,
 * the address comes from its instance in the registry, so that the pages that it served can still read.
 */
export class MemberAddresses {
  readonly #cluster: Pick<LocalCluster, 'restAddresses'>;
  readonly #registry: Registry;
  readonly #nowMs: () => number;
  readonly #found = new Map<NodeId, string>();
  #searchAtMs = Number.NEGATIVE_INFINITY;

  constructor(cluster: Pick<LocalCluster, 'restAddresses'>, registry: Registry, nowMs: () => number) {
    this.#cluster = cluster;
    this.#registry = registry;
    this.#nowMs = nowMs;
  }

  /** This member's comes first. An unknown one is empty, and a later call can have it. */
  list(): readonly string[] {
    const all = [...this.#cluster.restAddresses].map(([id, reported]) => ({
      id,
      address: reported || (this.#found.get(id) ?? ''),
    }));
    const unknown = all.filter(({ address }) => address === '').map(({ id }) => id);
    if (unknown.length > 0 && this.#nowMs() >= this.#searchAtMs) void this.#search(unknown);
    return all.map(({ address }) => address);
  }

  async #search(ids: readonly NodeId[]): Promise<void> {
    this.#searchAtMs = Number.POSITIVE_INFINITY;
    // If this member cannot read yet, the next request of the page leads to another search.
    for (const id of ids) this.#found.set(id, await lastAddressOf(id, this.#registry).catch(() => ''));
    this.#searchAtMs = this.#nowMs() + searchEveryMs;
  }
}

/** Only members can write these instances. */
async function lastAddressOf(member: NodeId, registry: Registry): Promise<string> {
  const { name, id: instance_id } = memberInstance(member);
  const options = { consistency: 'stale' } as const;
  const [listed] = (await registry.getInstances(name, { instance_id }, options)).value;
  if (listed) return listed.interfaces.REST ?? '';
  let before: number | undefined;
  for (let page = 0; page < maxPages; page++) {
    const { value } = await registry.history({ services: [name], instance_id, before, limit: 1 }, options);
    if (value.changes.length > 0 || value.next === null) return value.changes[0]?.record.interfaces.REST ?? '';
    before = value.next;
  }
  return '';
}
