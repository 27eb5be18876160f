import { EventHistory } from '../../src/history/event-history.ts';
import type { ApplyOutcome } from '../../src/model/machine.ts';
import { MachineDriver } from './machine-driver.ts';

/** Keeps the history of its events, as a member does. */
export class RecordedMachine extends MachineDriver {
  history = new EventHistory(this.state, 1_000, 1e9);

  override apply(...command: Parameters<MachineDriver['apply']>): ApplyOutcome {
    const outcome = super.apply(...command);
    for (const event of outcome.events) this.history.add(event);
    return outcome;
  }
}
