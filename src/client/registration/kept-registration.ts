import { Sequence } from '../../shared/base/sequence.ts';
import type { DeregistrationResult } from '../../shared/model/results.ts';
import type { CallOptions } from '../../shared/model/service.ts';
import { asReason } from '../../shared/replicated/causes/reasons.ts';
import { serverKey } from '../../shared/replicated/drains/servers.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import type {
  Deregistration,
  HeartbeatTarget,
  InstanceRecord,
  InstanceUpdate,
  RegistrationBody,
  RegistrationResult,
} from '../../shared/replicated/records.ts';
import { newIdempotencyKey, withId } from '../calls/arguments.ts';
import { isLost, isMismatch, isUnknown } from '../calls/call-errors.ts';
import { onAbort } from '../calls/ending.ts';
import { jsonCopy } from '../calls/json-copy.ts';
import type { RegistryCalls } from '../calls/registry-calls.ts';
import { warnOnce } from '../calls/warnings.ts';
import { Candidacy, confirmingHandover } from './candidacy.ts';
import { HeartbeatSchedule } from './heartbeat-schedule.ts';
import { HeartbeatTally } from './heartbeat-tally.ts';
import { callHook, type KeepOptions, labelOf, reportSuperseded } from './keep-options.ts';
import { deregisterAtStop, deregisterOwn, type OwnInstance, type Unconfirmed } from './own-deregistration.ts';
import { reportOf, type StopOptions, type StopReport } from './stopping.ts';
import { updatedBody } from './updated-body.ts';

/** The time limit of a heartbeat is its interval, but at least this time, and at most the client's own timeout. */
const minBeatMs = 1_000;

/** This interval applies if the response to the registration has no valid interval. */
const defaultIntervalMs = 10_000;

/**
 * - `kept`: heartbeats are being sent
 * - `superseded`: another process registered the same name and id. Registers the instance again when that one has ended
 * - `stopped`: by `stop`, by the signal, by a `deregister` of the client, or because the client was closed
 */
export type KeptState = 'kept' | 'superseded' | 'stopped';

type Body = RegistrationBody & { readonly id: string };

/** What a kept registration needs of its client. */
export interface Keeping {
  readonly calls: RegistryCalls;
  renew(target: HeartbeatTarget, timeoutMs: number): Promise<void>;
  /** Tells the client that an update has set or removed the environment of the instance. */
  relabelled(record: InstanceRecord): void;
  /** Tells the client that this registration sends no more heartbeats. */
  ended(kept: KeptRegistration): void;
}

/**
 * Keeps one instance registered until `stop`, whatever happens to the registry. Failures in the background are never
 * thrown. They are counted, and reported to the hooks.
 *
 * An instance with checks gets heartbeats too, because they show when the registry has lost the instance. Its checks
 * decide its status, so `unknown` and `unhealthy` are no failures here.
 *
 * The timers keep the process alive, as a server does. End them with `stop`, or declare the registration with `await
 * using`.
 */
export class KeptRegistration implements AsyncDisposable {
  readonly #keeping: Keeping;
  readonly #options: KeepOptions;
  readonly #schedule: HeartbeatSchedule;
  readonly #tally: HeartbeatTally;
  /** `lead` began with the safe handover, so no later registration may drop it. */
  readonly #needsHandover: boolean;
  #body: Body;
  #result: RegistrationResult;
  /** This field is `null` unless the instance is or was a candidate. */
  #candidacy: Candidacy | null = null;
  #isStopped = false;
  #isSuperseded = false;
  #cancelTimer = () => {};
  #removeStopNow = () => {};
  /**
   * Updates, registrations and deregistrations run one after another. Otherwise a registration could undo an update, or
   * list an instance that was deregistered.
   */
  readonly #writes = new Sequence();
  #stopping: Promise<StopReport> | null = null;
  /** The latest registration, if its response was lost. */
  #unconfirmed: Unconfirmed | null = null;
  /**
   * The value of `clusterChanges` at the first update with this lease, or `null` without an update. If the value
   * changes, the registry was restored from a backup that may lack the update.
   */
  #updatedIn: number | null = null;
  #reregistrations = 0;

  /** Sends heartbeats from now on. @internal */
  constructor(keeping: Keeping, body: Body, result: RegistrationResult, options: KeepOptions) {
    this.#keeping = keeping;
    this.#options = options;
    this.#schedule = new HeartbeatSchedule(keeping.calls.facilities.random);
    this.#tally = new HeartbeatTally(this, options);
    this.#needsHandover = options.lead !== undefined && body.confirms_handover === true;
    this.#body = body;
    this.#result = result;
    this.#beatAfter(this.#schedule.firstMs(this.intervalMs));
    this.#beginCandidacy();
    this.#removeStopNow = onAbort(options.signal, () => void this.stop());
  }

  #beginCandidacy(): void {
    if (this.#body.candidate !== true || this.#isStopped) return;
    const candidate = {
      name: this.name,
      id: this.id,
      leaseId: () => this.leaseId,
      ttlMs: () => this.#result.heartbeat_timeout * 1_000,
      beatNow: () => this.#beatAfter(0),
    };
    this.#candidacy ??= new Candidacy(this.#keeping.calls, candidate, this.#options.lead);
    this.#candidacy.askForBeat();
  }

  #beatAfter(delayMs: number): void {
    this.#cancelTimer();
    this.#cancelTimer = this.#facilities.after(delayMs, () => void this.#beat());
  }

  get #facilities() {
    return this.#keeping.calls.facilities;
  }

  get name(): string {
    return this.#result.name;
  }

  get id(): string {
    return this.#result.id;
  }

  /** Fencing token: grows with each registration of the instance. */
  get leaseId(): number {
    return this.#result.lease_id;
  }

  /** @internal */
  get isCandidate(): boolean {
    return this.#candidacy !== null;
  }

  /** Whether this candidate may act as the leader now. The value is also right directly after a pause of the process. */
  get isLeader(): boolean {
    return this.leaderToken !== null;
  }

  /** The fencing token of the current term, or `null` if the instance is not the leader. */
  get leaderToken(): number | null {
    return this.#candidacy?.token ?? null;
  }

  /**
   * Ends the term, waits for `lead`, and lets another candidate lead. The instance stays a candidate. It never throws:
   * if no member responds, the client resigns after the next heartbeat that succeeds.
   * @returns false if the instance did not lead
   */
  async resign(): Promise<boolean> {
    return this.#candidacy?.resign() ?? false;
  }

  /** The response to the latest registration. */
  get registration(): RegistrationResult {
    return this.#result;
  }

  get state(): KeptState {
    if (this.#isStopped) return 'stopped';
    return this.#isSuperseded ? 'superseded' : 'kept';
  }

  /** Milliseconds between two heartbeats while they succeed. Each wait is up to a tenth shorter. */
  get intervalMs(): number {
    const requestedMs = this.#result.heartbeat_interval * 1_000;
    const registryMs = requestedMs > 0 ? requestedMs : defaultIntervalMs;
    return Math.min(registryMs, this.#options.intervalMs ?? Number.POSITIVE_INFINITY);
  }

  /** The number of heartbeats that succeeded. */
  get heartbeats(): number {
    return this.#tally.heartbeats;
  }

  /** The total number of heartbeats that failed. */
  get failures(): number {
    return this.#tally.failures;
  }

  /** The number of heartbeats that failed since the last success. */
  get failuresInARow(): number {
    return this.#tally.failuresInARow;
  }

  /** How often the registry had lost the instance. */
  get reregistrations(): number {
    return this.#reregistrations;
  }

  /** The error of the last heartbeat that failed, or `null` if none has failed. A later success does not clear it. */
  get lastError(): unknown {
    return this.#tally.lastError;
  }

  /**
   * Changes the version, interfaces or metadata, such as the tags. The instance keeps its lease.
   * @param changes a JSON merge patch: `null` removes an interface or a key of the metadata
   * @throws RegistryError if the registry rejects the changes, or has just lost the instance
   */
  async update(changes: Omit<InstanceUpdate, 'name' | 'id'>, options?: CallOptions): Promise<InstanceRecord> {
    const given = jsonCopy(changes);
    return this.#writes.run(async () => {
      if (this.#isStopped) {
        throw new RegistryError('service_gone', `${labelOf(this)} is no longer kept registered: register it again.`);
      }
      const { lease_id = this.leaseId } = given;
      const update = { ...given, lease_id, name: this.name, id: this.id };
      const { clusterChanges } = this.#keeping.calls;
      const record = await this.#keeping.calls.update(update, options);
      // With the lease of another process, the record has the addresses of that process.
      if (record.lease_id !== this.leaseId) return record;
      this.#body = updatedBody(this.#body, update, jsonCopy(record));
      this.#updatedIn ??= clusterChanges;
      if (given.metadata?.environment !== undefined) this.#keeping.relabelled(record);
      // The lease is unchanged, so a registration without response had no effect. It must not undo this update.
      this.#unconfirmed = null;
      return record;
    });
  }

  /**
   * Gives the instance another address for `serve`.
   * @param moved replaces the old address in a text
   * @internal
   */
  async move(moved: (text: string) => string): Promise<void> {
    const changesOf = ({ interfaces = {}, metadata }: Body) => {
      const server = metadata?.[serverKey];
      return {
        interfaces: Object.fromEntries(Object.entries(interfaces).map(([type, text]) => [type, moved(text)])),
        metadata: typeof server === 'string' ? { [serverKey]: moved(server) } : {},
      };
    };
    if (!this.#body.checks?.length) return void (await this.update(changesOf(this.#body)));
    // An update would leave the explicit targets of checks at the old address.
    await this.#writes.run(async () => {
      if (this.#isStopped) return;
      const body = this.#body;
      const { interfaces, metadata } = changesOf(body);
      const checks = body.checks?.map((check) => (check.target ? { ...check, target: moved(check.target) } : check));
      const next = { ...body, interfaces, metadata: { ...body.metadata, ...metadata }, checks };
      await this.#register(next, {}, { lease_id: this.leaseId });
      this.#beginCandidacy();
    });
  }

  /**
   * Registers the instance again for `ManifestClient.register`. The heartbeats continue with the new lease.
   * @internal
   */
  async replace(registration: RegistrationBody, options: CallOptions | undefined): Promise<RegistrationResult> {
    const body = confirmingHandover(withId(registration, this.#facilities), this.#needsHandover);
    return this.#writes.run(async () => {
      // Nothing is sent then, so it must not count as a registration without response.
      options?.signal?.throwIfAborted();
      const { intervalMs } = this;
      const result = await this.#register(body, options);
      this.#beginCandidacy();
      // The new lease could expire before the heartbeat that is planned.
      if (this.intervalMs < intervalMs && !this.#isStopped) this.#beatAfter(0);
      return result;
    });
  }

  /**
   * @param last the last lease of the instance. With it, the registry does not take the instance from another process,
   *   and does not check the dependencies again
   */
  async #register(
    body: Body,
    options?: CallOptions,
    last?: Pick<RegistrationResult, 'lease_id'>,
  ): Promise<RegistrationResult> {
    const earlier = this.#unconfirmed;
    const isRepeated = earlier !== null && JSON.stringify(earlier.body) === JSON.stringify(body);
    const sent = isRepeated ? earlier : { body, idempotencyKey: newIdempotencyKey(this.#facilities) };
    const { idempotencyKey } = sent;
    try {
      this.#result = await this.#keeping.calls.register({ ...body, ...last }, { ...options, idempotencyKey });
    } catch (error) {
      if (isUnknown(error)) this.#unconfirmed = sent;
      // The registry would return this error again for the same key.
      else if (!(error as RegistryError).retryable) this.#unconfirmed = null;
      throw error;
    }
    this.#body = body;
    this.#unconfirmed = null;
    this.#updatedIn = null;
    this.#isSuperseded = false;
    return this.#result;
  }

  /**
   * Ends the heartbeats and deregisters the instance. It never throws, and may be called more than once. It waits for
   * the registrations and updates in progress and for `lead`, and then takes at most 3 s. An instance that now belongs to another
   * process stays.
   */
  stop({ deregister = true, reason }: StopOptions = {}): Promise<StopReport> {
    this.#stopping ??= this.#stop(deregister, reason ? asReason(String(reason)) : undefined);
    return this.#stopping;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
  }

  /**
   * Deregisters the instance for `ManifestClient.deregister`, by default with its lease: it may belong to another process. If
   * the registry rejects another lease, the instance stays registered.
   * @internal
   */
  deregister(target: Deregistration, options: CallOptions | undefined): Promise<DeregistrationResult> {
    const hasLatestLease = target.lease_id === undefined || target.lease_id === this.leaseId;
    return this.#writes.run(async () => {
      // Nothing is sent then, so the heartbeats must continue.
      options?.signal?.throwIfAborted();
      if (hasLatestLease && this.#candidacy) await this.#candidacy.suspend();
      try {
        // The instance may have got a new lease while this call waited in the queue.
        const { calls } = this.#keeping;
        const result = await (hasLatestLease
          ? deregisterOwn(calls, { ...this.#own, reason: target.reason }, options)
          : calls.deregister(target, options));
        // The program may end next, so the handover is confirmed before this call returns.
        this.#endHeartbeats();
        if (this.#candidacy) await this.#candidacy.close().then(() => this.#candidacy?.resignAll(this.leaseId));
        return result;
      } catch (error) {
        const isGone = isLost(error) || (hasLatestLease && isMismatch(error));
        const isRejected = error instanceof RegistryError && !error.retryable && !isGone;
        if (!isRejected) this.letGo(isGone ? this.leaseId : undefined);
        else this.#candidacy?.resume();
        throw error;
      }
    });
  }

  get #own(): OwnInstance {
    const { name, id, leaseId } = this;
    return { name, id, leaseId, unconfirmed: this.#unconfirmed };
  }

  /**
   * Ends the heartbeats without a deregistration, for example because a later registration has replaced this one.
   * @param endedLeaseId see `Candidacy.resignAll`
   * @internal
   */
  letGo(endedLeaseId?: number): void {
    const candidacy = this.#isStopped ? null : this.#candidacy;
    this.#endHeartbeats();
    void candidacy?.close().then(() => candidacy.resignAll(endedLeaseId));
  }

  #endHeartbeats(): void {
    if (this.#isStopped) return;
    this.#isStopped = true;
    this.#cancelTimer();
    this.#removeStopNow();
    this.#keeping.ended(this);
  }

  async #stop(deregister: boolean, reason: string | undefined): Promise<StopReport> {
    const wasStopped = this.#isStopped;
    this.#endHeartbeats();
    await Promise.all([this.#writes.ended, this.#candidacy?.close()]);
    if (wasStopped) return { outcome: 'not_listed', error: null };
    const report = await this.#leave(deregister, reason);
    if (report.outcome !== 'failed') await this.#candidacy?.resignAll(deregister ? this.leaseId : undefined);
    return report;
  }

  async #leave(deregister: boolean, reason: string | undefined): Promise<StopReport> {
    if (this.#isSuperseded && this.#unconfirmed === null) return { outcome: 'superseded', error: null };
    if (!deregister) return { outcome: 'left', error: null };
    return reportOf(deregisterAtStop(this.#keeping.calls, { ...this.#own, reason }, this.#options));
  }

  /** Never rejects. */
  async #beat(): Promise<void> {
    try {
      if (this.#isSuperseded) await this.#writes.run(() => this.#registerAgain());
      else await this.#renew();
      // Results are not counted while another process has the instance, or after `stop`.
      if (this.state === 'kept') this.#tally.noteSuccess();
    } catch (error) {
      if (this.state === 'kept') this.#tally.noteFailure(error);
    }
    if (this.#isStopped) return;
    const usualMs = this.#schedule.nextMs(this.intervalMs, this.#tally.failuresInARow);
    const leaderMs = this.#isSuperseded ? undefined : this.#candidacy?.nextBeatMs(this.#tally.failuresInARow > 0);
    this.#beatAfter(Math.min(usualMs, leaderMs ?? usualMs));
  }

  async #renew(): Promise<void> {
    const { leaseId } = this;
    try {
      const limitMs = Math.min(this.#keeping.calls.timeoutMs, Math.max(minBeatMs, this.intervalMs));
      const target = { name: this.name, id: this.id, lease_id: leaseId };
      await (this.#candidacy?.heartbeat(target) ?? this.#keeping.renew(target, limitMs));
      // A restored backup can have this lease, but not its updates.
      if (this.#updatedIn === null || this.#updatedIn === this.#keeping.calls.clusterChanges) return;
    } catch (error) {
      if (!isLost(error) && !isMismatch(error)) throw error;
    }
    await this.#writes.run(async () => {
      // The program may have registered it again in the meantime.
      if (this.leaseId === leaseId) await this.#registerAgain();
    });
  }

  /** Registers the instance again. The registry rejects this while another process has a newer lease. */
  async #registerAgain(): Promise<void> {
    if (this.#isStopped) return;
    try {
      await this.#register(this.#unconfirmed?.body ?? this.#body, {}, { lease_id: this.leaseId });
    } catch (error) {
      if (!isMismatch(error)) throw error;
      if (!this.#isSuperseded) reportSuperseded(this, this.#options, error);
      this.#isSuperseded = true;
      this.#tally.failuresInARow = 0;
      return;
    }
    this.#beginCandidacy();
    warnOnce(this.#result);
    this.#reregistrations++;
    callHook(this, this.#options.onReregistered, this.#result);
  }
}
