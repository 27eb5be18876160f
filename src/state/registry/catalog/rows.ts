import type { LazyList } from '../../../shared/base/lazy-list.ts';
import type { InstanceHeader } from '../../../shared/replicated/instance-header.ts';
import { storedPresumptions } from '../../../shared/replicated/records.ts';
import { RowChanges } from './change-marks.ts';
import type { PackedRegistration } from './packed-registration.ts';
import type { Renewal } from './renewal.ts';

/** A copy of one row. It does not follow later changes. */
export type Row = InstanceHeader<PackedRegistration>;

/** The fields of an instance besides its registration and its six numbers. */
export type RowState = Omit<InstanceHeader, 'registration' | keyof typeof column>;

export const column = {
  leaseId: 0,
  registeredAtMs: 1,
  lastHeartbeatMs: 2,
  leaseRenewedAtMs: 3,
  lastHeartbeatIndex: 4,
  revision: 5,
} as const;
export const numbersPerRow = 6;

/** Pages are small, because a heartbeat may have to copy its page first. */
export const rowsPerPage = 64;

const copyOfState = ({ status, presumed, maintenance, checks, leaderToken }: RowState): Required<RowState> => ({
  status,
  presumed,
  maintenance,
  checks,
  leaderToken,
});

/** Most rows have one of these states, and share its object. */
const plainStates: readonly RowState[] = [
  ...(['up', 'unhealthy', 'unknown'] as const).map((status) => copyOfState({ status })),
  ...storedPresumptions.map((presumed) => copyOfState({ status: 'unknown', presumed })),
];

/** A routine instance changes between these two states (`routine.ts`). */
export const simplyUp = stateOf({ status: 'up' });
export const presumedUp = stateOf({ status: 'unknown', presumed: 'up' });

function stateOf(state: RowState): RowState {
  if (!state.maintenance && !state.checks && state.leaderToken === undefined)
    for (const plain of plainStates)
      if (plain.status === state.status && plain.presumed === state.presumed) return plain;
  return copyOfState(state);
}

// A new field of the state fails to compile here. Test it in `stateOf`, where a plain state would drop it, and then list it.
null as unknown as keyof RowState satisfies 'status' | 'presumed' | 'maintenance' | 'checks' | 'leaderToken';

/** Whether no filter can tell two states apart. */
function isSelectedAlike(one: RowState | undefined, other: RowState): boolean {
  return (
    one?.status === other.status &&
    one.presumed === other.presumed &&
    one.maintenance?.draining === other.maintenance?.draining &&
    one.leaderToken === other.leaderToken
  );
}

function rejectFreeSlot(slot: number): never {
  throw new Error(`Slot ${slot} has no row.`);
}

interface Page {
  /** A page from an earlier generation than that of its table belongs to a frozen view, and must not change. */
  readonly generation: number;
  readonly numbers: Float64Array;
  readonly registrations: (PackedRegistration | undefined)[];
  readonly states: (RowState | undefined)[];
}

/** @param first the position of the row's first number */
export function rowOf(registration: PackedRegistration, state: RowState, numbers: Float64Array, first: number): Row {
  return {
    registration,
    status: state.status,
    presumed: state.presumed,
    maintenance: state.maintenance,
    checks: state.checks,
    leaderToken: state.leaderToken,
    leaseId: numbers[first + column.leaseId] as number,
    registeredAtMs: numbers[first + column.registeredAtMs] as number,
    lastHeartbeatMs: numbers[first + column.lastHeartbeatMs] as number,
    leaseRenewedAtMs: numbers[first + column.leaseRenewedAtMs] as number,
    lastHeartbeatIndex: numbers[first + column.lastHeartbeatIndex] as number,
    revision: numbers[first + column.revision] as number,
  } satisfies Required<Row>;
}

/** Reads rows by their slots. The caller must know that a slot is in use. */
export class RowReader {
  protected readonly pages: Page[];

  constructor(pages: Page[] = []) {
    this.pages = pages;
  }

  registrationAt(slot: number): PackedRegistration {
    return this.pageOf(slot).registrations[slot % rowsPerPage] ?? rejectFreeSlot(slot);
  }

  stateAt(slot: number): RowState {
    return this.pageOf(slot).states[slot % rowsPerPage] ?? rejectFreeSlot(slot);
  }

  leaseIdAt(slot: number): number {
    return this.pageOf(slot).numbers[(slot % rowsPerPage) * numbersPerRow + column.leaseId] as number;
  }

  revisionAt(slot: number): number {
    return this.pageOf(slot).numbers[(slot % rowsPerPage) * numbersPerRow + column.revision] as number;
  }

  at(slot: number): Row {
    const { numbers, registrations, states } = this.pageOf(slot);
    const position = slot % rowsPerPage;
    const state = states[position] ?? rejectFreeSlot(slot);
    return rowOf(registrations[position] as PackedRegistration, state, numbers, position * numbersPerRow);
  }

  /** Copies the numbers of a row into a list, from this position on. */
  copyNumbers(slot: number, target: Float64Array, position: number): void {
    const { numbers } = this.pageOf(slot);
    const first = (slot % rowsPerPage) * numbersPerRow;
    for (let at = 0; at < numbersPerRow; at++) target[position + at] = numbers[first + at] as number;
  }

  /** Returns a view that later changes do not affect. */
  frozen(): RowReader {
    return this;
  }

  protected pageOf(slot: number): Page {
    return this.pages[(slot / rowsPerPage) | 0] as Page;
  }
}

/** What an index needs to follow a table (`row-follower.ts`). */
export type FollowedRows = RowReader & Pick<Rows, 'changes' | 'slots' | 'has'>;

/**
 * A table of instances in columns. A row keeps its slot until it is removed, and a later row gets that slot. The pages
 * are copy-on-write, so a snapshot or a long search can read one consistent state in slices.
 */
export class Rows extends RowReader {
  #slots = 0;
  readonly #free: number[] = [];
  #generation = 0;
  /** The view that readers share until the next change. */
  #frozen: RowReader | null = null;
  #changes: RowChanges | undefined;

  /** The changes are recorded from the first use of this property on. */
  get changes(): RowChanges {
    this.#changes ??= new RowChanges();
    return this.#changes;
  }

  /** The number of slots, including the free ones. */
  get slots(): number {
    return this.#slots;
  }

  has(slot: number): boolean {
    return this.pageOf(slot).states[slot % rowsPerPage] !== undefined;
  }

  get size(): number {
    return this.#slots - this.#free.length;
  }

  /** Returns the slot of the new row. Slots ascend from 0 as long as no row is removed. */
  add(instance: InstanceHeader, registration: PackedRegistration): number {
    const slot = this.#takeSlot();
    this.write(slot, instance, registration);
    return slot;
  }

  /** Works like `add` for a row whose numbers begin at the position `first` of a list. */
  addColumns(registration: PackedRegistration, state: RowState, from: Float64Array, first: number): number {
    const slot = this.#takeSlot();
    const { numbers, registrations, states } = this.#writablePageOf(slot);
    const position = slot % rowsPerPage;
    registrations[position] = registration;
    states[position] = state;
    this.#changes?.note(slot, true);
    for (let at = 0; at < numbersPerRow; at++) numbers[position * numbersPerRow + at] = from[first + at] as number;
    return slot;
  }

  /** Works like `add` for a row of another table. */
  addFrom(other: Rows, slot: number): number {
    const first = (slot % rowsPerPage) * numbersPerRow;
    return this.addColumns(other.registrationAt(slot), other.stateAt(slot), other.pageOf(slot).numbers, first);
  }

  #takeSlot(): number {
    const slot = this.#free.pop() ?? this.#slots++;
    if (slot === this.pages.length * rowsPerPage) {
      this.pages.push({
        generation: this.#generation,
        numbers: new Float64Array(rowsPerPage * numbersPerRow),
        registrations: new Array(rowsPerPage),
        states: new Array(rowsPerPage),
      });
    }
    return slot;
  }

  write(slot: number, instance: InstanceHeader, registration: PackedRegistration): void {
    const { numbers, registrations, states } = this.#writablePageOf(slot);
    const position = slot % rowsPerPage;
    const first = position * numbersPerRow;
    const isOther = registrations[position] !== registration;
    const isNewer = numbers[first + column.revision] !== instance.revision;
    if (isOther || isNewer || !isSelectedAlike(states[position], instance)) this.#changes?.note(slot, isOther);
    registrations[position] = registration;
    states[position] = stateOf(instance);
    numbers[first + column.leaseId] = instance.leaseId;
    numbers[first + column.registeredAtMs] = instance.registeredAtMs;
    numbers[first + column.revision] = instance.revision;
    this.renew(slot, instance);
  }

  renew(slot: number, renewal: Renewal): void {
    const { numbers } = this.#writablePageOf(slot);
    const first = (slot % rowsPerPage) * numbersPerRow;
    numbers[first + column.lastHeartbeatMs] = renewal.lastHeartbeatMs;
    numbers[first + column.leaseRenewedAtMs] = renewal.leaseRenewedAtMs;
    numbers[first + column.lastHeartbeatIndex] = renewal.lastHeartbeatIndex;
  }

  /** Gives a row a routine state, and renews its lease. Only a heartbeat makes a row `up`. */
  changeState(slot: number, state: RowState, revision: number, renewal: Renewal): void {
    const { numbers, states } = this.#writablePageOf(slot);
    const first = (slot % rowsPerPage) * numbersPerRow;
    states[slot % rowsPerPage] = state;
    this.#changes?.note(slot, false);
    numbers[first + column.revision] = revision;
    numbers[first + column.leaseRenewedAtMs] = renewal.leaseRenewedAtMs;
    numbers[first + column.lastHeartbeatIndex] = renewal.lastHeartbeatIndex;
    if (state === simplyUp) numbers[first + column.lastHeartbeatMs] = renewal.lastHeartbeatMs;
  }

  remove(slot: number): void {
    const { registrations, states } = this.#writablePageOf(slot);
    // Two later rows would share a slot that is freed twice.
    if (!states[slot % rowsPerPage]) rejectFreeSlot(slot);
    registrations[slot % rowsPerPage] = undefined;
    states[slot % rowsPerPage] = undefined;
    this.#free.push(slot);
    this.#changes?.note(slot, true);
  }

  /** Returns the rows of a table from which none was removed, in the order in which they were added. */
  all(): RowList {
    if (this.#free.length > 0) throw new Error('A table with free slots cannot list its rows.');
    return new RowList(this);
  }

  override frozen(): RowReader {
    if (!this.#frozen) this.#generation++;
    this.#frozen ??= new RowReader(this.pages.slice());
    return this.#frozen;
  }

  #writablePageOf(slot: number): Page {
    this.#frozen = null;
    const page = this.pageOf(slot);
    if (page.generation === this.#generation) return page;
    const copy = {
      generation: this.#generation,
      numbers: page.numbers.slice(),
      registrations: page.registrations.slice(),
      states: page.states.slice(),
    };
    this.pages[Math.floor(slot / rowsPerPage)] = copy;
    return copy;
  }
}

/** The rows of a table without free slots. A reader that knows this class can take them without a header for each. */
export class RowList implements LazyList<Row> {
  readonly rows: Rows;
  readonly length: number;

  constructor(rows: Rows) {
    this.rows = rows;
    this.length = rows.size;
  }

  *[Symbol.iterator](): Iterator<Row> {
    for (let slot = 0; slot < this.length; slot++) yield this.rows.at(slot);
  }
}
