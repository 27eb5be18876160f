import type { NodeId } from '../../consensus/raft/types.ts';
import { memberInstance } from '../context/members-service.ts';
import type { LocalCluster } from '../status/local-cluster.ts';
import type { LocalRegistry } from './local-registry.ts';

/**
 * Searches for addresses are at least this far apart, because any web page can trigger a search that reads the disk.
 */
const searchEveryMs = 2_000;

/** A search reads at most this many pages of the history. Each page covers up to 5,000 changes. */
const maxPages = 5;

type Registry = Pick<LocalRegistry, 'getInstances' | 'history'>;

/**
 * Lists the REST addresses of all members, so that a web UI that one member served may read from the others. The
 * addresses normally come from the members' reports, which are lost in a restart. The address of a member that has not
 * reported since is taken from its instance in the registry.
 */
export class RestAddresses {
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

  /**
   * Returns this member's address first. An unknown address is empty, and starts a search whose result a later call
   * returns.
   */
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
    // Errors are ignored: if this member cannot read yet, a later request starts another search.
    for (const id of ids) this.#found.set(id, await lastAddressOf(id, this.#registry).catch(() => ''));
    this.#searchAtMs = this.#nowMs() + searchEveryMs;
  }
}

/**
 * Returns the REST address that a member last registered. It can be trusted, because only members can write these
 * instances.
 */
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
