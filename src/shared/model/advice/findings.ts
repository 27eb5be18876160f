import type { Finding } from '../responses/cluster.ts';
import type { ClusterStatus } from '../service.ts';
import type { FindingCode } from './sentences.ts';

export type { Finding } from '../responses/cluster.ts';

/** @param member if given, only findings about this member count */
export function has(findings: readonly Finding[], code: FindingCode, member?: string): boolean {
  return findings.some((each) => each.code === code && (member === undefined || each.members.includes(member)));
}

/**
 * Joins all messages into one text, or returns `null` if there are none. If consecutive findings of one kind end with
 * the same sentence, that sentence appears only once.
 */
export function adviceOf(findings: readonly Finding[]): string | null {
  const texts = findings.flatMap(({ code, message }, at) => {
    const next = findings[at + 1];
    const lastAt = message.lastIndexOf('. ') + 1;
    const isRepeated = lastAt > 0 && next?.code === code && next.message.endsWith(message.slice(lastAt));
    return (isRepeated ? message.slice(0, lastAt) : message) || [];
  });
  return texts.length === 0 ? null : texts.reduce((all, next) => `${all.replace(/\.$/, '')}. ${next}`);
}

type Diagnosed = Pick<ClusterStatus, 'findings'>;

export const findingsOf = ({ findings = [] }: Diagnosed): readonly Finding[] => findings;

/** These findings say whether a member without a leader answers from its disk, and how old that data is. */
const diskCodes: readonly string[] = [
  'serving-from-disk',
  'disk-data-too-old',
  'disk-data-from-future',
] satisfies FindingCode[];

/** These findings name a way around the limit of a token that may read only some services. */
export const undoneLimitCodes = ['anonymous-undoes-limits', 'dns-undoes-limits'] as const satisfies FindingCode[];

/** Released programs take any other code for a problem, so a new kind of warning needs its own field in the status. */
const reminderCodes: ReadonlySet<string> = new Set<FindingCode>([
  ...undoneLimitCodes,
  'peers-reminder',
  'moving',
  'serving-differs',
  'granting-paused',
]);

/**
 * A reminder is not urgent: it matters only at the next start, names a setting that can be intended, ends by itself, or
 * ends with the outage that another finding reports.
 */
export const isReminder = ({ code }: Finding) => reminderCodes.has(code) || diskCodes.includes(code);

/** Returns the findings that are current problems, which excludes reminders. */
export const problemsOf = (status: Diagnosed) => findingsOf(status).filter((each) => !isReminder(each));

export const problemTextOf = (status: Diagnosed) => adviceOf(problemsOf(status));

export const diskTextOf = (status: Diagnosed) =>
  adviceOf(findingsOf(status).filter(({ code }) => diskCodes.includes(code)));

export const reminderOf = (status: Diagnosed) => adviceOf(findingsOf(status).filter(isReminder));
