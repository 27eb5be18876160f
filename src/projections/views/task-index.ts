import MiniSearch from 'minisearch';
import semver from 'semver';
import { longStep, type Sliced, slice } from '../../shared/base/slices.ts';
import type { ServiceNode } from '../../shared/model/dependencies.ts';
import type { CapabilityQuery } from '../../shared/model/service.ts';
import { never } from '../../shared/model/traffic.ts';
import { conditionOf } from '../../shared/replicated/conditions.ts';
import type { Instance } from '../../shared/replicated/machine.ts';
import type { Registration } from '../../shared/replicated/records.ts';
import { rankForAgents } from '../../shared/search/rank.ts';
import { searchedTextOf } from '../../shared/search/searched-text.ts';
import { termsOf, weightedTermsOf } from '../../shared/search/terms.ts';
import type { ReadonlyCatalog } from '../../state/registry/catalog/catalog.ts';
import type { ListedService } from '../../state/registry/catalog/listed-service.ts';
import { ServiceTable } from './service-table.ts';

/** The estimated heap that the index needs for each distinct term, and for each character of the indexed terms. */
const bytesPerTerm = 700;
const bytesPerCharacter = 6;

/** These are the usual parameters of BM25. MiniSearch's default `d` rewards every match, which favours long texts. */
const bm25 = { k: 1.2, b: 0.75, d: 0 };

/**
 * A document of the search index. It describes the instances of one service that have the same version, environment and
 * interface types.
 */
interface Offer {
  /** The id that `offerIdOf` returns for these instances. */
  readonly id: string;
  /** The search terms, separated by spaces. */
  readonly terms: string;
}

interface Indexed {
  /**
   * The catalog replaces this object whenever a registration or a status of the service changes, so a different object
   * means that the service must be indexed again.
   */
  readonly node: ServiceNode;
  readonly offers: readonly Offer[];
}

/** Returns those of a service's instances that the caller of a search reaches. */
type ReachedOf = (service: string, instances: readonly Instance[]) => readonly Instance[];

/**
 * A full-text index that ranks the services that are up by how well they fit a task, with BM25. It is brought up to
 * date with the catalog only when somebody searches.
 */
export class TaskIndex {
  readonly #index = new MiniSearch<Offer>({
    fields: ['terms'],
    tokenize: (terms) => terms.split(' '),
    processTerm: (term) => term,
  });
  readonly #services = new ServiceTable<Indexed>((_name, service, before) => this.#indexing(service, before));
  /**
   * The number of offers that contain each term. This map gives the number of terms cheaply, whereas MiniSearch would
   * visit all terms.
   */
  readonly #uses = new Map<string, number>();
  readonly #maxBytes: number;
  #characters = 0;

  /** @param maxBytes the memory limit of the index; beyond it, further services are indexed only by their names */
  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /** Indexes the services that have changed. */
  *updating(catalog: ReadonlyCatalog, revision: number): Sliced<{ value: TaskIndex; revision: number }> {
    yield* this.#services.following(catalog);
    return { value: this, revision };
  }

  *#indexing(service: ListedService | undefined, indexed: Indexed | undefined): Sliced<Indexed | undefined> {
    if (!service) {
      yield* this.#removing(indexed?.offers ?? []);
      return undefined;
    }
    const node = service.node();
    if (indexed?.node === node) return indexed;
    const described = new Map<string, Registration>();
    for (const instance of service.sorted()) {
      const { registration } = instance;
      const id = offerIdOf(registration);
      // A registration with a list of tools is preferred, because some instances may not have been asked for their
      // tools yet.
      if (rankOf(instance) !== never && !described.get(id)?.metadata.mcp_tools) described.set(id, registration);
      if (slice.isOver()) yield;
    }
    const before = new Map(indexed?.offers.map((offer) => [offer.id, offer]));
    const offers: Offer[] = [];
    for (const [id, registration] of described) {
      // The offer is removed and added again without a `yield` in between, so that no search can miss it.
      const old = before.get(id);
      if (old) this.#change(old, -1);
      before.delete(id);
      const isFull = bytesPerTerm * this.#uses.size + bytesPerCharacter * this.#characters > this.#maxBytes;
      const offer = { id, terms: termsOf(isFull ? service.name : searchedTextOf(registration)).join(' ') };
      this.#change(offer, 1);
      offers.push(offer);
      if (slice.isOver(longStep)) yield;
    }
    yield* this.#removing(before.values());
    return { node, offers };
  }

  *#removing(offers: Iterable<Offer>): Sliced<void> {
    for (const offer of offers) {
      this.#change(offer, -1);
      if (slice.isOver(longStep)) yield;
    }
  }

  #change(offer: Offer, change: 1 | -1): void {
    if (change > 0) this.#index.add(offer);
    else this.#index.remove(offer);
    this.#characters += change * offer.terms.length;
    for (const term of new Set(offer.terms.split(' '))) {
      const uses = (this.#uses.get(term) ?? 0) + change;
      if (uses > 0) this.#uses.set(term, uses);
      else this.#uses.delete(term);
    }
  }

  /**
   * Returns one instance of each of the best matching services. The instance is up, and is draining only if all other
   * matching instances are draining too.
   */
  *finding(
    catalog: ReadonlyCatalog,
    { task, limit, ...filter }: CapabilityQuery,
    reachedOf: ReachedOf = (_name, instances) => instances,
  ): Sliced<Instance[]> {
    const scores = yield* this.#scoring(task);
    const scoreOf = ({ registration }: Instance) => scores.get(offerIdOf(registration)) ?? 0;
    const isBetter = (one: Instance, other: Instance) =>
      (rankOf(other) - rankOf(one) ||
        scoreOf(one) - scoreOf(other) ||
        semver.compare(one.registration.version, other.registration.version)) > 0;
    const found: Instance[] = [];
    const seen = new Set<string>();
    for (const [id] of [...scores].sort((one, other) => other[1] - one[1] || (one[0] < other[0] ? -1 : 1))) {
      const name = id.slice(0, id.indexOf(' '));
      if (seen.has(name)) continue;
      seen.add(name);
      let best: Instance | undefined;
      for (const instance of reachedOf(name, yield* catalog.selectingOf(name, filter))) {
        if (rankOf(instance) !== never && scoreOf(instance) > 0 && (!best || isBetter(instance, best))) best = instance;
        if (slice.isOver()) yield;
      }
      if (best && found.push(best) === limit) break;
    }
    return found;
  }

  /**
   * Scores the offers for a task, one term at a time. MiniSearch cannot pause within a search, and with several terms
   * it would prefer many weak matches to one strong match.
   */
  *#scoring(task: string): Sliced<ReadonlyMap<string, number>> {
    const scores = new Map<string, number>();
    for (const [term, weight] of weightedTermsOf(task)) {
      const add = ({ id, score }: { id: string; score: number }) => {
        scores.set(id, (scores.get(id) ?? 0) + weight * score);
        // Rejecting every hit saves MiniSearch the work of sorting the results.
        return false;
      };
      this.#index.search(term, { filter: add, bm25 });
      if (slice.isOver(longStep)) yield;
    }
    return scores;
  }
}

function rankOf(instance: Instance): number {
  return rankForAgents(conditionOf(instance), instance.registration);
}

function offerIdOf({ name, version, interfaces, metadata }: Registration): string {
  return `${name} ${version} ${metadata.environment} ${Object.keys(interfaces)}`;
}
