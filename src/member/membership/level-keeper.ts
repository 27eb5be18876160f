import { memberIds } from '../../consensus/raft/membership.ts';
import type { NodeId } from '../../consensus/raft/types.ts';
import { names } from '../../shared/model/advice/advice-text.ts';
import { capabilitiesAt } from '../../shared/replicated/feature-levels.ts';
import type { Command, KeptName } from '../../shared/replicated/machine.ts';
import { levelOf } from '../../state/registry/levels.ts';
import type { MemberContext, Reports } from '../context/member-context.ts';
import { allowsCommand, isRaised, neededLevelOf } from '../context/running-level.ts';
import { unavailable } from '../log/call-errors.ts';
import type { FoundingDriver } from './founding-driver.ts';

/** The kept names in one entry take at most about this many bytes. */
const maxBytesOfNames = 480 * 1024;

/**
 * Decides when the feature level rises (`src/shared/replicated/feature-levels.ts`). A stopped member blocks the rise, because it may
 * come back with an older release. Members that do not vote yet count too, because they may get a vote before the entry
 * is applied. Only the rise to `lowestRunningLevel` waits for nobody, because a member below that level is refused anyway.
 */
export class LevelKeeper {
  /** Whether the leader takes no write of a client, because its next entry needs a state that includes the whole log. */
  holdsWrites = false;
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

  /** Works like `next` for the entry that opens a term, which cannot carry kept names. */
  get atOpening(): number | undefined {
    const { settings, state } = this.#context;
    const next = this.next;
    if (!this.#replacesNames(next) || (this.#hasAppliedLog && state.keptNames.all().length === 0)) return next;
    return isRaised(this.#context) ? undefined : neededLevelOf(settings);
  }

  /** Whether all members take over the leader's kept names with the rise to a level. */
  #replacesNames(level: number | undefined): boolean {
    return level !== undefined && capabilitiesAt(level).keptNames && !this.#context.state.position.has.keptNames;
  }

  get #hasAppliedLog(): boolean {
    return this.#context.state.appliedIndex === this.#context.raft.status().lastIndex;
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
    const next = role === 'leader' && termOpened ? this.next : undefined;
    const replacesNames = this.#replacesNames(next);
    // A name that an unapplied entry keeps would be lost.
    this.holdsWrites = replacesNames && !this.#hasAppliedLog;
    if (next === undefined || this.holdsWrites) return;
    const keptNames = replacesNames ? withinOneEntry(this.#context.state.keptNames.byUrgency()) : undefined;
    this.#context.propose({ type: 'raise-level', featureLevel: next, keptNames });
  }
}

/** Returns the first names, as many as fit. Over 10,000 of usual length do, and a running service earns its name again. */
function withinOneEntry(names: readonly KeptName[]): KeptName[] {
  let bytes = 0;
  return names.filter(({ service, environment = '', region = '' }) => {
    bytes += service.length + environment.length + region.length + 16;
    return bytes <= maxBytesOfNames;
  });
}
