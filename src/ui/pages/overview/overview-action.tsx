import type { Problem } from '../../../shared/model/overview.ts';
import { namedEnvironmentOf } from '../../../shared/model/verdict.ts';
import { isServing } from '../../../shared/replicated/conditions.ts';
import { environmentOf } from '../../../shared/replicated/drains/guard.ts';
import type { InstanceRecord } from '../../../shared/replicated/records.ts';
import { respondingUrl } from '../../live/freshness.ts';
import { useView } from '../../live/use-view.ts';
import { CopyButton } from '../../parts/copy.tsx';
import { Loading } from '../../parts/frame/loading.tsx';
import { servingCount } from '../../parts/shown-verdict.ts';
import { cliProgram, command } from '../cli-program.ts';

interface Action {
  readonly title: string;
  readonly advice: string;
  /** The CLI commands that the page offers for copying. */
  readonly commands: readonly string[];
}

/**
 * Returns the advice and the commands for a problem.
 * @param failing the ids of the affected instances that can be drained
 */
export function actionFor(problem: Problem, failing = problem.affected): Action {
  const { service, kind, instances, affected_total: total } = problem;
  const node = problem.verdict.failure?.node;
  // The commands name the environment, because otherwise an instance in another one would end a wait.
  const only = namedEnvironmentOf(problem.verdict);
  const about = (verb: string, ...options: readonly string[]) =>
    command(verb, [service], ...(only ? [`--environment ${only}`] : []), ...options);
  if (node !== undefined) {
    const advice = `The node ${node} has failed, so look at that machine and its agent. Its instances return by themselves when the node works again.`;
    return { title: 'What to do', advice, commands: [about('why'), command('nodes', [])] };
  }
  if (kind === 'failing_calls')
    return { title: 'What to do', advice: 'This command shows the reports.', commands: [about('why')] };
  if (instances === 0 || kind === 'down') {
    const verb = instances === 0 ? 'Start' : 'Restart';
    const advice = `Manifest does not run programs. ${verb} ${service}${only ? ` in ${only}` : ''} with the tool that runs it, such as systemd, Docker or Kubernetes. The first command says why the service is down, and the second waits until an instance is up.`;
    return {
      title: `How to ${verb.toLowerCase()}`,
      advice,
      commands: [about('why'), about('wait', '--timeout 10m')],
    };
  }
  const overdue = problem.verdict.drained?.filter((each) => each.overdue) ?? [];
  if (problem.verdict.state === 'restart_overdue') {
    const advice =
      'The restart was probably interrupted, and can block other restarts. Run its command again. If the instance works, you can end its drain instead:';
    return {
      title: 'How to finish',
      advice,
      commands: overdue.map(({ id }) => command('drain', [service, id], '--undo')),
    };
  }
  if (kind === 'unserved' || kind === 'below_minimum') {
    const advice =
      'Start another instance, or undrain one on the page of the service. If the registry has no result for an instance, wait for its heartbeat or look at its checks or its source. This command shows the state of each instance.';
    return { title: 'How to restore', advice, commands: [about('get')] };
  }
  if (kind === 'expired') {
    const advice =
      'The first command says why the instances were lost. Start new instances in the same environment, and the second command shows when they register.';
    return { title: 'What to do', advice, commands: [about('why'), about('watch')] };
  }
  // Draining is suggested only for flapping instances, and only if clients have another instance to call. Clients skip
  // an unhealthy instance anyway.
  if (kind === 'unhealthy' || servingCount(problem) === 0 || failing.length === 0 || total >= instances) {
    const noDrain =
      kind === 'flapping'
        ? 'Draining does not help: the failing instances are gone or drained already, or no other one in their environment can take their requests. '
        : '';
    const advice = `${noDrain}Read the logs of the instances. This command shows when they stopped, and their versions.`;
    return { title: 'What to do', advice, commands: [about('history')] };
  }
  return adviseDrain(problem, failing);
}

function adviseDrain({ service, affected, affected_total: total }: Problem, failing: readonly string[]): Action {
  const advice =
    'Clients skip a drained instance while another one is up. This ends with the option --undo, or when the instance is deregistered. If writes require a token, set MANIFEST_AUTH_TOKEN first.';
  const rest = total > affected.length ? ' The page of the service lists the other instances.' : '';
  return {
    title: 'How to drain',
    advice: advice + rest,
    commands: failing.map((id) => command('drain', [service, id])),
  };
}

/**
 * Returns the ids of the affected instances whose requests another instance can take over. That other instance must be
 * up and not drained, be in the same environment, and have all the interfaces. Ids that are no longer registered are
 * omitted, because they cannot be drained.
 */
function drainable(
  { affected, affected_total: total }: Problem,
  registered: readonly InstanceRecord[],
): readonly string[] {
  const inService = registered.filter(({ draining }) => !draining);
  const others = inService.filter((each) => isServing(each) && !affected.includes(each.id));
  // The overview names only the first few failing instances, so `others` may include the remaining ones. It must have
  // more instances than that remainder.
  const hasHealthy = (failing: InstanceRecord) =>
    others.filter((other) => canReplace(other, failing)).length > total - affected.length;
  return inService.filter((each) => affected.includes(each.id) && hasHealthy(each)).map(({ id }) => id);
}

function canReplace(other: InstanceRecord, failing: InstanceRecord): boolean {
  const hasInterfaces = Object.keys(failing.interfaces).every((type) => Object.hasOwn(other.interfaces, type));
  return hasInterfaces && environmentOf(other) === environmentOf(failing);
}

/** Shows the advice for a problem, with commands to copy. */
export function ActionCommands({ problem }: { readonly problem: Problem }) {
  const { service, kind } = problem;
  const { value: registered } = useView('getInstances', kind === 'flapping' ? [service, {}] : null);
  if (kind === 'flapping' && !registered) {
    return (
      <div class="problem-action">
        <Loading />
      </div>
    );
  }
  const { advice, commands } = actionFor(problem, drainable(problem, registered ?? []));
  const program = cliProgram(respondingUrl.value, commands);
  return (
    <div class="problem-action">
      <p class="soft">{advice}</p>
      <pre>{program}</pre>
      <CopyButton text={program} what={`the commands for ${service}`} />
    </div>
  );
}
