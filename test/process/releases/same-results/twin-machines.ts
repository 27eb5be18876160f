import { expect } from 'vitest';
import { numbersOfRestore } from '../../../../src/member/backup/backup-files.ts';
import type { ProjectedState } from '../../../../src/projections/roster/projected-state.ts';
import type { Command, CommandResult, Stamp } from '../../../../src/shared/replicated/machine.ts';
import type { RegistryLimits } from '../../../../src/state/registry/memories.ts';
import { headerOf, withHeader } from '../../../../src/state/registry/snapshot.ts';
import { type Build, BuildMachine } from '../../../state/registry/recorded-logs/build-machine.ts';
import type { Machines } from './random-cluster.ts';

/** Returns the outcome of a command, with the bytes that the machine's build gives it. */
function applyTo(machine: BuildMachine, requestId: string, command: Command, stamp: Stamp) {
  const bytes = Buffer.from(machine.build.encodeCommand(requestId, command, stamp));
  return { bytes: bytes.toString('base64'), ...machine.apply(bytes) };
}

/** Gives the state machines of two builds the same commands, and fails at their first difference. */
export class TwinMachines implements Machines {
  readonly #own: BuildMachine;
  readonly #peer: BuildMachine;
  #backup: Buffer = Buffer.alloc(0);

  constructor(own: Build, peer: Build, limits: Partial<RegistryLimits> = {}) {
    this.#own = new BuildMachine(own, limits);
    this.#peer = new BuildMachine(peer, limits);
  }

  get state(): ProjectedState {
    return this.#own.state;
  }

  levelOf(command: Command): number {
    return Math.max(this.#own.build.levelOf(command), this.#peer.build.levelOf(command));
  }

  apply(requestId: string, command: Command, stamp: Stamp): CommandResult {
    const own = applyTo(this.#own, requestId, command, stamp);
    const expected = applyTo(this.#peer, requestId, command, stamp);
    if (JSON.stringify(own) !== JSON.stringify(expected)) {
      const message = `${this.#place} is ${JSON.stringify(command).slice(0, 2_000)}`;
      expect(JSON.stringify(own, null, 1), message).toBe(JSON.stringify(expected, null, 1));
    }
    return own.result;
  }

  /** Returns the snapshot that both have written. A failure shows only the first line that differs. */
  compareSnapshots(): Buffer {
    const [own, expected] = [this.#own.takeSnapshot(), this.#peer.takeSnapshot()];
    if (own.equals(expected)) return own;
    const [ownLines, expectedLines] = [own.toString().split('\n'), expected.toString().split('\n')];
    const differing = expectedLines.findIndex((line, at) => line !== ownLines[at]);
    expect(ownLines[differing], `${this.#place} leaves another snapshot`).toBe(expectedLines[differing]);
    throw new Error(`${this.#place} leaves a longer snapshot.`);
  }

  restartFromSnapshot(): void {
    const snapshot = this.compareSnapshots();
    for (const machine of [this.#own, this.#peer]) machine.load(snapshot);
  }

  takeBackup(): void {
    this.#backup = this.compareSnapshots();
  }

  restoreBackup(wallMs: number): void {
    const snapshot = withHeader(this.#backup, numbersOfRestore(headerOf(this.#backup), wallMs));
    for (const machine of [this.#own, this.#peer]) machine.load(snapshot);
  }

  get #place(): string {
    return `Entry ${this.state.appliedIndex} at feature level ${this.state.position.featureLevel}`;
  }
}
