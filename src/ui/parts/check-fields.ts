import { formatDuration } from '../../shared/base/text/formats.ts';
import { resultText } from '../../shared/model/differences.ts';
import { isProbed } from '../../shared/replicated/checks/checks.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';

/** Lists the result, the target and the options of each check as name-value pairs, for the details of a record. */
export function fieldsOfChecks({
  checks = [],
}: Pick<InstanceRecord, 'checks'>): readonly (readonly [string, string])[] {
  return checks.flatMap(({ id, type, target, interval, timeout, status, output, since, ...options }) => {
    const probe = `${type} ${target} every ${formatDuration(interval, 'exact')}, timeout ${formatDuration(timeout, 'exact')}`;
    const fields = { since, ...(isProbed({ type }) && { probe }), ...options };
    return [
      [`checks.${id}`, resultText({ status, output })] as const,
      ...Object.entries(fields).map(([name, value]) => [`checks.${id}.${name}`, String(value)] as const),
    ];
  });
}
