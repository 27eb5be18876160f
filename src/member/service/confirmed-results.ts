import { asOutput } from '../../shared/model/checks/probe-results.ts';
import type { UnchangedInstance } from '../../shared/model/nodes/confirmations.ts';
import { isStored, worstFirst } from '../../shared/model/nodes/hosted-results.ts';
import type { ServedOptions } from '../../shared/model/service.ts';
import { isInMaintenance } from '../../shared/replicated/conditions.ts';
import type { CheckReport } from '../../shared/replicated/machine.ts';
import { maxReportsPerCommand } from '../../state/registry/commands.ts';
import type { MemberContext } from '../context/member-context.ts';
import type { Heartbeats } from './heartbeats.ts';
import type { Writes } from './writes/writes.ts';

/**
 * Writes the results with which a host agent confirms its unchanged instances, and parses no registration for that.
 *
 * A confirmation only supplies results that the members lack. It never replaces a result, renews a lease or changes a
 * drain. So a delayed confirmation cannot hide a newer failure, and each other change names its caller in the history.
 */
export class ConfirmedResults {
  readonly #context: MemberContext;
  readonly #writes: Writes;
  readonly #heartbeats: Pick<Heartbeats, 'leaseOf'>;

  constructor(context: MemberContext, writes: Writes, heartbeats: Pick<Heartbeats, 'leaseOf'>) {
    this.#context = context;
    this.#writes = writes;
    this.#heartbeats = heartbeats;
  }

  /** See `CompatService.confirmHosted`. */
  async confirm(
    node: string,
    instances: readonly UnchangedInstance[],
    options: ServedOptions,
  ): Promise<readonly UnchangedInstance[]> {
    const missing = instances.flatMap((instance) => this.#findMissing(node, instance, options) ?? []);
    const reports = worstFirst.flatMap((status) => missing.filter((report) => report.status === status));
    // As with heartbeats, the command names only leases whose node and environment this member has checked.
    const unlimited = { ...options, onNode: undefined };
    for (let start = 0; start < reports.length; start += maxReportsPerCommand) {
      const part = reports.slice(start, start + maxReportsPerCommand);
      await this.#writes.send({ type: 'report-checks', reports: part }, ['done'], unlimited);
    }
    // A report has no effect if another change of its check came first.
    return instances.filter((instance) => this.#findMissing(node, instance, options)?.length === 0);
  }

  /** Returns a report for each result that the members lack, or `null` if the instance differs in anything else. */
  #findMissing(node: string, instance: UnchangedInstance, options: ServedOptions): CheckReport[] | null {
    const leaseId = this.#heartbeats.leaseOf(instance, options);
    const row = leaseId === null ? undefined : this.#context.state.catalog.headerOfLease(leaseId);
    if (!row?.registration.isHosted || row.registration.owningNode !== node) return null;
    const { in_maintenance = isInMaintenance(row), results } = instance;
    if (in_maintenance !== isInMaintenance(row)) return null;
    // The first check is `serfHealth`, which passes as soon as a heartbeat of the agent has arrived.
    const [ofAgent, ...states] = row.checks ?? [];
    if (ofAgent?.status !== 'passing' || states.length !== results.length) return null;
    const reports: CheckReport[] = [];
    for (const [index, result] of results.entries()) {
      const state = states[index];
      if (isStored(result, state)) continue;
      if (state?.status !== 'unknown') return null;
      const check = { leaseId: row.leaseId, position: index + 1, revision: state.revision };
      reports.push({ ...check, status: result.status, output: asOutput(result.output), removes: false });
    }
    return reports;
  }
}
