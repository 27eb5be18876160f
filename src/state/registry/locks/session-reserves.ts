/**
 * Some programs keep data under sessions: Celery creates a session of a day for each result. Such a program can fill the quota
 * of sessions, and with it the quota of keys. So that elections go on, both quotas have two reserves on top of them.
 *
 * The reserve `short` is for a TTL of up to a minute, as Patroni, Vault and `consul lock` use. An election can also have a longer
 * TTL or none, but so can the sessions that have filled the quota. They differ in number, so the reserve `rare` is for a session
 * that has few similar ones. A short session can use it too, because a busy program can fill `short` with results of a minute.
 * A session in a reserve takes nothing from the quota, so the reserves cause no refusal.
 */

import {
  memoryOfSession,
  type Session,
  type SessionRequest,
  type SessionReserve,
} from '../../../shared/replicated/keys/sessions.ts';

/** A session lives for twice its TTL. */
const maxShortLifeMs = 2 * 60_000;
const maxSimilarSessions = 100;

/** A typical session takes 1.2 to 1.8 KB. */
const reserveBytes: Readonly<Record<SessionReserve, number>> = { short: 4 * 1024 ** 2, rare: 2 * 1024 ** 2 };

function isShort({ lifeMs }: SessionRequest): boolean {
  return lifeMs !== null && lifeMs <= maxShortLifeMs;
}

/** Similar sessions have this text in common. TTLs count as equal between two powers of two, because a program may compute them. */
export function kindOf({ creator, node, behavior, lifeMs }: SessionRequest): string {
  return JSON.stringify([creator, node.toLowerCase(), behavior, Math.clz32(lifeMs ?? 0)]);
}

/** Counts what the sessions use of the reserves. It derives everything from the sessions, so snapshots do not store it. */
export class SessionReserves {
  /** The number of sessions of each kind, in the quota and in the reserve together. */
  readonly #similar = new Map<string, number>();
  readonly #bytes: Record<SessionReserve, number> = { short: 0, rare: 0 };
  #sessions = 0;

  get used(): { readonly sessions: number; readonly bytes: number } {
    return { sessions: this.#sessions, bytes: this.#bytes.short + this.#bytes.rare };
  }

  /** Returns the reserve that has room for a new session, or `null` if the session must be refused. */
  findRoom(request: SessionRequest): SessionReserve | null {
    const bytes = memoryOfSession(request);
    return this.#listUsable(request, 1).find((each) => this.#bytes[each] + bytes <= reserveBytes[each]) ?? null;
  }

  /** Returns the reserves of the keys that the locks of an existing session may use. */
  forKeysOf(session: Session): readonly SessionReserve[] {
    return this.#listUsable(session, 0);
  }

  /** @param change is 1 when the session begins, and -1 when it ends */
  count(session: Session, change: 1 | -1): void {
    if (session.reserve) {
      this.#sessions += change;
      this.#bytes[session.reserve] += change * memoryOfSession(session);
    }
    const kind = kindOf(session);
    const similar = (this.#similar.get(kind) ?? 0) + change;
    if (similar > 0) this.#similar.set(kind, similar);
    else this.#similar.delete(kind);
  }

  #listUsable(session: SessionRequest, uncounted: number): SessionReserve[] {
    const usable: SessionReserve[] = isShort(session) ? ['short'] : [];
    const similar = (this.#similar.get(kindOf(session)) ?? 0) + uncounted;
    if (similar <= maxSimilarSessions) usable.push('rare');
    return usable;
  }
}
