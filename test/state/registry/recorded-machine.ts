import { EventHistory } from '../../../src/projections/history/event-history.ts';
import { makingOverview } from '../../../src/projections/views/overview-maker.ts';
import type { ApplyOutcome } from '../../../src/shared/replicated/machine.ts';
import { MachineDriver } from '../../harness/machine-driver.ts';

/** Keeps the history of its events, as a member does. */
export class RecordedMachine extends MachineDriver {
  history = new EventHistory(this.state.position, 1_000, 1e9);

  override apply(...command: Parameters<MachineDriver['apply']>): ApplyOutcome {
    const outcome = super.apply(...command);
    for (const event of outcome.events) this.history.add(event);
    return outcome;
  }

  overview(): ReturnType<typeof makingOverview> {
    return makingOverview(this.state.catalog, this.state.position, this.history, { rosters: this.state.rosters });
  }
}
