import { numbersOfRestore } from '../../../../../src/member/backup/backup-files.ts';
import type { ProjectedState } from '../../../../../src/projections/roster/projected-state.ts';
import type { Command, CommandResult, Stamp } from '../../../../../src/shared/replicated/machine.ts';
import type { RegistryLimits } from '../../../../../src/state/registry/memories.ts';
import { headerOf } from '../../../../../src/state/registry/snapshot.ts';
import type { Machines } from '../../../../process/releases/same-results/random-cluster.ts';
import type { Build } from '../build-machine.ts';
import { digestOf, Player, type Step } from '../recording.ts';

/**
 * Notes each step with the digest of what the release computes. This build takes the same steps, only so that a scenario can
 * read the state through today's interfaces.
 */
export class Recorder implements Machines {
  readonly steps: [Step, string][] = [];
  /** The first texts on which the two builds disagree. */
  difference: { readonly own: string; readonly released: string } | undefined;
  readonly #own: Player;
  readonly #released: Player;
  #backup: Buffer = Buffer.alloc(0);

  constructor(own: Build, released: Build, limits: Partial<RegistryLimits>) {
    this.#own = new Player(own, limits);
    this.#released = new Player(released, limits);
  }

  get state(): ProjectedState {
    return this.#own.state;
  }

  levelOf(command: Command): number {
    return Math.max(this.#own.build.levelOf(command), this.#released.build.levelOf(command));
  }

  apply(requestId: string, command: Command, stamp: Stamp): CommandResult {
    const bytes = Buffer.from(this.#released.build.encodeCommand(requestId, command, stamp)).toString('latin1');
    return JSON.parse(this.#record({ type: 'entry', bytes })).result;
  }

  /** Applies a command some time after the previous one. */
  send(command: Command, afterMs = 1_000): CommandResult {
    const { appliedIndex, position } = this.state;
    const stamp = { wallMs: (position.wallMs || 1_700_000_000_000) + afterMs, leaseMs: position.leaseMs + afterMs };
    return this.apply(command.type === 'open-term' ? '' : `request-${appliedIndex}`, command, stamp);
  }

  compareSnapshots(): void {
    this.#record({ type: 'snapshot' });
  }

  restartFromSnapshot(): void {
    this.#record({ type: 'restart' });
  }

  takeBackup(): void {
    this.#backup = Buffer.from(this.#record({ type: 'backup' }));
  }

  restoreBackup(wallMs: number): void {
    this.#record({ type: 'restore', header: numbersOfRestore(headerOf(this.#backup), wallMs) });
  }

  #record(step: Step): string {
    const [own, released] = [this.#own.play(step), this.#released.play(step)];
    if (own !== released) this.difference ??= { own, released };
    this.steps.push([step, digestOf(released)]);
    return released;
  }
}
