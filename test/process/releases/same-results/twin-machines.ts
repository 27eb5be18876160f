import { join } from 'node:path';
import { expect } from 'vitest';
import { numbersOfRestore } from '../../../../src/member/backup/backup-files.ts';
import type { ProjectedState } from '../../../../src/projections/roster/projected-state.ts';
import { inOneGo } from '../../../../src/shared/base/slices.ts';
import type { Command, CommandResult, Stamp } from '../../../../src/shared/replicated/machine.ts';
import type { RegistryLimits } from '../../../../src/state/registry/memories.ts';
import { withHeader } from '../../../../src/state/registry/snapshot.ts';

/** The modules of one checkout that make up its state machine. */
export type Build = typeof import('../../../../src/projections/roster/projected-state.ts') &
  typeof import('../../../../src/state/registry/commands.ts') &
  typeof import('../../../../src/state/registry/levels.ts') &
  typeof import('../../../../src/state/registry/snapshot.ts');

const modules = [
  'projections/roster/projected-state',
  'state/registry/commands',
  'state/registry/levels',
  'state/registry/snapshot',
];

export async function importBuild(checkout: string): Promise<Build> {
  const loaded = await Promise.all(modules.map((path) => import(join(checkout, `src/${path}.ts`))));
  return Object.assign({}, ...loaded);
}

class Machine {
  readonly #build: Build;
  readonly #limits: Partial<RegistryLimits>;
  state: ProjectedState;

  constructor(build: Build, limits: Partial<RegistryLimits>) {
    this.#build = build;
    this.#limits = limits;
    this.state = build.emptyState(limits);
  }

  /** Returns all that the command has shown: its level, its bytes, its result, its events and its changes of locks. */
  apply(requestId: string, command: Command, stamp: Stamp) {
    const bytes = Buffer.from(this.#build.encodeCommand(requestId, command, stamp));
    const outcome = this.state.apply(this.state.appliedIndex + 1, bytes);
    const lockChanges = this.state.takeLockChanges();
    return { level: this.#build.levelOf(command), bytes: bytes.toString('base64'), ...outcome, lockChanges };
  }

  /** The snapshot has no rosters, because a release may correct their rules. */
  takeSnapshot(): Buffer {
    const capture = this.#build.replicatedPartOf(inOneGo(this.state.capturing()));
    return Buffer.concat([...this.#build.encodeCapture(capture)]);
  }

  load(snapshot: Uint8Array): void {
    const decoder = new this.#build.CaptureDecoder();
    decoder.push(snapshot);
    this.state = inOneGo(this.#build.restoringState(decoder.finish(), this.#limits));
  }
}

/** Gives the state machines of two builds the same commands, and fails at their first difference. */
export class TwinMachines {
  readonly #own: Machine;
  readonly #peer: Machine;

  constructor(own: Build, peer: Build, limits: Partial<RegistryLimits> = {}) {
    this.#own = new Machine(own, limits);
    this.#peer = new Machine(peer, limits);
  }

  get state(): ProjectedState {
    return this.#own.state;
  }

  apply(requestId: string, command: Command, stamp: Stamp): CommandResult {
    const own = this.#own.apply(requestId, command, stamp);
    const expected = this.#peer.apply(requestId, command, stamp);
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

  /** Begins a new cluster from a backup. Its first command must open a term. */
  restoreBackup(backup: Buffer, wallMs: number): void {
    const header = JSON.parse(backup.toString('utf8', 0, backup.indexOf('\n')));
    const snapshot = withHeader(backup, numbersOfRestore(header, wallMs));
    for (const machine of [this.#own, this.#peer]) machine.load(snapshot);
  }

  get #place(): string {
    return `Entry ${this.state.appliedIndex} at feature level ${this.state.position.featureLevel}`;
  }
}
