/**
 * Acquiring a lock may exceed the quota of keys, so that a program which fills the store stops no election. A program can also
 * fill the store with locks, and so use up every reserve that its sessions have. The last reserve therefore gives each kind of
 * session only a few keys. Each member counts those keys for itself, and the command carries the resulting quota.
 */

import type { KeyOperation } from '../../shared/replicated/keys/keys.ts';
import type { Session } from '../../shared/replicated/keys/sessions.ts';
import { type KeyAmount, storesOnlyLocks } from '../../shared/replicated/keys/transactions.ts';
import { memoryOfEntry } from '../../state/registry/keys/sorted-entries.ts';
import { kindOf } from '../../state/registry/locks/session-reserves.ts';
import type { MemberContext } from '../context/member-context.ts';

/** Every lock has the share `any`, and each reserve that would admit its session adds a share. All shares are percentages. */
const shares = { any: 5, rare: 2.5, short: 5 } as const;

/** The last reserve lies above all others, and is open to the sessions that have few similar ones. */
const lastShare = 2.5;

/** One kind of session can take this part of the last reserve through one member. */
const partOfOneKind = 0.1;

type LockStep = Extract<KeyOperation, { verb: 'lock' | 'unlock' }>;

/** A key that has got the last reserve. It counts while a write of it is under way, and for as long as it exists. */
interface ReservedKey {
  readonly bytes: number;
  readonly writes: number;
}

export const locksIn = (operations: readonly KeyOperation[]): LockStep[] =>
  operations.filter((step): step is LockStep => step.verb === 'lock');

export class LockReserves {
  readonly #context: Pick<MemberContext, 'state'>;
  readonly #keysByKind = new Map<string, Map<string, ReservedKey>>();

  constructor(context: Pick<MemberContext, 'state'>) {
    this.#context = context;
  }

  /** Calls `write` with the quota that a transaction may fill. */
  async withQuota<T>(
    operations: readonly KeyOperation[],
    quota: KeyAmount,
    write: (raised: KeyAmount) => Promise<T>,
  ): Promise<T> {
    if (!storesOnlyLocks(operations)) return write(quota);
    const locks = locksIn(operations);
    const sessions = locks.map((step) => this.#context.state.sessions.find(step.session)?.session);
    const ordinary = raisedBy(quota, Math.min(...sessions.map((each) => this.#shareOf(each))));
    const kind = this.#wouldExceed(quota, locks) ? this.#rareKindOf(sessions) : undefined;
    if (kind === undefined || !this.#reserve(kind, locks, quota)) return write(ordinary);
    try {
      return await write(raisedBy(quota, shares.any + shares.rare + shares.short + lastShare));
    } finally {
      this.#count(kind, locks, -1);
      this.#forgetDeleted(kind);
    }
  }

  #shareOf(session: Session | undefined): number {
    const reserves = session ? this.#context.state.sessions.reserves.forKeysOf(session) : [];
    return reserves.reduce<number>((share, reserve) => share + shares[reserve], shares.any);
  }

  #wouldExceed(quota: KeyAmount, locks: readonly LockStep[]): boolean {
    const { used } = this.#context.state.keys;
    const bytes = locks.reduce((sum, step) => sum + memoryOfEntry(step), 0);
    return used.keys + locks.length > quota.keys || used.bytes + bytes > quota.bytes;
  }

  /** Returns the kind that all these sessions have, if it has few sessions. */
  #rareKindOf(sessions: readonly (Session | undefined)[]): string | undefined {
    const { reserves } = this.#context.state.sessions;
    const [kind, ...others] = new Set(
      sessions.map((each) => (each && reserves.forKeysOf(each).includes('rare') ? kindOf(each) : undefined)),
    );
    return others.length === 0 ? kind : undefined;
  }

  /** Counts the keys for their kind, and returns `false` if the kind has no room for them. One key always has room. */
  #reserve(kind: string, locks: readonly LockStep[], quota: KeyAmount): boolean {
    // The kind that was used least recently is reviewed too, so that kinds whose keys are gone do not pile up.
    const [oldest = kind] = this.#keysByKind.keys();
    for (const each of [oldest, kind]) this.#forgetDeleted(each);
    const wanted = new Map([...(this.#keysByKind.get(kind) ?? [])].map(([key, { bytes }]) => [key, bytes]));
    for (const step of locks) wanted.set(step.key, memoryOfEntry(step));
    const bytes = [...wanted.values()].reduce((sum, each) => sum + each, 0);
    const part = (lastShare / 100) * partOfOneKind;
    if (wanted.size > 1 && (wanted.size > part * quota.keys || bytes > part * quota.bytes)) return false;
    this.#count(kind, locks, 1);
    return true;
  }

  #count(kind: string, locks: readonly LockStep[], change: 1 | -1): void {
    const keys = this.#keysByKind.get(kind) ?? new Map<string, ReservedKey>();
    this.#keysByKind.set(kind, keys);
    for (const step of locks)
      keys.set(step.key, { bytes: memoryOfEntry(step), writes: (keys.get(step.key)?.writes ?? 0) + change });
  }

  /** This also moves the kind to the end of the map. */
  #forgetDeleted(kind: string): void {
    const exists = (key: string): boolean => this.#context.state.keys.select({ key, isPrefix: false }).length > 0;
    const kept = [...(this.#keysByKind.get(kind) ?? [])].filter(([key, { writes }]) => writes > 0 || exists(key));
    this.#keysByKind.delete(kind);
    if (kept.length > 0) this.#keysByKind.set(kind, new Map(kept));
  }
}

function raisedBy({ keys, bytes }: KeyAmount, share: number): KeyAmount {
  return { keys: keys + Math.ceil((keys * share) / 100), bytes: bytes + Math.ceil((bytes * share) / 100) };
}
