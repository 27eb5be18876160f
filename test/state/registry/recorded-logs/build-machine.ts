/** Runs the state machine of any build, so that tests can compare this build with a release. */

import { join } from 'node:path';
import type { ProjectedState } from '../../../../src/projections/roster/projected-state.ts';
import { inOneGo } from '../../../../src/shared/base/slices.ts';
import { levelFor } from '../../../../src/shared/replicated/feature-levels.ts';
import type { RegistryLimits } from '../../../../src/state/registry/memories.ts';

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

export async function importBuild(checkout: string, paths: readonly string[] = modules): Promise<Build> {
  const loaded = await Promise.all(paths.map((path) => import(join(checkout, `src/${path}.ts`))));
  return Object.assign({}, ...loaded);
}

export class BuildMachine {
  readonly build: Build;
  readonly #limits: Partial<RegistryLimits>;
  state: ProjectedState;

  constructor(build: Build, limits: Partial<RegistryLimits>) {
    this.build = build;
    this.#limits = limits;
    this.state = build.emptyState(limits);
  }

  /** Returns all that the entry has shown: its result, its events and its changes of locks. */
  apply(entry: Uint8Array) {
    const outcome = this.state.apply(this.state.appliedIndex + 1, entry);
    return { ...outcome, lockChanges: this.state.takeLockChanges() };
  }

  /** The stored rosters are omitted, because a release may correct their rules. The snapshots of earlier levels must have none. */
  takeSnapshot(): Buffer {
    const whole = inOneGo(this.state.capturing());
    const capture = whole.header.format < levelFor.storedRosters ? whole : { ...whole, rosters: [] };
    return Buffer.concat([...this.build.encodeCapture(capture)]);
  }

  load(snapshot: Uint8Array): void {
    const decoder = new this.build.CaptureDecoder();
    decoder.push(snapshot);
    this.state = inOneGo(this.build.restoringState(decoder.finish(), this.#limits));
  }
}
