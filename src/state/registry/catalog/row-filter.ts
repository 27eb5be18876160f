import { servesInState } from '../../../shared/replicated/conditions.ts';
import { unpackRegistration } from '../../../shared/replicated/instance-header.ts';
import type { InstanceFilter } from '../../../shared/replicated/queries/catalog-queries.ts';
import { hasMetadata, matchesOwn, matchesShared } from '../../../shared/replicated/queries/filters.ts';
import type { PackedRegistration } from './packed-registration.ts';
import { type Profile, profileKeys } from './profiles.ts';
import type { RowState } from './rows.ts';

/**
 * Tests rows as `matches` tests instances. Neighbouring rows usually share their profile and their metadata, so each of
 * these is tested once. Only a condition on metadata that no profile has makes the filter parse a registration.
 */
export class RowFilter {
  readonly #filter: InstanceFilter;
  readonly #ofProfile: InstanceFilter;
  /** The texts that the metadata of each match contains, for the keys that no profile has. */
  readonly #needles: readonly string[] = [];
  #profile: Profile | undefined;
  #profileMatches = false;
  #end: string | undefined;
  #endMatches = false;

  constructor(filter: InstanceFilter) {
    this.#filter = filter;
    this.#ofProfile = filter;
    if (!filter.metadata) return;
    const conditions = Object.entries(filter.metadata);
    this.#ofProfile = { ...filter, metadata: Object.fromEntries(conditions.filter(([key]) => profileKeys.has(key))) };
    this.#needles = conditions
      .filter(([key]) => !profileKeys.has(key))
      .map(([, value]) => JSON.stringify(String(value)).slice(1, -1));
  }

  matches(registration: PackedRegistration, state: RowState): boolean {
    const status = this.#filter.status === 'serving' && servesInState(state) ? 'serving' : state.status;
    if (!matchesOwn(registration, status, state.leaderToken !== undefined, this.#filter)) return false;
    if (registration.profile !== this.#profile) {
      this.#profile = registration.profile;
      this.#profileMatches = matchesShared(registration.profile, this.#ofProfile);
    }
    return this.#profileMatches && (this.#needles.length === 0 || this.#hasMetadata(registration));
  }

  #hasMetadata(registration: PackedRegistration): boolean {
    const text = registration.end || registration.middle;
    if (text !== this.#end) {
      this.#end = text;
      this.#endMatches =
        this.#needles.every((needle) => text.includes(needle)) &&
        hasMetadata(unpackRegistration(registration).metadata, this.#filter.metadata ?? {});
    }
    return this.#endMatches;
  }
}
