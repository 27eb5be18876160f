import { formatList } from '../../../../shared/base/text/formats.ts';
import { shortfallText } from '../../../../shared/model/drains/refusal.ts';
import { ownerAdviceOf } from '../../../../shared/model/nodes/owner-advice.ts';
import { isPresumed } from '../../../../shared/model/presumptions.ts';
import { chosenRecords, interfaceNames, type TrafficInterface } from '../../../../shared/model/traffic.ts';
import { verdictStates } from '../../../../shared/model/verdict.ts';
import { needsHeartbeats } from '../../../../shared/replicated/checks/checks.ts';
import { isServing, isTakenAsUp } from '../../../../shared/replicated/conditions.ts';
import { environmentOf, minimumOf, shortfallOf, spelledLike } from '../../../../shared/replicated/drains/guard.ts';
import { otherIdsOf } from '../../../../shared/replicated/drains/processes.ts';
import { workersOf } from '../../../../shared/replicated/drains/servers.ts';
import { endpointsOf } from '../../../../shared/replicated/endpoints.ts';
import { electionOf } from '../../../../shared/replicated/locks/election-groups.ts';
import { defaultWeight } from '../../../../shared/replicated/maintenance.ts';
import { instanceLabel } from '../../../../shared/replicated/nodes/instance-names.ts';
import type { InstanceRecord } from '../../../../shared/replicated/records.ts';
import { withLabels } from '../../../parts/actions/labelled-shortfall.ts';
import type { Action, ActionKind } from './actions.ts';

/** One sentence about what an action will do. */
export interface Effect {
  readonly text: string;
  /** This is true if some callers may be left without a working instance. */
  readonly isWarning?: true;
}

const hasPort = ({ interfaces }: InstanceRecord): boolean => endpointsOf(interfaces).length > 0;

/** Tests whether a way of finding services can list an instance at all, whatever its status is. */
const canList: Readonly<Partial<Record<TrafficInterface, (instance: InstanceRecord) => boolean>>> = {
  clients: () => true,
  dns: hasPort,
  consul: hasPort,
  mcp: ({ interfaces }) => interfaces.MCP !== undefined,
};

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
  if (kind === 'undrain') {
    const when = isTakenAsUp(instance) ? '' : ` as soon as it is up. It is ${instance.status} now`;
    return [{ text: `Clients send requests to this instance again${when}.` }];
  }
  return effectsOfLeaving(kind, instance, others);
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
    { text: kind === 'drain' ? drainText(others) : deregistrationText(instance) },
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
  const isReplaced = others.some((other) => isServing(other) && environmentOf(other) === environmentOf(instance));
  if (isReplaced || !isServing(instance)) return [];
  const state = `${verdictStates.draining.word}${whereOf(instance, others)}`;
  return [{ text: `${instance.name} will be ${state}, and will need attention.` }];
}

function drainText(others: readonly InstanceRecord[]): string {
  const use = others.some(isServing)
    ? 'clients prefer the other instances'
    : "Manifest's clients and DNS use it as a last resort";
  return `The instance stays registered, and ${use}. The drain lasts until you undrain the instance or it is deregistered.`;
}

function deregistrationText(instance: InstanceRecord): string {
  const advice = ownerAdviceOf(instance);
  if (advice !== null) return `This does not stop the program. ${advice}`;
  return needsHeartbeats(instance)
    ? 'This does not stop the program. If a client keeps the instance alive, it registers again at its next heartbeat. To keep requests away from a running instance, drain it.'
    : 'This does not stop the program. The instance stays removed until somebody registers it again.';
}

/** Says which instances can take over the requests. An instance in another environment cannot. */
function remainderOf(instance: InstanceRecord, others: readonly InstanceRecord[]): readonly Effect[] {
  if (others.length === 0) return [{ text: `This is the last instance of ${instance.name}.`, isWarning: true }];
  const environment = environmentOf(instance);
  const where = whereOf(instance, others);
  const serving = others.filter((other) => isServing(other) && environmentOf(other) === environment);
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

/** Says who leads after the service's leader is drained or deregistered. Each environment has an election of its own. */
function handoverOf({ name, leader, metadata }: InstanceRecord, others: readonly InstanceRecord[]): readonly Effect[] {
  if (!leader) return [];
  const [next] = others
    .filter(
      (other) =>
        other.candidate &&
        isServing(other) &&
        electionOf(other.metadata.environment) === electionOf(metadata.environment),
    )
    .sort((one, other) => one.lease_id - other.lease_id);
  const role = `This instance is the leader of ${name}${metadata.environment ? ` in ${metadata.environment}` : ''}`;
  if (!next) return [{ text: `${role}, and no other candidate can take over.`, isWarning: true }];
  return [{ text: `${role}, and ${instanceLabel(next)} will take over.` }];
}

/** Names the ways of finding the service that return an instance of this environment now, and will return none after the action. */
function lostListings(
  instance: InstanceRecord,
  before: readonly InstanceRecord[],
  after: readonly InstanceRecord[],
): readonly Effect[] {
  const isBeside = (other: InstanceRecord): boolean => environmentOf(other) === environmentOf(instance);
  const lost = (Object.entries(canList) as [TrafficInterface, (instance: InstanceRecord) => boolean][])
    .filter(([through, isListed]) => {
      const finds = (instances: readonly InstanceRecord[]) =>
        chosenRecords(instances.filter(isBeside).filter(isListed), through).length > 0;
      return finds(before) && !finds(after);
    })
    .map(([through]) => interfaceNames[through]);
  return lost.length > 0
    ? [{ text: `${formatList(lost)} will find no healthy instance${whereOf(instance, before)}.`, isWarning: true }]
    : [];
}

function shareOf(instance: InstanceRecord, others: readonly InstanceRecord[], weight: number): Effect {
  if (!isServing(instance)) return { text: 'The weight takes effect when the instance is up and not draining.' };
  const siblings = others.filter((other) => isServing(other) && environmentOf(other) === environmentOf(instance));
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
