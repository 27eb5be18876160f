import { names } from '../../model/advice/advice-text.ts';
import { RegistryError } from '../../model/errors.ts';
import type { Command } from '../../model/machine.ts';
import { memberIds } from '../../raft/membership.ts';
import type { NodeId, RaftStatus } from '../../raft/types.ts';
import { firstLevel, levelOf } from '../../registry/levels.ts';

export interface LevelHost {
  raft(): Pick<RaftStatus, 'role' | 'termOpened' | 'membership'>;
  /** Of the state. */
  featureLevel(): number;
  /** What a running member supports, this one included; `null` if it does not run, or is not known to. */
  supportedBy(id: NodeId): number | null;
  propose(command: Command): void;
}

/**
 * Decides when the feature level rises (`src/registry/levels.ts`). A member that does not run counts as one of the first release:
 * it may be replaced by an older one. Members that do not vote yet count too, because they can vote before the entry is applied.
 */
export class LevelKeeper {
  readonly #host: LevelHost;

  constructor(host: LevelHost) {
    this.#host = host;
  }

  #supported(): readonly (readonly [NodeId, number])[] {
    return memberIds(this.#host.raft().membership).map((id) => [id, this.#host.supportedBy(id) ?? 0]);
  }

  /** The level that all members support, if it is higher than that of the state; otherwise `undefined`. */
  get next(): number | undefined {
    const common = Math.min(...this.#supported().map(([, level]) => level));
    return common > this.#host.featureLevel() ? common : undefined;
  }

  /** Whether this member's release can apply the log. Members of the first releases do not report their level. */
  canApplyLog(id: NodeId): boolean {
    return Math.max(firstLevel, this.#host.supportedBy(id) ?? 0) >= this.#host.featureLevel();
  }

  /** @throws RegistryError for a command that a member may not know yet */
  check(command: Command): void {
    const level = levelOf(command);
    if (level <= this.#host.featureLevel()) return;
    const older = this.#supported().flatMap(([id, supported]) => (supported < level ? [id] : []));
    throw new RegistryError(
      'service_unavailable',
      `This feature works when all members run a release that has it.${older.length > 0 ? ` Upgrade and start ${names(older)}.` : ' Retry in a moment.'}`,
      { retryAfterSeconds: 1 },
    );
  }

  /** Raises the level while this member leads. */
  tick(): void {
    const { role, termOpened } = this.#host.raft();
    if (role !== 'leader' || !termOpened) return;
    const { next } = this;
    if (next !== undefined) this.#host.propose({ type: 'raise-level', featureLevel: next });
  }
}
