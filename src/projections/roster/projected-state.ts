/** Connects the rosters with the state machine, which knows them only as a `Projection`. */

import type { Sliced } from '../../shared/base/slices.ts';
import type { RegistryEvent } from '../../shared/replicated/machine.ts';
import type { RegistryLimits } from '../../state/registry/memories.ts';
import type { Projection, ProjectionFactory, ProjectionHost } from '../../state/registry/projection.ts';
import { RegistryState } from '../../state/registry/registry-state.ts';
import type { RegistryCapture } from '../../state/registry/snapshot.ts';
import { recalling } from './older-levels.ts';
import { type ListedOf, type ReadonlyRosters, Rosters } from './rosters.ts';

/** A state machine with its rosters, as a member runs it. */
export type ProjectedState = RegistryState<ReadonlyRosters>;

/** @param supportedLevel the greatest feature level that this member can apply */
export function emptyState(limits?: Partial<RegistryLimits>, supportedLevel?: number): ProjectedState {
  return new RegistryState(createRosters, limits, supportedLevel);
}

/** Rebuilds a state and its rosters from the contents of a snapshot, in slices. */
export function restoringState(
  capture: RegistryCapture,
  limits?: Partial<RegistryLimits>,
  supportedLevel?: number,
): Sliced<ProjectedState> {
  return RegistryState.restoring(createRosters, capture, limits, supportedLevel);
}

const createRosters: ProjectionFactory<ReadonlyRosters> = (host) => new RosterProjection(host);

/** The rosters of the present, which read the catalog of their state machine. */
class RosterProjection extends Rosters implements Projection {
  readonly #listedOf: ListedOf;
  readonly #guard: ProjectionHost['guard'];

  constructor({ catalog, guard, position }: ProjectionHost) {
    const listedOf: ListedOf = (service) => catalog.service(service)?.headers() ?? [];
    super(listedOf, guard, (service) => catalog.service(service)?.allServing());
    this.keepsDependencies = () => position.has.lostDependencies;
    this.#listedOf = listedOf;
    this.#guard = guard;
  }

  *recalling(events: readonly RegistryEvent[], nowMs: number): Sliced<void> {
    const recalled = yield* recalling(events, this.#listedOf, this.#guard);
    recalled.pass(nowMs);
    yield* this.restoring(yield* recalled.storing(), [], nowMs);
  }

  hasChangedAfter(service: string, revision: number): boolean {
    return this.of(service).some(({ last }) => (last?.revision ?? 0) > revision);
  }
}
