import { formatList } from '../../../../shared/base/text/formats.ts';
import { shortfallText } from '../../../../shared/model/drains/refusal.ts';
import { canList } from '../../../../shared/model/listability.ts';
import { movedCallersText } from '../../../../shared/model/moved-callers.ts';
import { isExternal } from '../../../../shared/model/nodes/node-records.ts';
import { ownerAdviceOf } from '../../../../shared/model/nodes/owner-advice.ts';
import { isPresumed } from '../../../../shared/model/presumptions.ts';
import { chosenRecords, interfaceNames, type TrafficInterface } from '../../../../shared/model/traffic.ts';
import { verdictStates } from '../../../../shared/model/verdict.ts';
import { isServing, isTakenAsUp } from '../../../../shared/replicated/conditions.ts';
import { environmentOf, minimumOf, shortfallOf, spelledLike } from '../../../../shared/replicated/drains/guard.ts';
import { otherIdsOf } from '../../../../shared/replicated/drains/processes.ts';
import { workersOf } from '../../../../shared/replicated/drains/servers.ts';
import { electionOf } from '../../../../shared/replicated/locks/election-groups.ts';
import { defaultWeight } from '../../../../shared/replicated/maintenance.ts';
import { nodeNameOf } from '../../../../shared/replicated/nodes/nodes.ts';
import { assumedEnvironment, type InstanceRecord } from '../../../../shared/replicated/records.ts';
import type { Effect } from '../../../parts/actions/confirmation.tsx';
import { withLabels } from '../../../parts/actions/labelled-shortfall.ts';
import type { Action, ActionKind } from './actions.ts';

/**
 * Predicts what an action leaves of a service, by the rules in `shared/model/traffic.ts` and `shared/replicated/drains/guard.ts`.
 * @param instances the current instances of the service
 * @param weight the new weight, for the action `weigh`
 */
export function effectsOf(
  { kind, instance: chosen }: Action,
  instances: readonly InstanceRecord[],
  weight: number,
): readonly Effect[] {
  const instance = instances.find(({ id }) => id === chosen.id) ?? chosen;
  const others = instances.filter(({ id }) => id !== instance.id);
  if (kind === 'weigh') return [shareOf(instance, others, weight)];
  return kind === 'undrain' ? [returnOf(instance)] : effectsOfLeaving(kind, instance, others);
}

function returnOf(instance: InstanceRecord): Effect {
  const node = nodeNameOf(instance);
  if (instance.maintenance && node !== undefined && !isExternal(instance)) {
    const text = `The instance stays in the maintenance that its agent has begun. To end that, run "consul maint -disable" on ${node}.`;
    return { text, isWarning: true };
  }
  const when = isTakenAsUp(instance) ? '' : ` as soon as it is up. It is ${instance.status} now`;
  return { text: `Clients send requests to this instance again${when}.` };
}

function effectsOfLeaving(
  kind: ActionKind,
  instance: InstanceRecord,
  listed: readonly InstanceRecord[],
): readonly Effect[] {
  const workers = workersOf(instance, listed);
  const otherIds = otherIdsOf(instance, listed);
  const beside = [...workers, ...otherIds];
  const isEarlierId = otherIds.some((each) => each.registered_at > instance.registered_at);
  const leaving = kind === 'drain' && !isEarlierId ? [instance, ...beside] : [instance];
  const others = listed.filter((each) => !leaving.includes(each));
  const parts = workers.length > 0 ? 'workers of this server' : 'ids of this process';
  const after = kind === 'drain' ? [...others, ...leaving.map((each) => ({ ...each, draining: true }))] : others;
  return [
    ...(leaving.length > 1 ? [{ text: `All ${leaving.length} ${parts} drain together.` }] : []),
    // The guard takes all workers of a server away, so it says nothing about the deregistration of one.
    ...(kind === 'drain' || !beside.some(isServing) ? minimumAfter(kind, instance, listed, leaving) : []),
    ...remainderOf(instance, others),
    ...(kind === 'drain' ? verdictAfterDrain(instance, others) : []),
    ...handoverOf(instance, others),
    ...lostListings(instance, [...others, ...leaving], after),
    ...(kind === 'deregister' ? movedCallers(instance, others) : []),
    { text: kind === 'drain' ? drainText(instance, others) : deregistrationText(instance) },
  ];
}

/** Returns " in production" or the like, if the service also runs in another environment than that of the instance. */
export function whereOf(instance: InstanceRecord, all: readonly InstanceRecord[]): string {
  const environment = environmentOf(instance);
  return all.some((other) => environmentOf(other) !== environment) ? ` in ${environment}` : '';
}

/** Says whether the service keeps its minimum. The registry refuses only a drain, because a deregistration reports a fact. */
function minimumAfter(
  kind: ActionKind,
  instance: InstanceRecord,
  others: readonly InstanceRecord[],
  leaving: readonly InstanceRecord[],
): readonly Effect[] {
  const all = [instance, ...others];
  const ids = leaving.map(({ id }) => id);
  const shortfall = shortfallOf(all, ids, 0, 'ids');
  if (shortfall) {
    const outcome =
      kind === 'drain'
        ? 'The registry will refuse this drain unless you force it.'
        : 'The minimum does not prevent a deregistration.';
    return [{ text: `${shortfallText(withLabels(shortfall, all))} ${outcome}`, isWarning: true }];
  }
  const minimum = minimumOf(spelledLike(instance, all), environmentOf(instance));
  return minimum > 0 && kind === 'drain'
    ? [{ text: `The minimum of ${minimum} up${whereOf(instance, others)} allows this drain.` }]
    : [];
}

/** Announces the verdict that the reports will show after the last serving instance of an environment is drained. */
function verdictAfterDrain(instance: InstanceRecord, others: readonly InstanceRecord[]): readonly Effect[] {
  if (servingBeside(instance, others).length > 0 || !isServing(instance)) return [];
  const state = `${verdictStates.draining.word}${whereOf(instance, others)}`;
  return [{ text: `${instance.name} will be ${state}, and will need attention.` }];
}

/** Returns the instances that can take over the requests of an instance. */
export function servingBeside(instance: InstanceRecord, others: readonly InstanceRecord[]): readonly InstanceRecord[] {
  return others.filter((other) => isServing(other) && environmentOf(other) === environmentOf(instance));
}

function drainText(instance: InstanceRecord, others: readonly InstanceRecord[]): string {
  const use =
    servingBeside(instance, others).length > 0
      ? 'clients prefer the other instances'
      : "Manifest's clients and DNS use it as a last resort while it is up";
  return `The instance stays registered, and ${use}. The drain lasts until you undrain the instance or it is deregistered.`;
}

/** The registry cannot know whether a program keeps its registration, because an instance with checks needs no heartbeats. */
function deregistrationText(instance: InstanceRecord): string {
  const advice =
    ownerAdviceOf(instance) ??
    'If a client keeps the instance registered, it registers again at its next heartbeat, without a drain or a weight. To keep requests away from a running instance, drain it instead.';
  return `This does not stop the program. ${advice}`;
}

/** Says which callers get another environment when their own one loses its last instance. */
function movedCallers(instance: InstanceRecord, others: readonly InstanceRecord[]): readonly Effect[] {
  const environment = environmentOf(instance);
  const moved = movedCallersText([instance, ...others], environment, others);
  // The member decides only at the removal whether production keeps the name.
  const condition = environment === assumedEnvironment ? ' That does not happen if production keeps the name.' : '';
  return moved ? [{ text: moved + condition, isWarning: true }] : [];
}

/** Says which instances can take over the requests. An instance in another environment cannot. */
function remainderOf(instance: InstanceRecord, others: readonly InstanceRecord[]): readonly Effect[] {
  if (others.length === 0) return [{ text: `This is the last instance of ${instance.name}.`, isWarning: true }];
  const where = whereOf(instance, others);
  const serving = servingBeside(instance, others);
  if (serving.length === 0) return [{ text: `No other instance${where} is up and not draining.`, isWarning: true }];
  const remain = serving.length === 1 ? '1 other instance stays' : `${serving.length} other instances stay`;
  const lost = Object.keys(instance.interfaces).filter(
    (type) => !serving.some(({ interfaces }) => Object.hasOwn(interfaces, type)),
  );
  const lacking = `No other instance that is up${where} offers ${formatList(lost)}.`;
  const state = serving.some(isPresumed) ? 'in traffic' : 'up';
  return [
    { text: `${remain} ${state}${where}.` },
    ...(lost.length > 0 ? [{ text: lacking, isWarning: true as const }] : []),
  ];
}

/** Says whether the leader has a successor. Each environment has an election of its own, which the member decides. */
function handoverOf({ name, leader, metadata }: InstanceRecord, others: readonly InstanceRecord[]): readonly Effect[] {
  if (!leader) return [];
  const hasSuccessor = others.some(
    (other) =>
      other.candidate &&
      isServing(other) &&
      electionOf(other.metadata.environment) === electionOf(metadata.environment),
  );
  const role = `This instance is the leader of ${name}${metadata.environment ? ` in ${metadata.environment}` : ''}`;
  return hasSuccessor
    ? [{ text: `${role}, and another candidate will take over.` }]
    : [{ text: `${role}, and no other candidate can take over.`, isWarning: true }];
}

/** Names the ways of finding the service that return an instance of this environment now, and will return none after the action. */
function lostListings(
  instance: InstanceRecord,
  before: readonly InstanceRecord[],
  after: readonly InstanceRecord[],
): readonly Effect[] {
  const isBeside = (other: InstanceRecord): boolean => environmentOf(other) === environmentOf(instance);
  const named: TrafficInterface[] = [
    'clients',
    'dns',
    'consul',
    ...(instance.interfaces.MCP ? (['mcp'] as const) : []),
  ];
  const lost = named
    .filter((through) => {
      const isListed = (each: InstanceRecord) => canList[through](each) && (through !== 'mcp' || each.interfaces.MCP);
      const finds = (instances: readonly InstanceRecord[]) =>
        chosenRecords(instances.filter(isBeside).filter(isListed), through).length > 0;
      return finds(before) && !finds(after);
    })
    .map((through) => interfaceNames[through]);
  return lost.length > 0
    ? [{ text: `${formatList(lost)} will find no healthy instance${whereOf(instance, before)}.`, isWarning: true }]
    : [];
}

function shareOf(instance: InstanceRecord, others: readonly InstanceRecord[], weight: number): Effect {
  if (!isServing(instance)) return { text: 'The weight takes effect when the instance is up and not draining.' };
  const siblings = servingBeside(instance, others);
  const rest = siblings.reduce((sum, other) => sum + (other.weight ?? defaultWeight), 0);
  if (rest === 0)
    return {
      text: `No other instance${whereOf(instance, others)} is up and not draining, so this one gets all requests with any weight.`,
    };
  const percent = (own: number) => `${Number(((100 * own) / (own + rest)).toFixed(1))}%`;
  const now = percent(instance.weight ?? defaultWeight);
  return {
    text: `Clients that follow weights will send this instance ${percent(weight)} of their requests. It gets ${now} now.`,
  };
}
