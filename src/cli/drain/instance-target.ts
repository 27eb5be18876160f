import { impliedMinimum } from '../../shared/model/drains/implied-minimum.ts';
import { shortfallIn, tooFewInstances } from '../../shared/model/drains/refusal.ts';
import type { MaintenanceResult } from '../../shared/model/results.ts';
import { isCrashReason, readReason } from '../../shared/replicated/causes/recorded-reasons.ts';
import { environmentOf, isGuarded, minimumOf, shortfallOf, spelledLike } from '../../shared/replicated/drains/guard.ts';
import { workersOf } from '../../shared/replicated/drains/servers.ts';
import { shortFailureOf } from '../../shared/replicated/drains/short-failures.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import { agentService, nodeKey, nodeNameOf } from '../../shared/replicated/nodes/nodes.ts';
import type { InstanceKey } from '../../shared/replicated/queries/catalog-queries.ts';
import type { InstanceRecord, MaintenanceUpdate } from '../../shared/replicated/records.ts';
import { CommandError, exitCodes } from '../terminal/exit-codes.ts';
import { countWithout, hasRoom } from './caller-guard.ts';
import { FollowedProcess, type FoundProcess, type Look } from './followed-process.ts';
import { HeldBack } from './held-back.ts';
import { type Claim, type InstanceState, type StateInTurn, tookOutOfUse } from './instance-state.ts';
import { findPeers, judgeMinimum } from './minimum.ts';
import type { DrainContext } from './progress.ts';
import { Proof } from './proof.ts';
import { Purpose } from './purpose.ts';
import { proofMsOf } from './recovery.ts';
import { Run, type RunUpdate } from './run.ts';
import { describeIdInUse, findLookalikeInUse, findLookalikes, refuseSecondId } from './second-id.ts';
import {
  downSince,
  listedPredecessorsOf,
  possibleReturnOf,
  predecessorsInUse,
  recordOf,
  removalsOf,
} from './succession.ts';
import { drainBesideSuspects } from './suspects.ts';
import {
  assumingUp,
  type DrainClient,
  type DrainRequest,
  hasCode,
  isTemporary,
  type ReplacementProof,
  type RestartTarget,
  type TargetContext,
  type TargetReading,
  wouldBeRefused,
} from './target.ts';

/** A command that has failed does not wait longer than this to describe the instance. */
const lastLookMs = 2_000;

/** Returns the minimum that the request states or that the service declares, or 0. */
function statedMinimumOf(
  instances: readonly InstanceRecord[],
  own: InstanceRecord,
  { min_up = 0 }: DrainRequest,
): number {
  return Math.max(min_up, minimumOf(spelledLike(own, instances), environmentOf(own)));
}

/** Returns the minimum for the restart of a listed instance, or 0. */
function minimumFor(instances: readonly InstanceRecord[], own: InstanceRecord, request: DrainRequest): number {
  const hasPeers = findPeers({ record: own, instances, ids: [] }).length > 0;
  return statedMinimumOf(instances, own, request) || (hasPeers ? impliedMinimum : 0);
}

/** Drains an instance without a restart. */
export async function drainInstance(
  client: DrainClient,
  update: MaintenanceUpdate,
  context: DrainContext,
): Promise<MaintenanceResult> {
  const read = () =>
    client.getInstances(update.name).catch((error: unknown) => {
      if (isTemporary(error)) throw error;
      // The write fails for the same cause, such as an invalid name, and reports it in its own terms.
      return [];
    });
  return drainBesideSuspects({ read, write: (drain) => client.setMaintenance(drain) }, update, context);
}

/** The restart of one instance. */
export class InstanceTarget implements RestartTarget {
  readonly run: Run;
  #minimumGaps: readonly string[] = [];
  readonly #restart: TargetContext;
  readonly #process: FollowedProcess;
  readonly #purpose: Purpose;
  #state: InstanceState = { phase: 'waiting', claim: 'nothing' };
  /** This field says whether a killed process had left ids at the latest turn. */
  #hadPredecessors = false;
  /** This field says whether the run must end a drain that it has only taken over. */
  #mustReturn = false;
  /** The run asks for its turn with this `min_up`. */
  #minUpOfRequest: number | undefined;

  constructor(key: InstanceKey, restart: TargetContext) {
    this.#restart = restart;
    this.#process = new FollowedProcess(key, restart);
    this.#purpose = new Purpose(restart);
    this.run = new Run(restart.facilities, (update) => restart.client.setMaintenance({ ...this.#key, ...update }));
  }

  get label(): string {
    return `${this.#key.name}/${this.#key.id}`;
  }

  get gaps(): readonly string[] {
    return [...this.#minimumGaps, ...this.#turn.proof.warnings];
  }

  get renewal(): ReplacementProof {
    return this.#turn.proof.renewal;
  }

  get leftovers(): readonly string[] {
    return this.#process.leftovers;
  }

  get lacksDrain(): boolean {
    return this.#state.phase === 'unregistered';
  }

  get minReturnMs(): number {
    return Math.max(this.#latest ? proofMsOf(this.#latest) : 0, this.#restart.stayUpMs);
  }

  get #key(): InstanceKey {
    return this.#process.key;
  }

  get #latest(): InstanceRecord | undefined {
    return this.#process.latest;
  }

  get #turn(): StateInTurn {
    if (this.#state.phase === 'waiting') throw new Error(`The restart of ${this.label} does not have its turn yet.`);
    return this.#state;
  }

  async drain(): Promise<'draining' | 'unregistered'> {
    const { request } = this.#restart;
    this.#waitWith(this.#state.claim);
    const found = await this.#process.find();
    const { instances, own } = found;
    this.#refuseIfMoved(found);
    // The drain of a listed id covers the other ids of its process, and `#claim` verifies that after the write.
    const others = instances.filter((each) => !own?.process || each.process !== own.process);
    if (this.#latest && !this.#process.hasUnclearSuccessor) refuseSecondId(this.#latest, others, request);
    const seen = await this.#readingOf(found);
    this.#minUpOfRequest = seen ? seen.minUpOfRequest : request.min_up;
    if (seen) {
      await this.#purpose.note(seen);
      await this.#purpose.guardTurn(seen);
    }
    this.#minimumGaps = seen?.warnings ?? [];
    const node = this.#latest && (await this.#nodeOf(this.#latest));
    let revision: number | undefined;
    try {
      revision = await this.#claim(found, seen);
    } catch (error) {
      if (!hasCode(error, 'service_not_found')) throw error;
      const { hasUnclearSuccessor } = this.#process;
      this.#process.settle(false);
      // The instance may have left, or got a successor, between the read and the write.
      if (hasUnclearSuccessor || (await this.#read()).own?.lease_id !== own?.lease_id) return this.drain();
      if (own) throw error;
      this.#guardUnregistered(found);
    }
    this.#hadPredecessors = !request.force && listedPredecessorsOf(own, instances).length > 0;
    const proof = await Proof.before(this.#latest, instances, node, this.#restart);
    const turn = { claim: this.#state.claim, proof, idsBefore: new Set(instances.map(({ id }) => id)) };
    this.#state =
      revision === undefined
        ? { ...turn, phase: 'unregistered' }
        : { ...turn, phase: 'draining', revision, drainedId: this.#key.id };
    return this.#state.phase;
  }

  #waitWith(claim: Claim): void {
    this.#state = { phase: 'waiting', claim };
  }

  async #readingOf({
    instances,
    own,
    removal,
  }: Look & Pick<Partial<FoundProcess>, 'removal'>): Promise<TargetReading | undefined> {
    const record = this.#latest;
    if (!record) return undefined;
    const ids = [...new Set([record, ...workersOf(record, instances)].map(({ id }) => id))];
    return judgeMinimum({ record, instances, removal: own ? undefined : removal, ids }, this.#restart);
  }

  /** Writes the drain, and notes what there is to undo. @returns the revision of the drain */
  async #claim({ instances, own }: Look, seen: TargetReading | undefined): Promise<number> {
    const { client, request, stopped: signal } = this.#restart;
    const wasInUse = own !== undefined && !own.draining;
    const lacksRoom = own && seen && !isGuarded(own) && this.#lacksRoom(seen, [own]);
    const taken = lacksRoom ? 'failed' : 'spare';
    const revision = await this.#begin().catch((error: unknown) => {
      if (wasInUse && hasCode(error, 'outcome_unknown')) this.#waitWith(taken);
      throw error;
    });
    if (wasInUse) this.#waitWith(taken);
    else if (own && revision > own.revision && this.#state.claim === 'nothing') this.#waitWith('share');
    const mayDrainOthers = this.#latest && findLookalikeInUse(this.#latest, instances);
    const drained = mayDrainOthers ? await client.getInstances(this.#key.name, {}, { signal }) : instances;
    this.#process.noteDrain(drained);
    // For a drained id, only the write has shown that no successor has replaced it.
    if (this.#latest) refuseSecondId(this.#latest, drained, request);
    if (this.#latest) this.#minimumGaps = [...this.#minimumGaps, ...describeIdInUse(this.#latest, drained)];
    return revision;
  }

  /** @param assumed the instances that are taken as up */
  #lacksRoom({ instances, minUp }: TargetReading, assumed: readonly InstanceRecord[]): boolean {
    return wouldBeRefused(assumingUp(instances, assumed), [this.#key.id], { ...this.#restart.request, min_up: minUp });
  }

  /** A dead id gets its turn without the guard, so the command must not stop a process that serves under another id. */
  #refuseIfMoved({ instances, own, removal, removals }: FoundProcess): void {
    const { request } = this.#restart;
    if (request.force || !removals || !this.#latest || (own && own.status !== 'unhealthy')) return;
    const moved = possibleReturnOf(this.#latest, own ? undefined : removal, instances, removals);
    const others = instances.filter(({ id }) => id !== this.#key.id);
    if (!moved || (statedMinimumOf(instances, moved, request) || minimumFor(others, moved, request)) === 0) return;
    throw new CommandError(
      `${this.label} has stopped, and may have returned as ${moved.id}, which the command would stop without a drain`,
      exitCodes.tooFewInstances,
      `restart it with the id ${moved.id}. If that is another process, add --force`,
    );
  }

  async #begin(): Promise<number> {
    const { client, request, stayUpMs } = this.#restart;
    const { revision } = await this.run.begin(
      (update) => client.setMaintenance({ ...this.#key, ...update, ...request, min_up: this.#minUpOfRequest }),
      stayUpMs,
    );
    if (this.#state.phase !== 'waiting')
      this.#state = { ...this.#state, phase: 'draining', revision, drainedId: this.#key.id };
    return revision;
  }

  /** Returns the instance that stands for the record's node, if it has one, and if the token may read it. */
  async #nodeOf(record: InstanceRecord): Promise<InstanceRecord | undefined> {
    const { client, stopped: signal } = this.#restart;
    const node = nodeNameOf(record);
    if (node === undefined) return undefined;
    try {
      return (await client.list({ services: [agentService], metadata: { [nodeKey]: node } }, { signal }))[0];
    } catch (error) {
      if (hasCode(error, 'forbidden')) return undefined;
      throw error;
    }
  }

  /**
   * A failed release can leave an instance unregistered, and its repair must be possible. But with a mistyped id, the
   * command would restart a serving instance without any guard. The history tells the two cases apart.
   */
  #guardUnregistered({ instances, removal, removals = [] }: FoundProcess): void {
    const { request, wallMs } = this.#restart;
    if (request.force) return;
    if (!removal) {
      const message = `${this.label} is not registered, and the history does not know it. If the id is right, add --force.`;
      throw new RegistryError('service_not_found', message);
    }
    const removed = recordOf(removal);
    const nowMs = wallMs();
    const downMs = nowMs - Date.parse(downSince(removal, removals, this.#process.sharesAddress));
    const count = shortfallOf([...instances, removed], [removed.id], this.#minUpOfRequest);
    const refusal = count && shortFailureOf(removed.id, downMs, count, nowMs);
    if (refusal) throw tooFewInstances(refusal);
  }

  async isNeeded(): Promise<boolean> {
    if (!tookOutOfUse(this.#state.claim)) {
      this.#mustReturn = await this.#purpose.mustReturn(async () => this.#readingOf(await this.#process.find()));
      return this.#mustReturn;
    }
    const seen = await this.#readingOf(await this.#read());
    const assumed = this.#latest && this.#state.claim === 'spare' ? [this.#latest] : [];
    return seen !== undefined && this.#lacksRoom(seen, assumed);
  }

  async confirmTurn(): Promise<void> {
    const { request } = this.#restart;
    const seen = await this.#readingOf(await this.#process.find());
    if (seen) await this.#purpose.guardCommand(seen);
    if (seen) this.#refuseIfReturned(seen);
    if (tookOutOfUse(this.#state.claim) || request.force) return;
    // If all instances have expired, the registry no longer knows their minimum.
    const known = this.#latest && statedMinimumOf([this.#latest], this.#latest, request);
    await this.run.confirm(known ? Math.max(known, seen?.minUpOfRequest ?? 0) : seen?.minUpOfRequest);
  }

  /** The implied minimum is waived for a process that has ended. That gives no right to stop a process that has started since. */
  #refuseIfReturned(seen: TargetReading): void {
    if (this.#state.claim !== 'failed' || this.#minUpOfRequest !== 0 || seen.minUpOfRequest === 0) return;
    const count = countWithout(seen, [], seen.minUp);
    if (!hasRoom(count)) throw new HeldBack(count, `${this.label} has opened its port again, and may recover.`);
  }

  /** Such an id may also be a peer behind a load balancer, so the run must not drain it. A heartbeat would show that. */
  async idInUse(): Promise<string | undefined> {
    if (!this.#hadPredecessors) return undefined;
    const { instances, own } = await this.#read();
    return predecessorsInUse(own, instances)
      .map(({ name, id }) => `${name}/${id}`)
      .sort()[0];
  }

  async isOutOfUse(): Promise<boolean> {
    const { own } = await this.#read();
    return !own || own.draining === true;
  }

  async takeBack(): Promise<boolean> {
    const isBackInUse = tookOutOfUse(this.#state.claim) || this.#mustReturn;
    if (this.#state.claim === 'nothing' && !isBackInUse) return false;
    await this.finish(this.#mustReturn ? undefined : 'cancel').catch((error: unknown) => {
      if (!hasCode(error, 'service_not_found')) throw error;
    });
    this.#mustReturn = false;
    this.#waitWith('nothing');
    return isBackInUse;
  }

  async obstacle(): Promise<string | null> {
    const { instances, own } = await this.#read().catch((error: unknown) => {
      this.#turn.proof.reset();
      throw error;
    });
    if (own) {
      await this.#drainNewcomer(own, instances);
      const missing = await this.#turn.proof.missing(own);
      if (missing === null) return this.#rivalOf(own);
      if (own.status === 'up') return `${this.label} ${missing}`;
      return `${this.label} ${missing}${this.#newIdText(instances)}`;
    }
    this.#turn.proof.reset();
    return `${this.label} is not registered${this.#newIdText(instances)}`;
  }

  async latestCrash(): Promise<string | undefined> {
    const state = this.#state;
    if (state.phase !== 'draining') return undefined;
    const removals = await removalsOf(this.#restart.client, this.#key.name, this.#restart.stopped);
    const { reason } =
      removals.find(({ record, revision }) => record.id === this.#key.id && revision > state.revision) ?? {};
    return reason && isCrashReason(readReason(reason)) ? reason : undefined;
  }

  /** An instance that was not registered has no drain to inherit. It must not give others their turn before its proof. */
  async #drainNewcomer(own: InstanceRecord, instances: readonly InstanceRecord[]): Promise<void> {
    const { request } = this.#restart;
    if (own.draining) this.#state = { ...this.#turn, drainedId: own.id };
    if (this.#turn.drainedId === own.id || request.force || own.status !== 'up') return;
    const min_up = minimumFor(instances, own, request);
    if (min_up === 0 || wouldBeRefused(instances, [own.id], { min_up })) return;
    await this.#begin().catch((error: unknown) => {
      if (!shortfallIn(error)) throw error;
    });
  }

  /** Two runs can repair an instance that is not registered. The run that did not get the drain waits for the other one. */
  async #rivalOf(own: InstanceRecord): Promise<string | null> {
    if (this.#state.phase === 'draining' || !own.draining) return null;
    try {
      await this.#begin();
      return null;
    } catch (error) {
      if (!shortfallIn(error)) throw error;
      return `${this.label} is still drained by another run`;
    }
  }

  #newIdText(instances: readonly InstanceRecord[]): string {
    if (this.#state.phase === 'waiting') return '';
    // A crash loop leaves an id of the same process at each start.
    const known = this.#latest ? findLookalikes(this.#latest, instances) : [];
    const added = instances.find(
      (each) => each.id !== this.#key.id && !this.#turn.idsBefore.has(each.id) && !known.includes(each),
    );
    if (!added) return '';
    return `. If it has returned as ${added.id}, give it a fixed id: a new id is recognised only at the same address`;
  }

  async finish(step?: 'cancel'): Promise<MaintenanceResult> {
    const { client, request } = this.#restart;
    const write = (update: RunUpdate) => client.setMaintenance({ ...this.#key, ...update, force: request.force });
    const result = await this.run.end(write, step);
    await this.#process.reviewLeftovers();
    return result;
  }

  async aftermath(): Promise<{ readonly state: string; readonly hint: string }> {
    const { client, undoLine, stopped } = this.#restart;
    const { name, id } = this.#key;
    const instances = await client.getInstances(name, {}, { timeoutMs: lastLookMs }).catch(() => null);
    const own = instances?.find((each) => each.id === id);
    // The old id has a drain, so a second run with it would stop an unrecognised successor without any guard.
    const mayHaveMoved = instances && own?.status !== 'up' && this.#newIdText(instances) !== '';
    const repetition = stopped?.aborted
      ? 'if the command has done its work, as in a reboot, run this drain again with "true" as its command. Otherwise, repeat it unchanged'
      : 'repair the instance, and run this command again';
    const rerun = mayHaveMoved ? 'look up which id the process has now, and restart it only with that id' : repetition;
    if (instances === null || (own ? own.draining : this.#state.phase !== 'waiting' && this.#state.drainedId === id))
      return {
        state: `${this.label} stays drained`,
        hint: `${rerun}. If the instance works, end the drain with: ${undoLine([name, id])}`,
      };
    const state = own ? 'has registered again without its drain' : 'is not registered, so it has no drain';
    return { state: `${this.label} ${state}`, hint: rerun };
  }

  async #read(): Promise<Look> {
    const look = await this.#process.read();
    if (this.#state.phase !== 'draining' || !this.#process.hasUnclearSuccessor) return look;
    this.#process.settle(await this.#keepsDrain());
    return this.#read();
  }

  /** A refusal also shows that no successor has taken the drain. */
  #keepsDrain(): Promise<boolean> {
    return this.run.confirm().catch((error: unknown) => {
      if (!shortfallIn(error)) throw error;
      return true;
    });
  }
}
