import type { Sliced } from '../../shared/base/slices.ts';
import { isProbed } from '../../shared/replicated/checks/checks.ts';
import type { CheckReport, CommandResult, SetCheckCommand } from '../../shared/replicated/machine.ts';
import type { Catalog } from './catalog/catalog.ts';
import { instanceOf } from './catalog/packed-registration.ts';
import { renewed } from './catalog/renewal.ts';
import { removalByCheck } from './check-states.ts';
import { notListed } from './command-results.ts';
import type { InstanceChanges } from './instance-changes.ts';
import type { InstanceLifecycle } from './instance-lifecycle.ts';

/** Applies the commands that bring the results of health checks. This class has no state of its own. */
export class CheckCommands {
  readonly #catalog: Catalog;
  readonly #changes: InstanceChanges;
  readonly #lifecycle: Pick<InstanceLifecycle, 'remove'>;

  constructor(catalog: Catalog, changes: InstanceChanges, lifecycle: Pick<InstanceLifecycle, 'remove'>) {
    this.#catalog = catalog;
    this.#changes = changes;
    this.#lifecycle = lifecycle;
  }

  /** Stores a result that the instance sends itself. A `ttl` check that is not critical also renews the lease. */
  set({ name, id, check, status, output }: SetCheckCommand): CommandResult {
    const before = this.#catalog.find(name, id);
    const checks = before?.registration.checks ?? [];
    const position = checks.findIndex((each) => each.id === check && !isProbed(each));
    if (!before || position < 0) return notListed;
    const renews = status !== 'critical' && checks[position]?.type === 'ttl';
    const instance = renews ? renewed(before, this.#changes.renewal()) : before;
    this.#catalog.renew(before.leaseId, instance);
    this.#changes.setResult(instance, position, { status, output });
    return { type: 'check-set' };
  }

  /** Stores the results that members report. A report is void if its check has changed since the member read it. */
  *reporting(reports: readonly CheckReport[], leaseMs: number): Sliced<CommandResult> {
    for (const report of reports) {
      this.#report(report, leaseMs);
      yield;
    }
    return { type: 'done' };
  }

  #report(report: CheckReport, leaseMs: number): void {
    const { leaseId, position, revision, removes } = report;
    const instance = this.#catalog.headerOfLease(leaseId);
    if (instance?.checks?.[position]?.revision !== revision) return;
    if (removes && removalByCheck(instance, position) <= leaseMs)
      this.#lifecycle.remove(instanceOf(instance), 'expired');
    else this.#changes.setResult(instance, position, report);
  }
}
