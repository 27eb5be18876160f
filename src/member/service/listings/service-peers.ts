/**
 * Consul's API shows the weights and the tag `leader` of an instance in view of the other instances of its service. A listing
 * across services has only some of those instances, and gets the few facts about the others from here.
 */

import { memoize } from '../../../shared/base/memoize.ts';
import type { Sliced } from '../../../shared/base/slices.ts';
import type { ServicePeers } from '../../../shared/model/consul/compat-service.ts';
import { isUsual, usualWeights, type Weights, weightsOf } from '../../../shared/model/consul/weights.ts';
import { electionOf } from '../../../shared/replicated/locks/election-groups.ts';
import { showsShared, type Visibility } from '../../../shared/replicated/queries/visible-filter.ts';
import type { Environment } from '../../../shared/replicated/records.ts';
import type { ReadonlyCatalog } from '../../../state/registry/catalog/catalog.ts';
import { RowFollower } from '../../../state/registry/catalog/row-follower.ts';
import type { FollowedRows, Row } from '../../../state/registry/catalog/rows.ts';
import type { Subscription, TopicSource } from '../watch.ts';

/** The rows of one service and one environment that have the same unusual weights. */
interface WeightGroup {
  readonly service: string;
  readonly key: string;
  readonly environment: Environment | undefined;
  readonly weights: Weights;
  rows: number;
}

/** Counts the rows of each service by their weights. It omits the usual weights, which nearly all rows have. */
class UnusualWeights {
  readonly follower: RowFollower;
  readonly #byService = new Map<string, Map<string, WeightGroup>>();
  readonly #bySlot = new Map<number, WeightGroup>();

  constructor(rows: FollowedRows) {
    this.follower = new RowFollower(rows, 'all', (slot, row) => {
      this.#remove(slot);
      if (row) this.#add(slot, row);
    });
  }

  of(service: string): Iterable<WeightGroup> {
    this.follower.catchUp();
    return this.#byService.get(service)?.values() ?? [];
  }

  #add(slot: number, { registration, maintenance }: Row): void {
    const { name: service, metadata, consulKeys, source } = registration;
    // Only an instance from Consul's API or from a source can have weights in its registration.
    const weights = weightsOf({ registration: consulKeys || source ? registration.peek() : {}, maintenance });
    if (isUsual(weights)) return;
    const key = `${metadata.environment} ${weights.passing} ${weights.warning}`;
    const groups = this.#byService.get(service) ?? new Map<string, WeightGroup>();
    const group = groups.get(key) ?? { service, key, environment: metadata.environment, weights, rows: 0 };
    group.rows++;
    this.#byService.set(service, groups.set(key, group));
    this.#bySlot.set(slot, group);
  }

  #remove(slot: number): void {
    const group = this.#bySlot.get(slot);
    this.#bySlot.delete(slot);
    if (!group || --group.rows > 0) return;
    const groups = this.#byService.get(group.service);
    if (groups?.delete(group.key) && groups.size === 0) this.#byService.delete(group.service);
  }
}

const unusualWeightsOf = memoize(
  new WeakMap<ReadonlyCatalog, UnusualWeights>(),
  (catalog: ReadonlyCatalog) => new UnusualWeights(catalog.rows),
);

export function preparingWeights(catalog: ReadonlyCatalog): Sliced<void> {
  return unusualWeightsOf(catalog).follower.preparing();
}

/** The instances that count as peers. */
export interface Visible {
  readonly catalogs: readonly ReadonlyCatalog[];
  readonly visibility: Visibility | undefined;
}

function shows({ visibility }: Visible, name: string, environment: Environment | undefined): boolean {
  return !visibility || showsShared(visibility, { name, metadata: environment ? { environment } : {} });
}

function findWeights(visible: Visible, name: string): readonly Weights[] {
  const groups = visible.catalogs
    .flatMap((catalog) => [...unusualWeightsOf(catalog).of(name)])
    .filter(({ environment }) => shows(visible, name, environment));
  if (groups.length === 0) return [];
  let usual = -groups.reduce((sum, { rows }) => sum + rows, 0);
  for (const catalog of visible.catalogs) {
    for (const [{ metadata }, rows] of catalog.service(name)?.profileSizes() ?? [])
      if (shows(visible, name, metadata.environment)) usual += rows;
  }
  return groups.map(({ weights }) => weights).concat(usual > 0 ? [usualWeights] : []);
}

function findElections(visible: Visible, name: string): readonly Environment[] {
  const found = new Set<Environment>();
  for (const service of visible.catalogs.map((catalog) => catalog.service(name))) {
    for (const { candidate, metadata } of service?.hasCandidates ? service.profiles() : [])
      if (candidate && shows(visible, name, metadata.environment)) found.add(electionOf(metadata.environment));
  }
  return [...found].sort();
}

/** An instance with unusual weights or a candidacy can change how its peers are shown. */
const ofPeers: TopicSource = (instance) =>
  instance.registration.candidate || !isUsual(weightsOf(instance)) ? [`peers ${instance.registration.name}`] : [];

/** In a service with unusual weights, an instance with the usual weights can change the scale too. */
const ofAllPeers: TopicSource = ({ registration }) => [`all peers ${registration.name}`];

/** The facts that a view has asked for. A response is right only while they hold. It keeps no catalog alive. */
export class UsedPeers {
  readonly #weights = new Map<string, readonly Weights[]>();
  readonly #elections = new Map<string, readonly Environment[]>();

  get size(): number {
    return this.#weights.size + this.#elections.size;
  }

  among(visible: Visible): ServicePeers {
    return {
      weightsOf: memoize(this.#weights, (name) => findWeights(visible, name)),
      electionsOf: memoize(this.#elections, (name) => findElections(visible, name)),
    };
  }

  holdAmong(visible: Visible): boolean {
    const isSame = (known: readonly unknown[], now: readonly unknown[]): boolean =>
      known.length === now.length && known.every((each, at) => each === now[at]);
    for (const [name, known] of this.#weights) if (!isSame(known, findWeights(visible, name))) return false;
    for (const [name, known] of this.#elections) if (!isSame(known, findElections(visible, name))) return false;
    return true;
  }

  /** Returns the subscriptions that wake a query when one of the facts may have changed. */
  subscriptions(): Subscription[] {
    const names = new Set([...this.#weights.keys(), ...this.#elections.keys()]);
    return [...names].map((name) =>
      this.#weights.get(name)?.length
        ? { source: ofAllPeers, topic: `all peers ${name}` }
        : { source: ofPeers, topic: `peers ${name}` },
    );
  }
}
