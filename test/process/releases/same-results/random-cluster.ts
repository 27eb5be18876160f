import type { ProjectedState } from '../../../../src/projections/roster/projected-state.ts';
import type { Command, CommandResult, Stamp } from '../../../../src/shared/replicated/machine.ts';
import { decodeCommand } from '../../../../src/state/registry/commands.ts';
import type { RegistryLimits } from '../../../../src/state/registry/memories.ts';
import { SeededRandom } from '../../../consensus/transport/random-messages.ts';
import { RandomLog } from '../../../state/registry/random-commands.ts';
import { HostCommands } from './host-commands.ts';

/** The state machines of two builds, which get the same steps. */
export interface Machines {
  readonly state: ProjectedState;
  /** Returns the level that either build needs for the command. A build does not rank the levels that its peers must have. */
  levelOf(command: Command): number;
  apply(requestId: string, command: Command, stamp: Stamp): CommandResult;
  compareSnapshots(): void;
  restartFromSnapshot(): void;
  takeBackup(): void;
  /** Begins a new cluster from the latest backup. Its first command must open a term. */
  restoreBackup(wallMs: number): void;
}

/** These limits are small, so that the memories forget again and again. */
export const smallLimits: RegistryLimits = {
  tombstoneMs: 60_000,
  tombstoneMax: 4,
  requestMemoryMs: 8_000,
  requestMemoryMax: 15,
};

/** Plays the life of a cluster on two state machines: random commands, repeated requests, restarts and restores. */
export class RandomCluster {
  /** The types of the applied commands and of their results, and the codes of the refusals. */
  readonly seen = new Set<string>();
  readonly #twins: Machines;
  readonly #lastLevel: number;
  readonly #random: SeededRandom;
  readonly #general: RandomLog;
  readonly #hosts: HostCommands;
  #wallMs = 1_700_000_000_000;
  #leaseMs = 0;
  #requests = 0;

  /** @param lastLevel the greatest feature level whose commands both builds know */
  constructor(twins: Machines, seed: number, featureLevel: number, lastLevel: number) {
    this.#lastLevel = lastLevel;
    this.#twins = twins;
    this.#random = new SeededRandom(seed);
    this.#general = new RandomLog(seed);
    this.#hosts = new HostCommands(this.#random);
    this.#apply({ type: 'open-term', term: 1, coldStart: false, featureLevel });
  }

  raiseLevel(featureLevel: number): void {
    const opening = { type: 'open-term', term: this.#twins.state.position.term + 1, coldStart: false } as const;
    this.#apply({ ...(this.#random.boolean() ? opening : { type: 'raise-level' }), featureLevel });
    this.#twins.compareSnapshots();
  }

  /** Applies random commands at the current feature level. */
  run(commands: number): void {
    for (let count = 1; count <= commands; count++) {
      const command = this.#chooseCommand();
      const requestId = `request-${this.#requests++}`;
      const result = this.#apply(command, requestId);
      if (this.#random.integer(result.type === 'refused' ? 4 : 20) === 0) this.#apply(command, requestId);
      if (count % 100 === 0) this.#twins.restartFromSnapshot();
      else if (count % 20 === 0) this.#twins.compareSnapshots();
    }
  }

  /** Takes a backup, runs some commands that the backup lacks, and restores it. */
  restoreBackup(): void {
    this.#twins.takeBackup();
    this.run(20);
    this.#twins.restoreBackup(this.#wallMs);
    this.#apply({ type: 'open-term', term: 1, coldStart: true });
  }

  /** No member proposes a command above the cluster's level. A few pass here, because the state machine has rules for them. */
  #chooseCommand(): Command {
    const { state } = this.#twins;
    for (;;) {
      const command = this.#random.integer(5) < 2 ? this.#chooseGeneralCommand() : this.#hosts.next(state);
      const level = this.#twins.levelOf(command);
      if (level > this.#lastLevel) continue;
      if (level <= state.position.featureLevel || this.#random.integer(10) === 0) return command;
    }
  }

  /** `RandomLog` counts its own terms and raises the level by itself, so its commands are adapted to this cluster. */
  #chooseGeneralCommand(): Command {
    const { state } = this.#twins;
    const { term, featureLevel } = state.position;
    const { command } = decodeCommand(this.#general.next(state));
    if (command.type === 'raise-level')
      return { type: command.type, featureLevel: featureLevel - this.#random.integer(2) };
    if (command.type === 'open-term') return { ...command, term: term + 1 };
    if (command.type === 'expire') return { ...command, term: this.#random.integer(10) === 0 ? term - 1 : term };
    return command;
  }

  #apply(command: Command, requestId = ''): CommandResult {
    const passedMs = this.#random.integer(this.#random.integer(25) === 0 ? 30_000 : 500);
    this.#leaseMs += passedMs;
    // The wall clock sometimes goes back.
    this.#wallMs += passedMs - 50;
    const result = this.#twins.apply(requestId, command, { wallMs: this.#wallMs, leaseMs: this.#leaseMs });
    if (command.type === 'open-source' && result.type === 'source-opened' && result.leaseId)
      this.#hosts.sourceLeases.set(command.name, result.leaseId);
    this.seen.add(command.type).add(result.type === 'refused' ? result.code : result.type);
    return result;
  }
}
