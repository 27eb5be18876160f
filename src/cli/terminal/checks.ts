import { resultText } from '../../shared/model/differences.ts';
import { silentNodeOf } from '../../shared/model/nodes/node-problems.ts';
import { silenceText } from '../../shared/replicated/causes/recorded-reasons.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';

type Checked = Pick<InstanceRecord, 'checks' | 'metadata'>;

/**
 * Describes the worst health check that does not pass, such as `http is critical (HTTP 503)`. The result is empty if
 * all checks pass. The caller must escape control characters with `printable`.
 */
export function checkProblem(record: Checked): string {
  const { checks = [] } = record;
  const node = silentNodeOf(record);
  if (node !== undefined) return silenceText(node);
  const [worst, ...others] = ['critical', 'unknown', 'warning'].flatMap((status) =>
    checks.filter((check) => check.status === status),
  );
  if (!worst) return '';
  return `${worst.id} is ${resultText(worst)}${others.length > 0 ? `, and ${others.length} more` : ''}`;
}

/** Works like `checkProblem`, and returns a clause that can follow "because". */
export function checkReason(record: Checked): string {
  const problem = checkProblem(record);
  return problem && silentNodeOf(record) === undefined ? `check ${problem}` : problem;
}
