import { latestLevel } from '../../../../src/shared/replicated/feature-levels.ts';
import type { ApplyOutcome, Instance } from '../../../../src/shared/replicated/machine.ts';
import type { Registration } from '../../../../src/shared/replicated/records.ts';
import type { RegistryState } from '../../../../src/state/registry/registry-state.ts';
import { MachineDriver, registration } from '../../../harness/machine-driver.ts';

/** A state machine with the candidates `a`, `b` and `c` of the service `billing`, of which `a` leads. */
export class Candidates extends MachineDriver {
  readonly #common: Partial<Registration>;

  constructor(common: Partial<Registration> = {}, ids: readonly string[] = ['a', 'b', 'c'], level = latestLevel) {
    super();
    this.#common = common;
    this.openTerm(1, false);
    this.apply({ type: 'raise-level', featureLevel: level }, '');
    for (const id of ids) this.stand(id);
  }

  stand(id: string, own: Partial<Registration> = {}, updatesRevision?: number): ApplyOutcome {
    const candidate = { ...registration('billing', id), candidate: true, ...this.#common, ...own };
    return this.apply({ type: 'register', registration: candidate, validateDependencies: false, updatesRevision });
  }

  of(id: string): Instance {
    const instance = this.state.catalog.find('billing', id);
    if (!instance) throw new Error(`${id} is not listed.`);
    return instance;
  }

  tokenOf(id: string): number {
    return this.of(id).leaderToken ?? 0;
  }

  get leaders(): readonly string[] {
    return this.state.catalog.select({ leader: true }, 100, 0).instances.map(({ registration: { id } }) => id);
  }

  drain(id: string, draining = true): ApplyOutcome {
    return this.apply({ type: 'set-maintenance', name: 'billing', id, draining });
  }

  resign(id: string, leaderToken: number, within?: readonly string[]): ApplyOutcome {
    return this.apply({ type: 'resign', name: 'billing', id, leaderToken, stopped: true, within });
  }

  /** Sends `resign` without `stopped`, as somebody does who has read the token from the leader's record. */
  askToResign(id: string, leaderToken: number): ApplyOutcome {
    return this.apply({ type: 'resign', name: 'billing', id, leaderToken });
  }

  /** Lets time pass, and writes the lease clock to the log as an idle cluster does. */
  idle(durationMs: number): ApplyOutcome {
    this.pass(durationMs);
    return this.apply({ type: 'advance-clock' }, '');
  }

  restart(from: RegistryState): void {
    Object.assign(this, { state: from });
  }
}
