import type { ProjectedState } from '../../../src/projections/roster/projected-state.ts';
import { latestLevel } from '../../../src/shared/replicated/feature-levels.ts';
import type { Command } from '../../../src/shared/replicated/machine.ts';
import { entry, registration } from '../../harness/machine-driver.ts';
import { RandomLog } from './random-commands.ts';

/** A random log that also has many routine instances with shared profiles, many cold starts, and large batches of heartbeats. */
export class RestartLog extends RandomLog {
  override next(state: ProjectedState): Uint8Array {
    const command = state.appliedIndex < 2 ? null : this.#further(state);
    const { wallMs, leaseMs } = state.position;
    return command ? entry('', command, { wallMs: wallMs + 7, leaseMs: leaseMs + 7 }) : super.next(state);
  }

  #further({ appliedIndex, catalog, position: { term } }: ProjectedState): Command | null {
    if (appliedIndex === 2) return { type: 'raise-level', featureLevel: latestLevel };
    const { random } = this;
    const [name, id] = [`plain-${random.integer(3)}`, `i${random.integer(20)}`];
    const some = [...catalog.headers()].filter(() => random.boolean());
    const choice = random.integer(50);
    if (choice < 2) return { type: 'open-term', term, coldStart: true, leaderlessMs: choice * 70_000 };
    if (choice < 6) return { type: 'heartbeats', leaseIds: some.map(({ leaseId }) => leaseId) };
    if (choice < 8) return { type: 'deregister', name, id, leaseId: null };
    if (choice < 9) return { type: 'set-maintenance', name, id, draining: random.boolean() };
    if (choice < 10) {
      const to = random.oneOf(['presumed', 'unhealthy'] as const);
      const items = some
        .slice(-3)
        .map(({ leaseId, lastHeartbeatIndex }) => ({ leaseId, heartbeatIndex: lastHeartbeatIndex, to }));
      return { type: 'expire', term, items };
    }
    if (choice > 25) return null;
    const metadata = { tags: [`t${random.integer(2)}`], ...(random.boolean() && { environment: 'staging' as const }) };
    return { type: 'register', registration: registration(name, id, metadata), validateDependencies: false };
  }
}
