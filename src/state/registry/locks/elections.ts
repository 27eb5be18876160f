/**
 * The leader of a service holds its place through the lease of its instance. If a former leader has promised to confirm
 * handovers, the election waits for that confirmation, or until `unhealthy_after` has passed since its last heartbeat
 * before the loss.
 */

import type { Sliced } from '../../../shared/base/slices.ts';
import { crossingOf } from '../../../shared/replicated/access/environments.ts';
import { type LeaderLoss, writeReason } from '../../../shared/replicated/causes/recorded-reasons.ts';
import { isTakenAsUp } from '../../../shared/replicated/conditions.ts';
import { standardEnvironments } from '../../../shared/replicated/environment-names.ts';
import { electionOf, mayLead } from '../../../shared/replicated/locks/election-groups.ts';
import type { LockKey } from '../../../shared/replicated/locks/locks.ts';
import type { CommandResult, Instance, ResignCommand } from '../../../shared/replicated/machine.ts';
import type { InstanceKey } from '../../../shared/replicated/queries/catalog-queries.ts';
import type { ChangeType, Environment, Registration } from '../../../shared/replicated/records.ts';
import type { Catalog } from '../catalog/catalog.ts';
import { EligibleLeases } from './eligible-leases.ts';
import { VacancyMap } from './vacancy-map.ts';

type Loss = LeaderLoss | 'restored';

/** Returns a clause such as "billing-1 was drained". */
function causeOfLoss(loss: Loss, { registration: { id } }: Instance): string {
  return writeReason(loss === 'restored' ? { kind: 'registry-restored' } : { kind: 'leader-lost', id, loss });
}

/** The parts of the state machine that an election reads and changes. */
export interface ElectionHost {
  entryIndex(): number;
  leaseMs(): number;
  /** Returns false during the pause after a restore. */
  mayGrant(): boolean;
  /** Returns whether the candidates without an environment take part in the election of production. */
  isMerged(): boolean;
  nextToken(): number;
  /** Returns the node to which the instance belongs, if the feature level records it. */
  nodeOf(instance: Instance): string | undefined;
  /**
   * Replaces an instance by one with the next revision, and records an `updated` event without calling `changed`.
   * @param isRequested whether the event names the caller of the current command as its actor
   */
  update(previous: Instance, instance: Instance, reason: string, isRequested: boolean): void;
}

/** A former leader that may still be at work. No other candidate is elected until it confirms or its time is over. */
export interface Handover {
  readonly id: string;
  readonly leaseId: number;
  readonly token: number;
  /** The time on the lease clock at which `unhealthy_after` has passed since the last heartbeat before the loss. */
  readonly untilLeaseMs: number;
  /** The former leader's node. Among the tokens of nodes, only that node's token may confirm. */
  readonly node?: string;
  /** The former leader is from a restored backup, so `revoke-lock` can end the wait. */
  readonly isRestored?: true;
}

/** A group whose leader has lost its place, and that has not elected the next one. Snapshots store these objects. */
export interface LeaderVacancy {
  readonly name: string;
  /** The former leader's own environment, which decides whose tokens may end the handover. */
  readonly environment?: Environment | undefined;
  /** Completes the sentence "elected because". */
  readonly cause: string;
  readonly handover?: Handover | undefined;
  /** The lease of the former leader if it resigned. That instance is elected only if no other candidate can lead. */
  readonly resignedLeaseId?: number | undefined;
  /**
   * Marks a handover that is left over from `merging`, beside the leader or the vacancy of the merged group. It also
   * delays the group's next election. It is kept under the key that the candidates without an environment had.
   */
  readonly isLeftOver?: true | undefined;
}

/** The candidates of one service that elect a leader together. */
interface Group {
  /** The lease ids of the candidates that are `up` and not draining. */
  readonly eligible: EligibleLeases;
  leaderLeaseId: number | null;
}

/** An election yields after this many groups. The limit is a count because the state machine must not read a clock. */
const sliceGroups = 200;

/**
 * Elects one leader among the candidates of each service and environment (docs/locks.md). A leader loses its place in
 * the event that causes the loss. The next leader is elected at the end of the log entry, so that an entry which ends
 * many leases does not elect an instance that it removes a moment later.
 *
 * The leaderships are stored in the instances, and the groups are an index of those. Only the vacancies are state of
 * their own.
 */
export class Elections {
  readonly #catalog: Catalog;
  readonly #host: ElectionHost;
  readonly #groups = new Map<string, Group>();
  readonly #vacancies = new VacancyMap();
  /** The keys of the groups that have an eligible candidate, but neither a leader nor a handover. */
  readonly #due = new Set<string>();
  /** No handover runs out before this time on the lease clock. A confirmed handover leaves it as it is. */
  #nextDeadlineMs = Number.POSITIVE_INFINITY;

  constructor(catalog: Catalog, host: ElectionHost) {
    this.#catalog = catalog;
    this.#host = host;
  }

  /** The estimated heap of the handovers in progress. */
  get handoverBytes(): number {
    return this.#vacancies.handoverBytes;
  }

  /** Whether `settling` has work. This check is all that an entry costs while no leader changes. */
  get isUnsettled(): boolean {
    return this.#nextDeadlineMs <= this.#host.leaseMs() || (this.#due.size > 0 && this.#host.mayGrant());
  }

  /**
   * Notes a change of an instance that is or was a candidate, after the catalog has got the change and before its event
   * is recorded.
   * @returns the instance for the event, which lacks its token if the change has ended its leadership
   */
  changed(type: ChangeType, instance: Instance, previous: Instance | null): Instance {
    const isRemoved = type === 'deregistered' || type === 'expired';
    let after = instance;
    if (previous?.leaderToken !== undefined) {
      // Of the entries that make an instance `unknown`, only a cold start also renews its lease.
      const loss = lossOf(type, instance, previous, {
        isColdStart: instance.lastHeartbeatIndex === this.#host.entryIndex(),
        hasMoved: this.#keyOf(instance) !== this.#keyOf(previous),
      });
      if (loss) {
        this.#vacate(previous, loss, previous.registration.confirms_handover === true);
        after = withoutToken(instance);
        if (!isRemoved && after !== instance) this.#catalog.replace(instance, after);
      }
    }
    if (previous?.registration.candidate) this.#groups.get(this.#keyOf(previous))?.eligible.delete(previous.leaseId);
    if (!isRemoved) this.#enter(after);
    if (previous) this.#review(this.#keyOf(previous));
    return after;
  }

  /** Anybody can read a leader's token, so only `stopped` shows that the leader's process is no longer at work. */
  resign(command: ResignCommand): CommandResult {
    const leader = this.#leaderNamedBy(command);
    if (leader) {
      this.#depose(
        leader,
        'resigned',
        writeReason({ kind: 'resigned' }),
        !command.stopped && leader.registration.confirms_handover === true,
      );
      return { type: 'resignation', resigned: true };
    }
    const key = this.#handoverNamedBy(command);
    if (key === undefined) return { type: 'resignation', resigned: false };
    const crossing = this.#crossingOfHandover(key, command);
    if (crossing) return { type: 'refused', code: 'forbidden', details: crossing };
    this.#endHandover(key);
    return { type: 'resignation', resigned: true };
  }

  /** Ends the leadership of an instance that keeps its traffic, although its `unhealthy_after` has passed. */
  deposeSilent(leader: Instance): void {
    this.#depose(leader, 'unheard', causeOfLoss('unheard', leader), leader.registration.confirms_handover === true);
  }

  /** Returns whether the command would now end a leadership or a handover. */
  wouldResign(command: ResignCommand): boolean {
    const leader = this.#leaderNamedBy(command);
    if (leader) return !(command.within && crossingOf(command.within, leader.registration));
    const key = this.#handoverNamedBy(command);
    return key !== undefined && !this.#crossingOfHandover(key, command);
  }

  /** Returns the handovers that wait for a former leader with this id, each with the environment of that leader. */
  handoversOf({ name, id }: InstanceKey): (Handover & Pick<Registration, 'metadata'>)[] {
    return this.#vacantKeysOf(name).flatMap((key) => {
      const { handover, environment } = this.#vacancies.get(key) ?? {};
      return handover?.id === id ? { ...handover, metadata: environment ? { environment } : {} } : [];
    });
  }

  /** One lease can have handovers in two groups. The order decides which one it confirms, so all releases must agree on it. */
  #vacantKeysOf(name: string): readonly string[] {
    const standard = [undefined, ...standardEnvironments].map((environment) => groupKey(name, environment));
    return [...new Set([...standard, ...this.#vacancies.keysOf(name).sort()])];
  }

  #leaderNamedBy({ name, id, leaderToken }: ResignCommand): Instance | undefined {
    const instance = this.#catalog.find(name, id);
    return leaderToken !== undefined && instance?.leaderToken === leaderToken ? instance : undefined;
  }

  /** Returns the key of the group whose handover the command confirms. */
  #handoverNamedBy({ name, id, leaderToken, leaseId, stopped }: ResignCommand): string | undefined {
    // A lease that still exists can begin another term, which a late copy of this command must not end.
    const isLeaseInUse = leaseId !== undefined && this.#catalog.find(name, id)?.leaseId === leaseId;
    if (!stopped || isLeaseInUse) return undefined;
    return this.#vacantKeysOf(name).find((key) => {
      const handover = this.#vacancies.get(key)?.handover;
      return handover?.id === id && (handover.token === leaderToken || handover.leaseId === leaseId);
    });
  }

  /** The former leader may be removed or in another environment by now, so the handover's own environment counts. */
  #crossingOfHandover(key: string, { within }: ResignCommand): ReturnType<typeof crossingOf> | undefined {
    const environment = this.#vacancies.get(key)?.environment;
    return within && crossingOf(within, { metadata: environment ? { environment } : {} });
  }

  /**
   * Moves the candidates without an environment into the groups of production. Call this when `isMerged` has become true.
   * Of two leaders, the later one hands over. No handover ends early, because its former leader may still be at work.
   */
  *merging(): Sliced<void> {
    const keys = new Set([...this.#groups.keys(), ...this.#vacancies.keys()]);
    const names = [...keys].map(nameIn).filter((name) => keys.has(groupKey(name, undefined)));
    for (const [count, name] of [...new Set(names)].sort().entries()) {
      if (count > 0 && count % sliceGroups === 0) yield;
      this.#merge(name);
    }
  }

  #merge(name: string): void {
    const [key, oldKey] = [groupKey(name, electionOf(undefined)), groupKey(name, undefined)];
    const groups = [key, oldKey].flatMap((each) => this.#groups.get(each) ?? []);
    const vacancies = [key, oldKey].flatMap((each) => this.#vacancies.get(each) ?? []);
    const [leader, later] = groups
      .flatMap(({ leaderLeaseId }) => (leaderLeaseId === null ? [] : (this.#catalog.byLease(leaderLeaseId) ?? [])))
      .sort((a, b) => (a.leaderToken ?? 0) - (b.leaderToken ?? 0));
    if (later) {
      const vacancy = this.#vacancyOf(later, 'merged', later.registration.confirms_handover === true);
      vacancies.push(vacancy);
      this.#host.update(later, withoutToken(later), vacancy.cause, false);
    }
    for (const each of [key, oldKey])
      for (const table of [this.#groups, this.#vacancies, this.#due]) table.delete(each);
    const eligible = new EligibleLeases();
    for (const leaseId of groups.flatMap((group) => group.eligible.ascending)) eligible.add(leaseId);
    this.#groups.set(key, { eligible, leaderLeaseId: leader?.leaseId ?? null });
    // Each group had either a leader or a vacancy, so at most one vacancy is left over.
    const own = leader ? undefined : vacancies.shift();
    const [leftOver] = vacancies;
    if (own) this.#vacancies.set(key, own);
    if (leftOver?.handover) this.#vacancies.set(oldKey, { ...leftOver, isLeftOver: true });
    this.#review(key);
  }

  /**
   * Ends the leaderships of a backup that was restored.
   * @param waitsBeyondMs a former leader that can work for longer than this gets or keeps a handover
   */
  *endingAll(waitsBeyondMs: number): Sliced<void> {
    const nowMs = this.#host.leaseMs();
    for (const [key, { handover }] of [...this.#vacancies])
      if (handover && handover.untilLeaseMs - nowMs <= waitsBeyondMs) this.#endHandover(key);
    const leaseIds = [...this.#groups.values()].flatMap(({ leaderLeaseId }) => leaderLeaseId ?? []);
    for (const [count, leaseId] of leaseIds.sort((a, b) => a - b).entries()) {
      if (count > 0 && count % sliceGroups === 0) yield;
      const leader = this.#catalog.byLease(leaseId);
      const mayBeAtWork = (leader?.registration.ttl.unhealthy_after ?? 0) * 1_000 > waitsBeyondMs;
      if (leader) this.#depose(leader, 'restored', causeOfLoss('restored', leader), mayBeAtWork);
    }
  }

  /** Ends the wait for a leader of a restored backup. Returns whether the group had such a wait. */
  endRestoredHandover({ name, environment }: LockKey): boolean {
    const key = this.#groupKey(name, environment);
    if (!this.#vacancies.get(key)?.handover?.isRestored) return false;
    this.#endHandover(key);
    return true;
  }

  /**
   * Ends the handovers whose time is over, and fills the vacancies. Call this at the end of an entry if `isUnsettled`.
   * No timer is needed, because an idle cluster with instances still writes its lease clock to the log.
   */
  *settling(): Sliced<void> {
    const leaseMs = this.#host.leaseMs();
    if (this.#nextDeadlineMs <= leaseMs) {
      for (const [key, vacancy] of this.#vacancies) {
        if (!vacancy.handover || vacancy.handover.untilLeaseMs > leaseMs) continue;
        const cause = `${vacancy.cause} and did not confirm the handover in time`;
        this.#dropHandover(key, { ...vacancy, cause });
      }
      this.#findNextDeadline();
    }
    // The keys are sorted, because a member that started from a snapshot has them in another order.
    for (const [count, key] of (this.#host.mayGrant() ? [...this.#due].sort() : []).entries()) {
      if (count > 0 && count % sliceGroups === 0) yield;
      this.#elect(key);
    }
  }

  /** Returns the vacancies for a snapshot, sorted by service and environment. */
  vacancies(): readonly LeaderVacancy[] {
    return [...this.#vacancies].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, vacancy]) => vacancy);
  }

  /** Adds an instance of a snapshot. Call `restoreVacancies` after the last instance. */
  restoreInstance(instance: Instance): void {
    this.#enter(instance);
  }

  restoreVacancies(vacancies: readonly LeaderVacancy[]): void {
    for (const vacancy of vacancies) {
      const key = this.#groupKey(vacancy.name, vacancy.environment);
      this.#vacancies.set(vacancy.isLeftOver ? groupKey(vacancy.name, undefined) : key, vacancy);
      this.#review(key);
    }
    this.#findNextDeadline();
  }

  #groupKey(name: string, environment: Environment | undefined): string {
    return groupKey(name, this.#host.isMerged() ? electionOf(environment) : environment);
  }

  #keyOf({ registration: { name, metadata } }: Instance): string {
    return this.#groupKey(name, metadata.environment);
  }

  #enter(instance: Instance): void {
    const { registration, status, maintenance, leaseId, leaderToken } = instance;
    const isEligible = mayLead(registration.candidate, status, maintenance?.draining);
    if (!isEligible && leaderToken === undefined) return;
    const key = this.#keyOf(instance);
    const group = this.#groups.get(key) ?? { eligible: new EligibleLeases(), leaderLeaseId: null };
    this.#groups.set(key, group);
    if (isEligible) group.eligible.add(leaseId);
    if (leaderToken !== undefined) group.leaderLeaseId = leaseId;
    this.#review(key);
  }

  /**
   * Decides whether a group needs an election. A group without an eligible candidate is forgotten together with the cause
   * of its vacancy, so that services which have ended leave nothing behind.
   */
  #review(key: string): void {
    const group = this.#groups.get(key);
    const isOpen = (group?.leaderLeaseId ?? null) === null;
    const hasCandidates = group !== undefined && group.eligible.ascending.length > 0;
    const isHandingOver = this.#vacancies.get(key)?.handover !== undefined;
    if (isOpen && hasCandidates && !isHandingOver && !this.#hasLeftOver(key)) this.#due.add(key);
    else this.#due.delete(key);
    if (!isOpen || hasCandidates) return;
    this.#groups.delete(key);
    if (!isHandingOver) this.#vacancies.delete(key);
  }

  #hasLeftOver(key: string): boolean {
    if (this.#vacancies.size === 0) return false;
    const vacancy = this.#vacancies.get(groupKey(nameIn(key), undefined));
    return vacancy?.isLeftOver === true && this.#groupKey(vacancy.name, vacancy.environment) === key;
  }

  #elect(key: string): void {
    const group = this.#groups.get(key);
    const { cause = writeReason({ kind: 'no-earlier-leader' }), resignedLeaseId } = this.#vacancies.get(key) ?? {};
    const [first = 0, second = first] = group?.eligible.ascending ?? [];
    const oldest = first === resignedLeaseId ? second : first;
    const candidate = this.#catalog.byLease(oldest);
    if (!group || !candidate) throw new Error(`The election of '${key}' has no candidate.`);
    group.leaderLeaseId = oldest;
    this.#vacancies.delete(key);
    this.#due.delete(key);
    this.#host.update(
      candidate,
      { ...candidate, leaderToken: this.#host.nextToken() },
      writeReason({ kind: 'elected', cause }),
      false,
    );
  }

  /** Ends a leadership in an event of its own. */
  #depose(leader: Instance, loss: Loss, reason: string, mayBeAtWork: boolean): void {
    this.#vacate(leader, loss, mayBeAtWork);
    this.#host.update(leader, withoutToken(leader), reason, loss === 'resigned');
    this.#review(this.#keyOf(leader));
  }

  #vacate(leader: Instance, loss: Loss, mayBeAtWork: boolean): void {
    const key = this.#keyOf(leader);
    this.#vacancies.set(key, this.#vacancyOf(leader, loss, mayBeAtWork));
    const group = this.#groups.get(key);
    if (group) group.leaderLeaseId = null;
  }

  /** Describes the loss of a leader, and notes the deadline of its handover. */
  #vacancyOf(leader: Instance, loss: Loss, mayBeAtWork: boolean): LeaderVacancy {
    const { registration, leaseId, leaseRenewedAtMs, leaderToken: token = 0 } = leader;
    const { name, id, ttl, metadata } = registration;
    // The leader of a backup has sent further heartbeats to the old cluster.
    const isRestored = loss === 'restored';
    const untilLeaseMs =
      (isRestored ? this.#host.leaseMs() : leaseRenewedAtMs) + Math.ceil(ttl.unhealthy_after * 1_000);
    const node = this.#host.nodeOf(leader);
    const handover =
      mayBeAtWork && untilLeaseMs > this.#host.leaseMs()
        ? { id, leaseId, token, untilLeaseMs, ...(node && { node }), ...(isRestored && { isRestored }) }
        : undefined;
    const vacancy = { name, environment: metadata.environment, cause: causeOfLoss(loss, leader), handover };
    if (handover) this.#nextDeadlineMs = Math.min(this.#nextDeadlineMs, untilLeaseMs);
    return loss === 'resigned' ? { ...vacancy, resignedLeaseId: leaseId } : vacancy;
  }

  #endHandover(key: string): void {
    const vacancy = this.#vacancies.get(key);
    if (vacancy?.handover) this.#dropHandover(key, vacancy);
  }

  #dropHandover(key: string, vacancy: LeaderVacancy): void {
    if (vacancy.isLeftOver) this.#vacancies.delete(key);
    else this.#vacancies.set(key, { ...vacancy, handover: undefined });
    this.#review(this.#groupKey(vacancy.name, vacancy.environment));
  }

  #findNextDeadline(): void {
    this.#nextDeadlineMs = Number.POSITIVE_INFINITY;
    for (const { handover } of this.#vacancies.values()) {
      if (handover) this.#nextDeadlineMs = Math.min(this.#nextDeadlineMs, handover.untilLeaseMs);
    }
  }
}

/** Returns why a change ends the leadership of `previous`, or `null` if the instance stays the leader. */
function lossOf(
  type: ChangeType,
  instance: Instance,
  previous: Instance,
  { isColdStart, hasMoved }: { readonly isColdStart: boolean; readonly hasMoved: boolean },
): Loss | null {
  if (type === 'deregistered' || type === 'expired') return type;
  if (instance.leaseId !== previous.leaseId || !instance.registration.candidate) return 'registered';
  if (instance.maintenance?.draining) return 'drained';
  if (hasMoved) return 'moved';
  if (instance.status === 'unhealthy') return 'unhealthy';
  if (isColdStart || isTakenAsUp(instance) || !isTakenAsUp(previous)) return null;
  return instance.checks ? 'unknown' : 'silent';
}

function withoutToken(instance: Instance): Instance {
  if (instance.leaderToken === undefined) return instance;
  const { leaderToken: _token, ...others } = instance;
  return others;
}

function groupKey(name: string, environment: string | undefined): string {
  return `${name} ${environment ?? ''}`;
}

function nameIn(key: string): string {
  return key.slice(0, key.lastIndexOf(' '));
}

/**
 * Validates a vacancy that was read from a snapshot.
 * @throws Error if the value is not a vacancy
 */
export function checkedVacancy(vacancy: LeaderVacancy): LeaderVacancy {
  const { name, cause, handover, resignedLeaseId = 0 } = vacancy;
  const texts = handover ? [name, cause, handover.id] : [name, cause];
  const numbers = handover
    ? [handover.leaseId, handover.token, handover.untilLeaseMs, resignedLeaseId]
    : [resignedLeaseId];
  if (texts.every((text) => typeof text === 'string') && numbers.every(Number.isSafeInteger)) return vacancy;
  throw new Error('The snapshot is damaged: the handover of a leader is incomplete.');
}
