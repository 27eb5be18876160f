import { formatList } from '../../../../shared/base/text/formats.ts';
import { shortfallText } from '../../../../shared/model/drains/refusal.ts';
import { canList } from '../../../../shared/model/listability.ts';
import { movedCallersText } from '../../../../shared/model/moved-callers.ts';
import { isExternal } from '../../../../shared/model/nodes/node-records.ts';
import { ownerAdviceOf } from '../../../../shared/model/nodes/owner-advice.ts';
import { isPresumed } from '../../../../shared/model/presumptions.ts';
import { chosenRecords, interfaceNames, type TrafficInterface } from '../../../../shared/model/traffic.ts';
import { isServing, isTakenAsUp } from '../../../../shared/replicated/conditions.ts';
import { environmentOf, minimumOf, shortfallOf, spelledLike } from '../../../../shared/replicated/drains/guard.ts';
import { oneOfEachProcess, otherIdsOf } from '../../../../shared/replicated/drains/processes.ts';
import { drainsWith, workersOf } from '../../../../shared/replicated/drains/servers.ts';
import { electionOf, mayLead } from '../../../../shared/replicated/locks/election-groups.ts';
import { defaultWeight } from '../../../../shared/replicated/maintenance.ts';
import { instanceLabel } from '../../../../shared/replicated/nodes/instance-names.ts';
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
  if (kind === 'undrain') return [returnOf(instance)];
  return kind === 'drain' ? effectsOfDrain(instance, others) : effectsOfDeregistration(instance, others);
}

function returnOf(instance: InstanceRecord): Effect {
  const node = nodeNameOf(instance);
  if (instance.maintenance && node !== undefined && !isExternal(instance)) {
    const text = `The instance is in the maintenance that its agent has begun. To end that, run "consul maint -disable" on ${node}.`;
    return { text, isWarning: true };
  }
  const when = isTakenAsUp(instance) ? '' : ` as soon as it is up. It is ${instance.status} now`;
  return { text: `Clients send requests to this instance again${when}.` };
}

const lastingDrain = 'The drain lasts until you undrain the instance or it is deregistered.';

function effectsOfDrain(instance: InstanceRecord, listed: readonly InstanceRecord[]): readonly Effect[] {
  const otherIds = otherIdsOf(instance, listed);
  const beside = new Set([...otherIds, ...listed.filter(drainsWith(instance))]);
  const others = listed.filter((each) => !beside.has(each));
  // Records do not show which id of a process has registered last, and so which ids drain. Nothing here depends on that.
  if (otherIds.length > 0) {
    const text = `This process has ${otherIds.length + 1} ids, and the others can drain with this one.`;
    return [{ text }, ...remainderOf(instance, others), { text: lastingDrain }];
  }
  const leaving = [instance, ...beside];
  const after = [...others, ...leaving.map((each) => ({ ...each, draining: true }))];
  return [
    ...(beside.size > 0 ? [{ text: `All ${leaving.length} workers of this server drain together.` }] : []),
    ...minimumAfter('drain', instance, listed, leaving),
    ...remainderOf(instance, others),
    ...handoverOf(leaving.find(({ leader }) => leader) ?? instance, others),
    ...lostListings(instance, [...others, ...leaving], after),
    { text: `The instance stays registered, and ${useAfterDrain(instance, after)}. ${lastingDrain}` },
  ];
}

function effectsOfDeregistration(instance: InstanceRecord, others: readonly InstanceRecord[]): readonly Effect[] {
  // The guard takes all workers of a server away, so it says nothing about the deregistration of one.
  const staysUp = [...workersOf(instance, others), ...otherIdsOf(instance, others)].some(isServing);
  return [
    ...(staysUp ? [] : minimumAfter('deregister', instance, others, [instance])),
    ...remainderOf(instance, others),
    ...handoverOf(instance, others),
    ...lostListings(instance, [...others, instance], others),
    ...movedCallers(instance, others),
    { text: deregistrationText(instance) },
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

/** Returns the instances that can take over the requests of an instance. */
export function servingBeside(instance: InstanceRecord, others: readonly InstanceRecord[]): readonly InstanceRecord[] {
  return others.filter((other) => isServing(other) && environmentOf(other) === environmentOf(instance));
}

function useAfterDrain(instance: InstanceRecord, after: readonly InstanceRecord[]): string {
  const users = (['clients', 'dns'] as const)
    .filter((through) => foundBeside(instance, after, through).some(({ id }) => id === instance.id))
    .map((through) => interfaceNames[through]);
  return users.length > 0 ? `${formatList(users)} will use it as a last resort` : 'clients prefer the other instances';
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
  const left = oneOfEachProcess(serving).length;
  const remain = left === 1 ? '1 other instance stays' : `${left} other instances stay`;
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
function handoverOf(leaving: InstanceRecord, others: readonly InstanceRecord[]): readonly Effect[] {
  const { name, leader, metadata } = leaving;
  if (!leader) return [];
  const hasSuccessor = others.some(
    (other) =>
      mayLead(other.candidate, other.status, other.draining) &&
      electionOf(other.metadata.environment) === electionOf(metadata.environment),
  );
  const role = `${instanceLabel(leaving)} is the leader of ${name}${metadata.environment ? ` in ${metadata.environment}` : ''}`;
  return hasSuccessor
    ? [{ text: `${role}, and another candidate will take over.` }]
    : [{ text: `${role}, and no other candidate can take over.`, isWarning: true }];
}

/** Returns the instances in the environment of `instance` that get traffic through an interface. */
function foundBeside(
  instance: InstanceRecord,
  all: readonly InstanceRecord[],
  through: TrafficInterface,
): readonly InstanceRecord[] {
  const isListed = (each: InstanceRecord) => canList[through](each) && (through !== 'mcp' || each.interfaces.MCP);
  return chosenRecords(
    all.filter((each) => environmentOf(each) === environmentOf(instance) && isListed(each)),
    through,
  );
}

/** Names the ways of finding the service that return an instance of this environment now, and will return none after the action. */
function lostListings(
  instance: InstanceRecord,
  before: readonly InstanceRecord[],
  after: readonly InstanceRecord[],
): readonly Effect[] {
  const named: TrafficInterface[] = [
    'clients',
    'dns',
    'consul',
    ...(instance.interfaces.MCP ? (['mcp'] as const) : []),
  ];
  const lost = named
    .filter((through) => foundBeside(instance, before, through).length > 0)
    .filter((through) => foundBeside(instance, after, through).length === 0)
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
