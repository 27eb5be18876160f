import { type CheckRecord, type CheckStatus, isProbed } from '../../shared/model/checks/checks.ts';
import { resultText } from '../../shared/model/differences.ts';
import { silenceText, silentNodeOf } from '../../shared/model/nodes/node-problems.ts';
import type { InstanceRecord } from '../../shared/model/records.ts';
import { exactDuration } from './time.tsx';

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
 * because they can contain a character that reverses all text after it.
 */
export function CheckText({ check, of, isPast = false }: CheckTextProps) {
  const node = silentNodeOf({ ...of, checks: [check] });
  if (node !== undefined) return <bdi>{silenceText(node)}</bdi>;
  const { id, status, output } = check;
  return (
    <>
      check <bdi>{id}</bdi> {isPast && status === 'critical' ? 'failed' : verbs[status]}
      {output && ': '}
      <bdi>{output}</bdi>
    </>
  );
}

/** Lists the result, the target and the options of each check as name-value pairs, for the details of a record. */
export function fieldsOfChecks({ checks = [] }: Checked): readonly (readonly [string, string])[] {
  return checks.flatMap(({ id, type, target, interval, timeout, status, output, since, ...options }) => {
    const probe = `${type} ${target} every ${exactDuration(interval)}, timeout ${exactDuration(timeout)}`;
    const fields = { since, ...(isProbed({ type }) && { probe }), ...options };
    return [
      [`checks.${id}`, resultText({ status, output })] as const,
      ...Object.entries(fields).map(([name, value]) => [`checks.${id}.${name}`, String(value)] as const),
    ];
  });
}
