import type { RegistryEvent } from '../../shared/replicated/machine.ts';
import type { Catalog } from './catalog/catalog.ts';
import type { Renewal } from './catalog/renewal.ts';
import { isRoutine } from './catalog/routine.ts';
import { presumedUp, type RowState, simplyUp } from './catalog/rows.ts';
import { type Change, StatusRun } from './catalog/status-runs.ts';
import type { LastChanges } from './last-changes.ts';

interface RoutineHost {
  revision: number;
  readonly wallMs: number;
  readonly events: Change[];
  readonly changes: LastChanges | null;
}

/**
 * The second path through the state machine, for the cold start and the heartbeats of routine instances (`routine.ts`).
 * It must have the same effect as `InstanceLifecycle`, and `test/state/registry/routine-changes.test.ts` compares the two. Rosters,
 * elections and sessions are not told, because such a change never concerns them.
 */
export class RoutineChanges {
  readonly #host: RoutineHost;
  readonly #catalog: Catalog;
  readonly #cause: () => Pick<RegistryEvent, 'actor' | 'reason'>;
  #lastRun: StatusRun | undefined;

  /** @param cause returns what the events of the current command record */
  constructor(host: RoutineHost, catalog: Catalog, cause: () => Pick<RegistryEvent, 'actor' | 'reason'>) {
    this.#host = host;
    this.#catalog = catalog;
    this.#cause = cause;
  }

  /** Presumes that the instance is up after a cold start. It does nothing, and returns `false`, unless it is routine. */
  restart(slot: number, renewal: Renewal): boolean {
    const { rows } = this.#catalog;
    if (rows.stateAt(slot) !== simplyUp || !isRoutine(rows.registrationAt(slot).profile, simplyUp)) return false;
    this.#change(slot, presumedUp, renewal);
    return true;
  }

  /** Applies a heartbeat. It does nothing, and returns `false`, unless the instance is routine. */
  heartbeat(slot: number, renewal: Renewal): boolean {
    const { rows } = this.#catalog;
    const state = rows.stateAt(slot);
    if (!isRoutine(rows.registrationAt(slot).profile, state)) return false;
    if (state === simplyUp) this.#catalog.renewAt(slot, renewal);
    else this.#change(slot, simplyUp, renewal);
    return true;
  }

  /** @param renewal the same object for all changes of one command, which then share their runs */
  #change(slot: number, state: RowState, renewal: Renewal): void {
    const { events, changes, wallMs: atMs } = this.#host;
    const revision = ++this.#host.revision;
    let run = this.#lastRun;
    if (run?.renewal !== renewal || run !== events.at(-1) || !run.hasRoom) {
      run = new StatusRun(state, renewal, { revision, atMs, ...this.#cause() }, run);
      this.#lastRun = run;
      events.push(run);
    }
    this.#catalog.changeStatusAt(slot, run);
    changes?.noteStatus(this.#catalog.rows.registrationAt(slot).name);
  }
}
