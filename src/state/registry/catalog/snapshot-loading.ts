/**
 * Fills an empty catalog from a snapshot. Most rows differ from an earlier row only in their id and their numbers. They
 * are counted once for each profile, and an index sorts them in only when it is used.
 */

import type { LazyList } from '../../../shared/base/lazy-list.ts';
import { longStep, type Sliced, slice } from '../../../shared/base/slices.ts';
import type { InstanceHeader } from '../../../shared/replicated/instance-header.ts';
import type { ListedService } from './listed-service.ts';
import type { Profile } from './profiles.ts';
import { isRoutine } from './routine.ts';
import { RowList, type Rows } from './rows.ts';

/** The routine rows of a snapshot that have the profile of an earlier row. */
export interface Alike {
  readonly service: ListedService;
  /** The lease ids in each status. */
  readonly up: number[];
  readonly unknown: number[];
}

/** Loading this many routine rows takes as long as one long step of sliced work. */
const rowsPerStep = 128;

/** The catalog that is being filled. */
interface Target {
  addOther(instance: InstanceHeader): void;
  serviceOf(profile: Profile): ListedService;
  /** Returns whether it has added the row to one of the groups. */
  addAlike(rows: Rows, at: number, groups: ReadonlyMap<Profile, Alike>): boolean;
  countAlike(profile: Profile, alike: Alike): void;
}

export function* loadingSnapshot(instances: LazyList<InstanceHeader>, target: Target): Sliced<void> {
  if (instances instanceof RowList) return yield* loadingRows(instances, target);
  for (const instance of instances) {
    target.addOther(instance);
    if (slice.isOver(stepsToAdd(instance.registration))) yield;
  }
}

function* loadingRows({ rows, length }: RowList, target: Target): Sliced<void> {
  const groups = new Map<Profile, Alike>();
  for (let at = 0; at < length; at++) {
    if (at % rowsPerStep === 0 && slice.isOver(longStep)) yield;
    if (target.addAlike(rows, at, groups)) continue;
    const { profile } = rows.registrationAt(at);
    target.addOther(rows.at(at));
    if (!groups.has(profile) && isRoutine(profile, rows.stateAt(at)))
      groups.set(profile, { service: target.serviceOf(profile), up: [], unknown: [] });
    if (slice.isOver(stepsToAdd(profile))) yield;
  }
  for (const [profile, alike] of groups) {
    target.countAlike(profile, alike);
    if (slice.isOver(longStep)) yield;
  }
}

/** Each tag and each dependency has a list in an index. */
function stepsToAdd({ metadata }: Pick<Profile, 'metadata'>): number {
  const lists = (metadata.tags?.length ?? 0) + (metadata.dependencies?.length ?? 0);
  return lists > longStep ? longStep : 1;
}
