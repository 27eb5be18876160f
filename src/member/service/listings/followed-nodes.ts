/**
 * Keeps a listing of all nodes up to date, whatever its filter is. Its view builds the response from parts, each of which has
 * the instances of a few whole nodes. After a change, the view gets only the parts with a changed instance again.
 *
 * A crowded bucket of nodes is split into one part for each row. What a view shows of an instance depends only on that
 * instance and on the first instance of its node, so the view gets the changed rows together with those first rows.
 */

import { type Sliced, slice } from '../../../shared/base/slices.ts';
import type { NodeParts, PartedView, ServicePeers } from '../../../shared/model/consul/compat-service.ts';
import { byNode } from '../../../shared/model/consul/instance-indexes.ts';
import type { IndexOrigin } from '../../../shared/replicated/consul/indexes.ts';
import type { Instance } from '../../../shared/replicated/machine.ts';
import type { Visibility } from '../../../shared/replicated/queries/visible-filter.ts';
import type { ReadonlyCatalog } from '../../../state/registry/catalog/catalog.ts';
import { presentMark } from '../../../state/registry/catalog/change-marks.ts';
import type { Row, RowReader } from '../../../state/registry/catalog/rows.ts';
import { rowIndexOf } from './indexed-rows.ts';
import { collectingVisible, fixedRows } from './listed-instances.ts';
import { UsedPeers, type Visible } from './service-peers.ts';

/** A bucket with more rows is split, and stays so until it is empty. */
const crowdedRows = 64;

/** The estimated overhead of the part of a single row. */
const bytesPerRowPart = 150;

/** The number of a bucket is that of its part, so the parts of single rows have negative numbers. */
const partOfSlot = (slot: number): number => -1 - slot;

const byLease = (one: Row, other: Row): number => one.leaseId - other.leaseId;

/** What the steps of one update share. */
interface Update {
  readonly visibility: Visibility | undefined;
  readonly origin: IndexOrigin;
  readonly peers: ServicePeers;
  /** The slots that have changed since the last update. */
  readonly changed: ReadonlySet<number>;
  /** The changed slots whose own parts have not been set again. */
  readonly outdated: Set<number>;
}

export class FollowedNodes<T> {
  readonly peers = new UsedPeers();
  readonly #parts: NodeParts<T>;
  readonly #regions: readonly FollowedRegion<T>[];

  /** @param regions the number of catalogs that each update gets */
  constructor(view: PartedView<T>, regions: number) {
    this.#parts = view.newParts();
    this.#regions = Array.from(
      { length: regions },
      (_, at) => new FollowedRegion(view, this.#parts, (part) => part * regions + at),
    );
  }

  get bytes(): number {
    return this.#regions.reduce((sum, { bytes }) => sum + bytes, this.#parts.bytes);
  }

  /** Returns false if the parts must be built anew, for example because a snapshot has replaced a catalog. */
  canFollow(visible: Visible): boolean {
    const { catalogs } = visible;
    return (
      catalogs.length === this.#regions.length &&
      catalogs.every((catalog, at) => this.#regions[at]?.hasFollowed(catalog)) &&
      this.peers.holdAmong(visible)
    );
  }

  /** Returns the response for the state at the first step. Only one update may run at a time. */
  *updating(visible: Visible, origin: IndexOrigin): Sliced<T> {
    const shared = { visibility: visible.visibility, origin, peers: this.peers.among(visible) };
    const updates = visible.catalogs.flatMap((catalog, at) => this.#regions[at]?.beginUpdate(catalog, shared) ?? []);
    for (const update of updates) yield* update;
    return yield* this.#parts.joining();
  }
}

/** Sets the parts that have the nodes of one region. */
class FollowedRegion<T> {
  readonly #view: PartedView<T>;
  readonly #parts: NodeParts<T>;
  readonly #numberOf: (part: number) => number;
  /** For each split bucket, the slots of the first instances of its nodes. */
  readonly #firstsOf = new Map<number, readonly number[]>();
  readonly #slotsWithParts = new Set<number>();
  /** The parts have all changes up to this mark. It is absent until the first update has ended. */
  #mark: number | undefined;

  /** @param numberOf gives a part a number that no other region uses */
  constructor(view: PartedView<T>, parts: NodeParts<T>, numberOf: (part: number) => number) {
    this.#view = view;
    this.#parts = parts;
    this.#numberOf = numberOf;
  }

  get bytes(): number {
    return bytesPerRowPart * this.#slotsWithParts.size;
  }

  hasFollowed({ rows }: ReadonlyCatalog): boolean {
    return (this.#mark ?? 0) >= rows.changes.all.first;
  }

  /** Fixes the rows at once, so that later changes do not affect the work that it returns. */
  beginUpdate(catalog: ReadonlyCatalog, shared: Omit<Update, 'changed' | 'outdated'>): Sliced<void> {
    const changed = this.#mark === undefined ? [] : catalog.rows.changes.all.since(this.#mark);
    const update: Update = {
      ...shared,
      changed: new Set(changed),
      outdated: new Set(changed.filter((slot) => this.#slotsWithParts.has(slot))),
    };
    const buckets = this.#changedBuckets(catalog, changed);
    const total = buckets.reduce((sum, [, { length }]) => sum + length, 0);
    const steps = buckets.map(([bucket, slots]) =>
      (slots.length > crowdedRows && this.#parts.settingEach) || this.#firstsOf.has(bucket)
        ? this.#settingSplit(bucket, slots, catalog.rows.frozen(), update)
        : this.#settingWhole(bucket, fixedRows(catalog, slots, total), update),
    );
    return this.#updating(steps, update, presentMark());
  }

  *#updating(steps: readonly Sliced<void>[], update: Update, mark: number): Sliced<void> {
    for (const step of steps) {
      yield* step;
      if (slice.isOver()) yield;
    }
    for (const slot of update.outdated) {
      this.#slotsWithParts.delete(slot);
      yield* this.#setting(partOfSlot(slot), [], update);
      if (slice.isOver()) yield;
    }
    this.#mark = mark;
  }

  #setting(part: number, instances: readonly Instance[], { origin, peers }: Update): Sliced<void> {
    return this.#parts.setting(this.#numberOf(part), instances, origin, peers);
  }

  *#settingWhole(bucket: number, given: Iterable<Row>, update: Update): Sliced<void> {
    const rows = [...given];
    const shown = this.#view.mayShowAny(rows) ? rows.sort(byLease) : [];
    yield* this.#setting(bucket, yield* collectingVisible([shown], update.visibility), update);
  }

  *#settingSplit(bucket: number, slots: readonly number[], rows: RowReader, update: Update): Sliced<void> {
    const known = this.#firstsOf.get(bucket);
    if (!known) yield* this.#setting(bucket, [], update);
    else if (slots.length > 0 && !known.some((slot) => update.changed.has(slot))) {
      const changed = slots.filter((slot) => update.changed.has(slot));
      const firsts = yield* this.#settingRows([...known, ...changed], rows, update);
      if (firsts.join() === known.join()) return;
    }
    const firsts = yield* this.#settingRows(slots, rows, update);
    if (slots.length > 0) this.#firstsOf.set(bucket, firsts);
    else this.#firstsOf.delete(bucket);
  }

  /** @returns the slots of the instances that are the first of their nodes */
  *#settingRows(slots: readonly number[], rows: RowReader, update: Update): Sliced<readonly number[]> {
    const slotsByLease = new Map(slots.map((slot) => [rows.leaseIdAt(slot), slot]));
    const slotOf = ({ leaseId }: Instance): number => slotsByLease.get(leaseId) as number;
    const instances = yield* collectingVisible([slots.map((slot) => rows.at(slot)).sort(byLease)], update.visibility);
    for (const slot of instances.map(slotOf)) {
      this.#slotsWithParts.add(slot);
      update.outdated.delete(slot);
    }
    const partOf = (instance: Instance): number => this.#numberOf(partOfSlot(slotOf(instance)));
    const setting = this.#parts.settingEach?.(partOf, instances, update.origin, update.peers);
    return setting ? (yield* setting).map(slotOf) : [];
  }

  #changedBuckets(catalog: ReadonlyCatalog, changed: readonly number[]): [bucket: number, slots: number[]][] {
    const index = rowIndexOf(catalog, this.#view.nodeIndex ?? byNode);
    const { lookup } = this.#view;
    const narrowing = lookup && rowIndexOf(catalog, lookup.index);
    const isWanted = lookup && narrowing?.testFor(lookup.key);
    const buckets =
      this.#mark !== undefined
        ? index.bucketsSince(this.#mark, changed)
        : lookup && narrowing
          ? index.bucketsSince(Number.POSITIVE_INFINITY, narrowing.slotsWith(lookup.key))
          : index.bucketsSince(0, []);
    return [...buckets].map((bucket) => [bucket, index.slotsIn(bucket).filter(isWanted ?? always)]);
  }
}

const always = (): boolean => true;
