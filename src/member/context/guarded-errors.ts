/** Connects the `ReportGuard` with the log and the metrics of a member. */

import type { ReportGuard } from '../../shared/base/report-guard.ts';
import type { MemberFacilities } from './facilities.ts';
import type { MemberMetrics } from './member-metrics.ts';

/** Logs and counts the errors that a guard has caught since the last call, with one line for each part. */
export function logGuardedErrors(guard: ReportGuard, { logger, metrics }: MemberFacilities): void {
  for (const { part, error, service, count } of guard.take()) {
    logger.error(
      { err: error, part, service, count },
      'a part that only feeds reports has failed and begins again; the data is not affected; please report this bug',
    );
    metrics.reportFailed(part, count);
  }
}

/** Returns metrics that never throw, so that the core can update them anywhere. */
export function guardMetrics(metrics: MemberMetrics, guard: ReportGuard): MemberMetrics {
  const guarded =
    <Name extends keyof MemberMetrics>(name: Name) =>
    (...values: Parameters<MemberMetrics[Name]>): void =>
      guard.run('metrics', () => Reflect.apply(metrics[name], metrics, values));
  return {
    writeCompleted: guarded('writeCompleted'),
    eventLoopDelay: guarded('eventLoopDelay'),
    expired: guarded('expired'),
    electionStarted: guarded('electionStarted'),
    leaderChanged: guarded('leaderChanged'),
    snapshotTaken: guarded('snapshotTaken'),
    forwarded: guarded('forwarded'),
    reportFailed: guarded('reportFailed'),
  };
}
