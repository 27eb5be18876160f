import { memberIds } from '../../consensus/raft/membership.ts';
import type { NodeId } from '../../consensus/raft/types.ts';
import { names } from '../../shared/model/advice/advice-text.ts';
import type { Command } from '../../shared/replicated/machine.ts';
import { levelOf } from '../../state/registry/levels.ts';
import type { MemberContext, Reports } from '../context/member-context.ts';
import { allowsCommand, neededLevelOf } from '../context/running-level.ts';
import { unavailable } from '../log/call-errors.ts';
import type { FoundingDriver } from './founding-driver.ts';

/**
 * Decides when the feature level rises (`src/shared/replicated/feature-levels.ts`). A stopped member blocks the rise, because it may
 * come back with an older release. Members that do not vote yet count too, because they may get a vote before the entry
 * is applied. Only the rise to `lowestRunningLevel` waits for nobody, because a member below that level is refused anyway.
 */
export class LevelKeeper {
  readonly #context: MemberContext;
  readonly #reports: Reports;
  readonly #founding: FoundingDriver;

  constructor(context: MemberContext, reports: Reports, founding: FoundingDriver) {
    this.#context = context;
    this.#reports = reports;
    this.#founding = founding;
  }

  /** Returns the highest level that a member supports, or 0 if the member is not known to run. */
  #supportedBy(id: NodeId): number {
    return this.#reports.featureLevelOf(id) ?? this.#founding.featureLevelOf(id) ?? 0;
  }

  #supported(): readonly (readonly [NodeId, number])[] {
    return memberIds(this.#context.raft.status().membership).map((id) => [id, this.#supportedBy(id)]);
  }

  /** The level to which a leader raises the state; `undefined` if the state has that level. */
  get next(): number | undefined {
    const { settings, state } = this.#context;
    const common = Math.min(...this.#supported().map(([, level]) => level));
    const next = Math.max(common, neededLevelOf(settings));
    return next > state.position.featureLevel ? next : undefined;
  }

  /** Whether a member is known to run a release that can apply the log. */
  canApplyLog(id: NodeId): boolean {
    return this.#supportedBy(id) >= this.#context.state.position.featureLevel;
  }

  /** @throws RegistryError for a command that a member may not know yet */
  check(command: Command): void {
    if (allowsCommand(this.#context, command)) return;
    const level = levelOf(command);
    const older = this.#supported().flatMap(([id, supported]) => (supported < level ? [id] : []));
    throw unavailable(
      `This feature works when all members run a release that has it.${older.length > 0 ? ` Upgrade and start ${names(older)}.` : ' Retry in a moment.'}`,
    );
  }

  /** Raises the level while this member leads. */
  tick(): void {
    const { role, termOpened } = this.#context.raft.status();
    if (role !== 'leader' || !termOpened) return;
    const { next } = this;
    if (next !== undefined) this.#context.propose({ type: 'raise-level', featureLevel: next });
  }
}
