import { formatList } from '../../base/text/formats.ts';
import { isStandbyOrReplica } from '../member-role.ts';
import type { ClusterStatus } from '../service.ts';
import { inviteCommand, memberCommand, names, namesWith, removeCommand, seeRecovery } from './advice-text.ts';
import { adviceOf, type Finding, has, problemsOf, reminderOf } from './findings.ts';

type Known = Pick<ClusterStatus, 'node' | 'advice' | 'findings' | 'leader' | 'members' | 'failures_tolerated'>;

/** Members report to each other once a second, after they have connected. */
const firstReportsSeconds = 3;

/** Returns what the operator should do next, given the status from one member. */
export function nextStep(status: Known): string {
  return requiredStep(status) ?? `Nothing to do. ${outlookOf(status)}`;
}

/** Works like `nextStep`, but returns `null` if there is nothing to do. */
export function requiredStep(status: Known): string | null {
  const [step, reminder] = [stepForProblems(status), reminderOf(status)];
  return reminder === null ? step : `${step ?? outlookOf(status)} ${reminder}`;
}

function outlookOf({ failures_tolerated, members }: Known): string {
  if (failures_tolerated > 0) return 'If a member fails, the others continue.';
  return `To tolerate a failure, add members to this cluster until it has three voters: run ${inviteCommand(members.length)}.`;
}

function stepForProblems(status: Known): string | null {
  const { leader, members, failures_tolerated: tolerated } = status;
  const problems = problemsOf(status);
  const advice = adviceOf(problems);
  const advised = advice === null ? [] : [asSentences(advice, status)];
  // Without a leader, the advice already covers the members that do not respond.
  if (advice !== null && leader === null) {
    const lastResort = has(problems, 'no-majority') ? [`Only if these members are lost for good, ${seeRecovery}.`] : [];
    return [...advised, ...lastResort].join(' ');
  }
  const forUnreachable = stepsForUnreachable(status);
  // The steps for unreachable members come first, unless the advice is about such a member and may explain its failure.
  const steps =
    silentIn(problems, members).length > 0 ? [...advised, ...forUnreachable] : [...forUnreachable, ...advised];
  if (steps.length > 0) return steps.join(' ');
  const learners = learnersOf(members);
  if (learners.length > 0) return `Wait: ${names(learners)} will vote after receiving all data.`;
  const voters = members.filter(({ voter }) => voter).length;
  // This check precedes the check of the versions, because upgrading the next member now would stop the cluster.
  if (voters > 2 && tolerated === 0)
    return 'Wait until all members are up to date. Then the cluster tolerates a failure. If this lasts, run "chora-manifest doctor".';
  if (new Set(members.map(({ version }) => version)).size > 1) {
    return 'The members run different versions. Upgrade the remaining members.';
  }
  return tolerated === 0 && voters === 2 ? `The cluster stops if either voter fails. ${outlookOf(status)}` : null;
}

/** Returns what the operator should do about unreachable members while the cluster still has a leader. */
export function stepsForUnreachable(status: Known): readonly string[] {
  const { node, members } = status;
  const problems = problemsOf(status);
  const isStarting = members.some(({ id, uptime_seconds }) => id === node && uptime_seconds < firstReportsSeconds);
  if (isStarting && members.some(({ reachable, last_contact_ms }) => !reachable && last_contact_ms === null))
    return [`${node} has just started, and has not heard from all members yet. Ask again in a few seconds.`];
  const silent = members.filter(({ reachable }) => !reachable).map(({ id }) => id);
  const steps: string[] = [];
  // Members with a finding get its advice first, because a restart does not help against lost files or a full disk.
  const named = silentIn(problems, members);
  // Learners get no advice to replace them, because the replacement would add a voter to the cluster.
  const learners = learnersOf(members).filter((id) => silent.includes(id) && !named.includes(id));
  const others = silent.filter((id) => !named.includes(id) && !learners.includes(id));
  if (named.length > 0) {
    steps.push(`${namesWith(named, 'does', 'do')} not respond: follow this advice first.`);
    const restartable = named.filter((id) => !has(problems, 'missing-files', id));
    if (restartable.length > 0) steps.push(`If that does not help, restart ${names(restartable)}.`);
  }
  if (others.length > 0) {
    // The text says "restart" and not "start", because a service manager starts nothing if the process exists and
    // hangs.
    const replace =
      others.length === 1
        ? `If its data is lost, replace it: run ${memberCommand(`replace ${others[0]}`)}`
        : `Replace the members whose data is lost: run ${formatList(
            others.map((id) => memberCommand(`replace ${id}`)),
            { word: 'or' },
          )}`;
    steps.push(`Restart ${names(others)}, or restore the connection. ${replace}.`);
  }
  for (const id of learners)
    steps.push(
      `Restart ${id}, or restore the connection. If you no longer need it, remove it: run ${removeCommand(id)}.`,
    );
  return steps;
}

/** Returns the unreachable members that one of the findings is about. */
function silentIn(findings: readonly Finding[], members: Known['members']): readonly string[] {
  const named = findings.flatMap((each) => each.members);
  return members.filter(({ id, reachable }) => !reachable && named.includes(id)).map(({ id }) => id);
}

function learnersOf(members: Known['members']): readonly string[] {
  return members.filter((member) => !member.voter && !isStandbyOrReplica(member)).map(({ id }) => id);
}

function asSentences(text: string, { node, members }: Known): string {
  const ids = [node, ...members.map(({ id }) => id)];
  // The first letter is capitalised, unless the text begins with the name of a member.
  const first = ids.some((id) => text.startsWith(id)) ? text[0] : text[0]?.toUpperCase();
  return `${first}${text.slice(1)}${text.endsWith('.') ? '' : '.'}`;
}
