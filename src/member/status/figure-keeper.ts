import type { NodeId } from '../../consensus/raft/types.ts';
import { byFigure, type FigureHistory, type Load, type LoadFigure, loadFigures } from '../../shared/model/figures.ts';
import { formatTimestamp } from '../../state/registry/catalog/views.ts';

/** The load of one member, in the order of `loadFigures`. An unknown value is `NaN`. */
export type LoadValues = readonly number[];

const keptSeconds = 120;

/** Keeps the load of all members for two minutes, one value a second. */
export class FigureKeeper {
  /** The load of all members in each second, with the oldest second first. */
  #seconds: readonly ReadonlyMap<NodeId, LoadValues>[] = [];
  #latest: number | null = null;
  #latestWallMs = 0;

  /** Whether a second has begun since the last `add`. */
  isDue(nowMs: number): boolean {
    return Math.floor(nowMs / 1_000) !== this.#latest;
  }

  /** @param wallMs the wall-clock time that the API shows for these values */
  add(nowMs: number, wallMs: number, members: ReadonlyMap<NodeId, LoadValues>): void {
    const second = Math.floor(nowMs / 1_000);
    // The seconds in which this process was paused get empty entries.
    const missed = Math.min(keptSeconds, second - (this.#latest ?? second) - 1);
    const gap = Array.from({ length: Math.max(0, missed) }, () => new Map());
    this.#seconds = [...this.#seconds, ...gap, members].slice(-keptSeconds);
    this.#latest = second;
    this.#latestWallMs = wallMs;
  }

  /** Returns the latest load figures of a member; `null` if they are unknown. */
  latestOf(id: NodeId): Load | null {
    const values = this.#seconds.at(-1)?.get(id) ?? [];
    return values.length === 0 ? null : byFigure((_, position) => knownValue(values[position]));
  }

  /** Returns whether a load figure of a member was at least `limit` in each of the last `seconds` seconds. */
  wasAtLeast(limit: number, name: LoadFigure, id: NodeId, seconds: number): boolean {
    const position = loadFigures.indexOf(name);
    const values = this.#seconds.slice(-seconds).map((figures) => figures.get(id)?.[position] ?? Number.NaN);
    return values.length === seconds && values.every((value) => value >= limit);
  }

  /** @param members the members whose figures the result includes */
  history(members: readonly NodeId[]): FigureHistory {
    const before = Array.from({ length: keptSeconds - this.#seconds.length }, () => new Map<NodeId, LoadValues>());
    const seconds = [...before, ...this.#seconds];
    const valuesOf = (id: NodeId) => (_: LoadFigure, position: number) =>
      seconds.map((values) => knownValue(values.get(id)?.[position]));
    const histories = members.map((id) => [id, byFigure(valuesOf(id))] as const);
    const sumOf = (name: LoadFigure) =>
      seconds.map((_, second) => {
        const known = histories.flatMap(([, history]) => history[name][second] ?? []);
        // A sum over fewer than half of the members is omitted, because the other members may have served all clients
        // while this member was cut off.
        if (known.length === 0 || known.length * 2 < members.length) return null;
        return Number(known.reduce((sum, value) => sum + value, 0).toFixed(1));
      });
    return {
      interval_seconds: 1,
      to: formatTimestamp(Math.floor(this.#latestWallMs)),
      heartbeats_per_second: sumOf('heartbeats_per_second'),
      writes_per_second: sumOf('writes_per_second'),
      members: Object.fromEntries(histories),
    };
  }
}

function knownValue(value = Number.NaN): number | null {
  return Number.isNaN(value) ? null : value;
}
