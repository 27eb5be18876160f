import type { ServedOptions } from '../../../shared/model/service.ts';
import type { RegistryError } from '../../../shared/replicated/errors.ts';
import type { MemberContext } from '../../context/member-context.ts';
import { unavailable } from '../../log/call-errors.ts';
import type { ReplicatedLog } from '../../log/replicated-log.ts';
import type { Readiness } from '../readiness.ts';

/**
 * How long a write waits for the catch-up, once it is clear that other members can serve it. A member of an ordinary
 * cluster catches up in this time, so that a client with one address rarely needs a retry.
 */
const patienceMs = 700;

/**
 * Holds back clients' writes at a member that has restarted, until it has caught up. A member responds to a write only
 * when it has applied the whole log before it, which can take seconds. A write that was not forwarded can be refused
 * without any effect, and its client goes on to another member.
 */
export class ReturningMember {
  readonly #context: MemberContext;
  readonly #log: ReplicatedLog;
  readonly #readiness: Readiness;
  /** The term on the disk at the start. It is 0 at a member's first start. */
  readonly #storedTerm: number;
  #heldWrites = 0;
  /** All held writes wait for the same promise, so they continue in the order of their arrival. */
  #nextTick: Promise<void> | null = null;

  constructor(context: MemberContext, log: ReplicatedLog, readiness: Readiness) {
    this.#context = context;
    this.#log = log;
    this.#readiness = readiness;
    this.#storedTerm = context.standing.term;
  }

  /** The member's own writes have no client, and could not go to another member. */
  holdsBack({ client }: ServedOptions): boolean {
    return client !== undefined && (this.#isReturning || this.#heldWrites > 0);
  }

  get #isReturning(): boolean {
    return this.#log.caughtUpAtMs === null && this.#storedTerm > 0 && !this.#hasElectedLeader;
  }

  /**
   * Whether this member has voted for the leader since its start, as after a restart of the whole cluster. The other
   * members may then be just as far behind, so a refusal would not help the client.
   */
  get #hasElectedLeader(): boolean {
    const { term, leaderId, votedFor } = this.#context.raft.status();
    return term > this.#storedTerm && leaderId !== null && votedFor === leaderId;
  }

  /**
   * Resolves when the write may be sent. Without a leader, it waits as long as any write does.
   * @throws RegistryError `service_unavailable`
   */
  async admit(options: ServedOptions): Promise<void> {
    this.#heldWrites++;
    try {
      await this.#untilReturned(options);
    } finally {
      this.#heldWrites--;
    }
  }

  async #untilReturned(options: ServedOptions): Promise<void> {
    const caughtUp = this.#readiness.catchUp(options);
    let refuseAtMs = Number.POSITIVE_INFINITY;
    do {
      const nowMs = this.#context.nowMs();
      const hasLeader = this.#context.standing.leaderId !== null;
      refuseAtMs = hasLeader ? Math.min(refuseAtMs, nowMs + patienceMs) : Number.POSITIVE_INFINITY;
      if (nowMs >= refuseAtMs) throw catchingUp();
      await Promise.race([caughtUp, this.#tick()]);
    } while (this.#isReturning);
  }

  #tick(): Promise<void> {
    const { facilities, settings } = this.#context;
    this.#nextTick ??= new Promise((resolve) => {
      facilities.clock.after(settings.tickMs, () => {
        this.#nextTick = null;
        resolve();
      });
    });
    return this.#nextTick;
  }
}

function catchingUp(): RegistryError {
  return unavailable(
    'This member is catching up after its restart, and has not carried out the write. Use another member, or retry in a moment.',
  );
}
