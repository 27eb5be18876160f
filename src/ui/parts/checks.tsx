import { silentNodeOf } from '../../shared/model/nodes/node-problems.ts';
import { silenceText } from '../../shared/replicated/causes/recorded-reasons.ts';
import type { CheckRecord, CheckStatus } from '../../shared/replicated/checks/checks.ts';
import { isGeneratedId } from '../../shared/replicated/nodes/instance-names.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';

type Checked = Pick<InstanceRecord, 'checks'>;

const ranks: Readonly<Record<CheckStatus, number>> = { critical: 0, unknown: 1, warning: 2, passing: 3 };

const verbs: Readonly<Record<CheckStatus, string>> = {
  critical: 'fails',
  unknown: 'has no result',
  warning: 'warns',
  passing: 'passes',
};

export function worstCheck({ checks }: Checked): CheckRecord | undefined {
  return checks?.toSorted((one, other) => ranks[one.status] - ranks[other.status])[0];
}

interface CheckTextProps {
  readonly check: CheckRecord;
  /** The instance that has the check. */
  readonly of: Pick<InstanceRecord, 'metadata'>;
  readonly isPast?: boolean;
}

/**
 * Describes a check, for example as "check http fails: HTTP 503". The id and the output are isolated with <bdi>,
 * because they can contain a character that reverses all text after it. A generated id tells the reader nothing, so it is omitted.
 */
export function CheckText({ check, of, isPast = false }: CheckTextProps) {
  const node = silentNodeOf({ ...of, checks: [check] });
  if (node !== undefined) return <bdi>{silenceText(node)}</bdi>;
  const { id, status, output } = check;
  return (
    <>
      check
      {!isGeneratedId(id) && (
        <>
          {' '}
          <bdi>{id}</bdi>
        </>
      )}{' '}
      {isPast && status === 'critical' ? 'failed' : verbs[status]}
      {output && ': '}
      <bdi>{output}</bdi>
    </>
  );
}
