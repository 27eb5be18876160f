import { matchesHeader } from '../../projections/history/watching.ts';
import type { ClaimChange } from '../../projections/roster/stored-claims.ts';
import type { VisibleFilter } from '../../shared/replicated/queries/visible-filter.ts';
import type { MemberContext } from '../context/member-context.ts';
import { changesOfClaims, claimsOn } from './claims.ts';
import { ChosenRegions } from './regions/chosen-regions.ts';
import type { Watch } from './watch.ts';

/**
 * Tracks which claims the client of one watch or long poll knows. A client learns them only from records, so it misses a claim
 * that ends without an event, or that changes with an event which its filter hides.
 */
export class FollowedClaims {
  readonly #context: MemberContext;
  readonly #watch: Watch;
  readonly #filter: VisibleFilter;
  /** The client knows the claims as they were at this revision, except those in `#known`. */
  #revision: number;
  /** The claims that the client has, as a text. */
  readonly #known = new Map<string, string>();
  /** The services whose claims may differ from those of the client. */
  readonly #doubted = new Set<string>();

  /**
   * @param isCurrent whether the client can be taken to have the present claims. An end without an event takes no revision,
   * so the revision of the watch does not tell whether the client has seen such an end
   */
  constructor(context: MemberContext, watch: Watch, isCurrent: boolean) {
    this.#context = context;
    this.#watch = watch;
    this.#filter = watch.filter;
    this.#revision = watch.position;
    const { services } = watch.filter;
    for (const service of services ?? context.state.rosters.claims.changes.keys()) {
      const hasChanged = this.#hasChanged(service);
      if (hasChanged && !isCurrent) this.#doubted.add(service);
      else if (hasChanged || services) this.#known.set(service, this.#claimsOn(service).join());
    }
  }

  /** Call this before the client gets the whole state again. */
  reset(): void {
    this.#revision = this.#watch.position;
    this.#known.clear();
    this.#doubted.clear();
  }

  /** Call this for each record that the client gets. */
  sent(service: string, claims: readonly string[]): void {
    // A watch of all services remembers only those with several environments, which saves memory.
    const isRemembered = claims.length > 1 || this.#known.has(service);
    if (isRemembered || this.#context.state.rosters.claims.changes.has(service))
      this.#known.set(service, claims.join());
  }

  isOutdated(service: string): boolean {
    const known = this.#known.get(service);
    return known === undefined ? this.#hasChanged(service) : known !== this.#claimsOn(service).join();
  }

  /** Returns whether the client has a record with outdated claims. Call it after the events that the watch has taken. */
  hasOutdatedRecord(): boolean {
    for (const service of this.#watch.takeClaimNews()) this.#doubted.add(service);
    if (this.#watch.isBehind) return false;
    for (const service of this.#doubted) {
      // An event that is still on its way will probably carry the claims.
      if (this.#changesOf(service).some(({ revision }) => revision > this.#watch.position)) continue;
      this.#doubted.delete(service);
      if (this.isOutdated(service) && this.#hasRecordOf(service)) return true;
    }
    return false;
  }

  #hasChanged(service: string): boolean {
    const since = this.#revision;
    return this.#changesOf(service).some(({ revision, endedAfter }) => revision > since || endedAfter >= since);
  }

  #hasRecordOf(service: string): boolean {
    for (const catalog of new ChosenRegions(this.#context.state, this.#filter).catalogs)
      for (const header of catalog.service(service)?.headers() ?? [])
        if (matchesHeader(header, this.#filter)) return true;
    return false;
  }

  #claimsOn(service: string): readonly string[] {
    return claimsOn(this.#context, service, this.#filter.visibility, this.#filter.datacenter);
  }

  #changesOf(service: string): readonly ClaimChange[] {
    return changesOfClaims(this.#context, service, this.#filter.visibility);
  }
}
