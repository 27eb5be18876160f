/**
 * Keeps a listing of all nodes up to date, whatever its filter is. Its view builds the response from parts, each of which has
 * the instances of a few whole nodes. After a change, the view gets only the parts with a changed instance again.
 */

import { type Sliced, slice } from '../../../shared/base/slices.ts';
import type { NodeParts, PartedView } from '../../../shared/model/consul/compat-service.ts';
import { byNode } from '../../../shared/model/consul/instance-indexes.ts';
import type { IndexOrigin } from '../../../shared/replicated/consul/indexes.ts';
import type { Visibility } from '../../../shared/replicated/queries/visible-filter.ts';
import type { ReadonlyCatalog } from '../../../state/registry/catalog/catalog.ts';
import { presentMark } from '../../../state/registry/catalog/change-marks.ts';
import type { Row } from '../../../state/registry/catalog/rows.ts';
import { rowIndexOf } from './indexed-rows.ts';
import { collectingVisible, fixedRows } from './listed-instances.ts';
import { UsedPeers } from './service-peers.ts';

export class FollowedNodes<T> {
  readonly peers = new UsedPeers();
  readonly #view: PartedView<T>;
  readonly #parts: NodeParts<T>;
  /** The parts have all changes up to this mark. It is absent until the first update has ended. */
  #mark: number | undefined;

  constructor(view: PartedView<T>) {
    this.#view = view;
    this.#parts = view.newParts();
  }

  get bytes(): number {
    return this.#parts.bytes;
  }

  /** Returns false if the parts must be built anew, for example because a snapshot has replaced the catalog. */
  canFollow(catalog: ReadonlyCatalog, visibility: Visibility | undefined): boolean {
    const isOfCatalog = (this.#mark ?? 0) >= catalog.rows.changes.all.first;
    return isOfCatalog && this.peers.holdAmong({ catalogs: [catalog], visibility });
  }

  /** Returns the response for the state at the first step. Only one update may run at a time. */
  *updating(catalog: ReadonlyCatalog, visibility: Visibility | undefined, origin: IndexOrigin): Sliced<T> {
    const changed = this.#changedParts(catalog);
    const mark = presentMark();
    const peers = this.peers.among({ catalogs: [catalog], visibility });
    for (const [part, rowsOfPart] of changed) {
      const rows = [...rowsOfPart];
      const shown = this.#view.mayShowAny(rows) ? rows.sort((one, other) => one.leaseId - other.leaseId) : [];
      const instances = yield* collectingVisible([shown], visibility);
      yield* this.#parts.setting(part, instances, origin, peers);
      if (slice.isOver()) yield;
    }
    this.#mark = mark;
    return yield* this.#parts.joining();
  }

  /** Fixes the rows of the changed parts, so that later changes do not affect them. */
  #changedParts(catalog: ReadonlyCatalog): (readonly [part: number, rows: Iterable<Row>])[] {
    const index = rowIndexOf(catalog, byNode);
    const { lookup } = this.#view;
    const narrowing = lookup && rowIndexOf(catalog, lookup.index);
    const isWanted = lookup && narrowing?.testFor(lookup.key);
    const parts =
      this.#mark !== undefined
        ? index.bucketsSince(this.#mark, catalog.rows.changes.all.since(this.#mark))
        : lookup && narrowing
          ? index.bucketsSince(Number.POSITIVE_INFINITY, narrowing.slotsWith(lookup.key))
          : index.bucketsSince(0, []);
    const slotsByPart = [...parts].map((part) => [part, index.slotsIn(part).filter(isWanted ?? always)] as const);
    const total = slotsByPart.reduce((sum, [, { length }]) => sum + length, 0);
    return slotsByPart.map(([part, slots]) => [part, fixedRows(catalog, slots, total)]);
  }
}

const always = (): boolean => true;
