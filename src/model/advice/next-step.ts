import { isStandbyOrReplica } from '../member-role.ts';
import type { ClusterStatus } from '../service.ts';

type Known = Pick<ClusterStatus, 'node' | 'advice' | 'leader' | 'members' | 'failures_tolerated'>;

export const nothingToDo = 'Nothing to do.';

/** Members report to each other once a second, after they have connected. */
const firstReportsSeconds = 3;

/** Members write these phrases into their advice. The next step depends on them, also across releases. */
export const noMajority = 'fewer than a majority of the members are running';
export const useRecover = 'see "Recover from a lost majority" in docs/backup.md, and use "chora-manifest recover"';
export const wasRemoved = (id: string) => `${id} was removed from the cluster`;
export const doNotRestart = (id: string) => `Do not restart ${id}`;

export const memberCommand = (words: string) => `"chora-manifest member ${words} --cluster-secret-file FILE"`;

/** A member that is alone has no cluster secret before its first invitation. */
export const inviteCommand = (members: number) =>
  members === 1 ? '"chora-manifest member invite"' : memberCommand('invite');

/** Advice for the next start of a member. It is no problem of the running cluster, and comes after all others. */
export const peersReminder = (id: string, option: string) =>
  `No restart is needed, but add this to later starts of ${id}: ${option} (without it, ${id} begins an empty cluster if it loses its data directory).`;

const reminderPattern = / ?(No restart is needed, but .*? loses its data directory\)\.)/;

/** What is wrong now, and what only matters at the next start. */
export function splitAdvice(advice: string | null): {
  readonly problem: string | null;
  readonly reminder: string | null;
} {
  return {
    problem: advice?.replace(reminderPattern, '').trim() || null,
    reminder: advice?.match(reminderPattern)?.[1] ?? null,
  };
}

/** `a, b and c` */
export function names(ids: readonly string[]): string {
  const sorted = [...ids].sort();
  const last = sorted.pop() ?? 'nobody';
  return sorted.length === 0 ? last : `${sorted.join(', ')} and ${last}`;
}

/** What to do about a cluster of which at least one member responds. */
export function nextStep(status: Known): string {
  const { problem, reminder } = splitAdvice(status.advice);
  const step = stepForProblem({ ...status, advice: problem });
  return reminder === null ? step : `${step.replace(nothingToDo, '')} ${reminder}`.trim();
}

function stepForProblem({ node, advice, leader, members, failures_tolerated: tolerated }: Known): string {
  const steps: string[] = [];
  if (advice !== null) steps.push(asSentences(advice, node, members));
  // Without a leader, the advice is about them.
  if (advice !== null && leader === null) {
    if (advice.includes(noMajority)) {
      steps.push(`Only if these members are lost for good, ${useRecover}.`);
    }
    return steps.join(' ');
  }
  const forUnreachable = stepsForUnreachable({ node, advice, members });
  // A lost member comes first, unless the advice can be its cause.
  if (silentIn(advice, members).length > 0) steps.push(...forUnreachable);
  else steps.unshift(...forUnreachable);
  if (steps.length > 0) return steps.join(' ');
  const learners = learnersOf(members);
  if (learners.length > 0) return `Wait: ${names(learners)} will vote after receiving all data.`;
  const voters = members.filter(({ voter }) => voter).length;
  // Before the versions: an upgrade of the next member would stop the cluster.
  if (voters > 2 && tolerated === 0)
    return 'Wait until all members are up to date. Then the cluster tolerates a failure. If this lasts, run "chora-manifest doctor".';
  if (new Set(members.map(({ version }) => version)).size > 1) {
    return 'The members run different versions. Update the others as well.';
  }
  if (tolerated > 0) return `${nothingToDo} If a member fails, the others continue.`;
  const state = voters === 2 ? 'The cluster stops if either voter fails.' : nothingToDo;
  return `${state} To tolerate a failure, add members to this cluster until it has three voters: run ${inviteCommand(members.length)}.`;
}

/** What to do about the members that do not respond, while the cluster works. */
export function stepsForUnreachable({
  node,
  advice,
  members,
}: Pick<Known, 'node' | 'advice' | 'members'>): readonly string[] {
  const isStarting = members.some(({ id, uptime_seconds }) => id === node && uptime_seconds < firstReportsSeconds);
  if (isStarting && members.some(({ reachable, last_contact_ms }) => !reachable && last_contact_ms === null))
    return [`${node} has just started, and has not heard from all members yet. Ask again in a few seconds.`];
  const silent = members.filter(({ reachable }) => !reachable).map(({ id }) => id);
  const steps: string[] = [];
  // A restart is not enough for a member that has lost files or has a full disk.
  const named = silentIn(advice, members);
  // The replacement of a learner would be one more voter.
  const learners = learnersOf(members).filter((id) => silent.includes(id) && !named.includes(id));
  const others = silent.filter((id) => !named.includes(id) && !learners.includes(id));
  if (named.length > 0) {
    steps.push(`${names(named)} ${named.length === 1 ? 'does' : 'do'} not respond: follow this advice first.`);
    const restartable = named.filter((id) => !forbidsRestart(advice, id));
    if (restartable.length > 0) steps.push(`If that does not help, restart ${names(restartable)}.`);
  }
  if (others.length > 0) {
    // Not "start": the process can exist and hang, and then a service manager starts nothing.
    const replace =
      others.length === 1
        ? `If its data is lost, replace it: run ${memberCommand(`replace ${others[0]}`)}`
        : `Replace those whose data is lost: run ${others.map((id) => memberCommand(`replace ${id}`)).join(' or ')}`;
    steps.push(`Restart ${names(others)}, or restore the connection. ${replace}.`);
  }
  for (const id of learners)
    steps.push(
      `Restart ${id}, or restore the connection. If you no longer need it, remove it: run ${memberCommand(`remove ${id}`)}.`,
    );
  return steps;
}

/** The members that do not respond, and that the advice names. */
function silentIn(advice: string | null, members: Known['members']): readonly string[] {
  // Advice on --peers lists all members, and says nothing about them.
  const words = advice?.replace(/with the addresses of .*?\.(?= |$)/g, '').split(/[.,:]?(?: |$)/) ?? [];
  return members.filter(({ id, reachable }) => !reachable && words.includes(id)).map(({ id }) => id);
}

function learnersOf(members: Known['members']): readonly string[] {
  return members.filter((member) => !member.voter && !isStandbyOrReplica(member)).map(({ id }) => id);
}

/** Whether the advice says that this member has lost files that it needs to start. */
export function forbidsRestart(advice: string | null, id: string): boolean {
  return [',', '.'].some((end) => advice?.includes(doNotRestart(id) + end));
}

/** The page reads from any member, so "this member" need not be the one in its address. */
function asSentences(advice: string, node: string, members: Known['members']): string {
  const ids = [node, ...members.map(({ id }) => id)];
  const text = advice.replace(/(\S+: )?this member\b/gi, (_, label = '') => {
    const other = label.slice(0, -2);
    return ids.includes(other) ? other : `${label}${node}`;
  });
  // The name of a member keeps its letters.
  const first = ids.some((id) => text.startsWith(id)) ? text[0] : text[0]?.toUpperCase();
  return `${first}${text.slice(1)}${text.endsWith('.') ? '' : '.'}`;
}
