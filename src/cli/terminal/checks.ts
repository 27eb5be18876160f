import { type CheckBody, isProbed } from '../../model/checks/checks.ts';
import { resultText } from '../../model/differences.ts';
import type { InstanceRecord } from '../../model/records.ts';

type Checked = Pick<InstanceRecord, 'checks'>;

/** Whether the status of an instance depends on heartbeats. Otherwise, `last_heartbeat` says nothing about it. */
export function needsHeartbeats(instance: {
  readonly checks?: readonly Pick<CheckBody, 'type'>[] | undefined;
  readonly permanent?: boolean | undefined;
}): boolean {
  return instance.checks?.length ? !instance.checks.every(isProbed) : !instance.permanent;
}

/** The worst check that does not pass, such as `http is critical (HTTP 503)`; empty if all pass. Not yet `printable`. */
export function checkProblem({ checks = [] }: Checked): string {
  const [worst, ...others] = ['critical', 'unknown', 'warning'].flatMap((status) =>
    checks.filter((check) => check.status === status),
  );
  if (!worst) return '';
  return `${worst.id} is ${resultText(worst)}${others.length > 0 ? `, and ${others.length} more` : ''}`;
}
