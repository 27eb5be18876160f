import type { ClusterStatus } from '../service.ts';
import type { FindingCode } from './sentences.ts';

/** Something that is wrong with a member or its cluster. */
export interface Finding {
  /**
   * Identifies the kind of problem. Unlike the message, it stays the same across releases. Later releases add codes.
   */
  readonly code: string;
  /** The members that the finding is about. */
  readonly members: readonly string[];
  /** What is wrong, and what to do about it. */
  readonly message: string;
}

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

interface Diagnosed extends Pick<ClusterStatus, 'node' | 'advice' | 'findings'> {
  readonly members: readonly { readonly id: string }[];
}

/** Returns the findings of a status. For a status of an earlier release, it derives them from the advice text. */
export function findingsOf({ node, advice, findings = [], members }: Diagnosed): readonly Finding[] {
  return findings.length > 0
    ? findings
    : findingsInText(
        advice ?? '',
        node,
        members.map(({ id }) => id),
      );
}

/** These findings say whether a member without a leader answers from its disk, and how old that data is. */
const diskCodes: readonly string[] = [
  'serving-from-disk',
  'disk-data-too-old',
  'disk-data-from-future',
] satisfies FindingCode[];

/** These findings name a way around the limit of a token that may read only some services. */
export const undoneLimitCodes = ['anonymous-undoes-limits', 'dns-undoes-limits'] as const satisfies FindingCode[];

/** Released clients take any other code for a problem, so a new kind of warning needs its own field in the status. */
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

/**
 * Derives findings from an advice text. Earlier releases send only the text, and their gateways pass on only the text.
 * No other code may search advice for phrases. The first finding gets the whole text of the problems as its message.
 * @param node the member that wrote the text
 * @param ids the members that the text can name
 */
function findingsInText(advice: string, node: string, ids: readonly string[]): readonly Finding[] {
  const [reminder] = /No restart is needed, but .*? loses its data directory\)\./.exec(advice) ?? [];
  // "This member" is replaced by its name, because the user may have asked a different member.
  const text = advice
    .replace(reminder ?? '', '')
    .replace(/(?:(\S+): )?this member\b/gi, (_, label) =>
      ids.includes(label) ? label : `${label ? `${label}: ` : ''}${node}`,
    )
    .trim();
  // Advice about --peers lists all members, which does not mean that they have a problem.
  const words = text.replace(/with the addresses of .*?\.(?= |$)/g, '').split(/[.,:]?(?: |$)/);
  const damaged = ids.filter((id) => [',', '.'].some((end) => text.includes(`Do not restart ${id}${end}`)));
  const named = ids.filter((id) => words.includes(id) && !damaged.includes(id));
  const found: [FindingCode | 'other', readonly string[]][] = [];
  if (text.includes(`${node} was removed from the cluster`)) found.push(['removed', [node]]);
  if (text.includes('fewer than a majority of the members are running')) found.push(['no-majority', named]);
  if (damaged.length > 0) found.push(['missing-files', damaged]);
  if (text !== '' && (named.length > 0 || found.length === 0)) found.push(['other', named]);
  const findings = found.map(([code, members], i) => ({ code, members, message: i === 0 ? text : '' }));
  return reminder ? [...findings, { code: 'peers-reminder', members: [node], message: reminder }] : findings;
}
