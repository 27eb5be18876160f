import { asRegistryError, isWrongQuery } from '../../client/calls/call-errors.ts';
import { onAbort } from '../../client/calls/ending.ts';
import { visibilityIn } from '../../client/calls/watch-position.ts';
import type { WatchCallOptions } from '../../client/calls/watches.ts';
import type { WatchEvent } from '../../shared/model/results.ts';
import type {
  CallOptions,
  ClusterService,
  ClusterStatus,
  InstanceWatchQuery,
  RegistryService,
} from '../../shared/model/service.ts';
import { allEnvironments } from '../../shared/replicated/environment-names.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import { membersService } from '../../shared/replicated/members-service.ts';
import { isNodeInstance } from '../../shared/replicated/nodes/nodes.ts';
import type { SourceInstance } from '../../shared/replicated/sources/sources.ts';
import type { Origin, OriginContext, Report } from '../origin.ts';
import type { OriginError } from '../origin-error.ts';
import type { SyncLog, SyncProblem } from '../problems.ts';
import type { Reading } from '../readings.ts';
import type { RegionRecord } from './copies.ts';
import { CopyBudget, type CopyLimits } from './copy-budget.ts';
import { explanationOf, nameOfRegion, regionErrorOf, regionText } from './region-errors.ts';
import { progressSeconds, RegionProbe } from './region-probe.ts';

/** The part of the `calls` of a client of the peer region that a sync uses. */
export interface RegionCalls extends Pick<RegistryService, 'list'>, Pick<ClusterService, 'status'> {
  watch(query: InstanceWatchQuery, options: WatchCallOptions): AsyncIterable<WatchEvent>;
}

export interface RegionFollowerOptions extends Partial<CopyLimits> {
  /** The name of the source. */
  readonly name: string;
  readonly distance?: number | undefined;
  readonly unknown_after?: number | undefined;
  /** The sync copies only these services. The default is all services. */
  readonly services?: readonly string[] | undefined;
  /** The sync copies only the instances with this environment. The default is all instances. */
  readonly environment?: string | undefined;
  /** Checks the status of the peer region before its state is copied. If it throws, the sync copies nothing. */
  readonly accept?: ((status: ClusterStatus) => Promise<void>) | undefined;
}

export const regionSourceKind = 'manifest';

/** The copies of a region become `unknown` after this many seconds without a confirmation. */
export const defaultUnknownAfter = 30;

const defaultLimits: CopyLimits = { maxInstances: 100_000, maxBytes: 512 * 1024 * 1024 };

/** The budget counts the omitted instances of all services together, so they form a group that no service can have. */
const omittedGroup = '(omitted)';

/** A sync at its limit reads the whole state at most this often, to fill the room that removals have made. */
const refillMs = 60_000;

/** The whole state of the peer region while it arrives. */
interface ArrivingState {
  readonly budget: CopyBudget;
  /** The copies by the name of their service. */
  readonly services: Map<string, SourceInstance[]>;
  /** Whether the peer region has lost its data, or `undefined` if the watch did not say. */
  readonly isNewCluster: boolean | undefined;
}

/**
 * The origin of a remote source, which has the local instances of a peer region (docs/regions.md).
 *
 * Invariant: the reported state is the peer region's state at `#revision`. A new whole state replaces it only when
 * it is complete, and each new watch resumes from `#revision`, so a broken stream can neither lose nor remove anything.
 */
export class RegionFollower implements Origin {
  readonly source: Origin['source'];
  readonly #region: RegionCalls;
  readonly #options: RegionFollowerOptions;
  /** `follow` sets these three fields before anything uses them. */
  #context!: OriginContext;
  #probe!: RegionProbe;
  #watching!: Reading;
  #stream = new AbortController();
  #budget: CopyBudget | null = null;
  #revision: number | null = null;
  /** The visibility of the reported state. */
  #visibility: string | undefined;
  #datacenter: string | undefined;
  #wasAccepted = false;
  #wasConfirmed = false;
  #isIdentified = false;
  #refillAtMs = 0;
  /** How often the stream has broken since its last event. */
  #breaks = 0;

  constructor(region: RegionCalls, options: RegionFollowerOptions) {
    const { name, distance, unknown_after = defaultUnknownAfter } = options;
    this.#region = region;
    this.#options = options;
    this.source = {
      kind: regionSourceKind,
      remote: true,
      distance,
      unknown_after,
      origin: () => this.#datacenter ?? name,
      isLostPosition: (position) => this.#isLost(position),
      readPosition: () => this.#readRevision({ signal: this.#context.signal }),
    };
  }

  problemOf({ cause }: OriginError): SyncProblem {
    const error = asRegistryError(cause);
    const { message, hint } = explanationOf(error);
    const fields = { error: error.code, hint };
    return { key: error.code, fields, message: `cannot follow the peer region, and will try again: ${message}` };
  }

  logRecovery(): void {
    // At the start, `#identify` has just logged the same line.
    if (this.#wasConfirmed) logFollowing(this.#context.log, this.#datacenter);
  }

  async follow(context: OriginContext): Promise<void> {
    const { facilities, readings, signal } = context;
    const probing = readings.add();
    this.#context = context;
    this.#watching = readings.add();
    this.#probe = new RegionProbe(facilities, (this.#options.unknown_after ?? defaultUnknownAfter) * 1_000, {
      revision: (call) => this.#readRevision(call),
      onConfirmed: () => {
        probing.succeeded();
        this.#wasConfirmed = true;
      },
      onLapsed: () => probing.lapsed(),
      onStalled: () => this.#stream.abort(),
      onFailed: (error) => probing.failed(regionErrorOf(asRegistryError(error))),
    });
    // A stream that breaks once is normal, for example when a member restarts.
    const isRoutine = () => this.#breaks === 1 && this.#revision !== null;
    const options = { signal, longestPauseMs: this.#probe.intervalMs, isRoutine };
    await Promise.all([this.#watching.repeat(() => this.#attempt(), options), this.#probe.run(signal)]);
  }

  async #attempt(): Promise<void> {
    try {
      if (!this.#isIdentified) await this.#identify();
      if (!this.#context.signal.aborted) await this.#watch();
    } catch (thrown) {
      const error = asRegistryError(thrown);
      if (error.code === 'client_closed' || (!this.#wasAccepted && !(thrown instanceof RegistryError))) throw thrown;
      this.#isIdentified = false;
      this.#breaks++;
      // Once the region is accepted, only a query that it refuses can end the sync. Broken data must not.
      throw this.#wasAccepted ? regionErrorOf(error, !isWrongQuery(error)) : regionErrorOf(error);
    }
  }

  /** An address can lead to another cluster after a failure, so the sync asks again which region it has reached. */
  async #identify(): Promise<void> {
    const status = await this.#region.status({ signal: this.#context.signal });
    const datacenter = nameOfRegion(status);
    if (this.#datacenter !== undefined && datacenter !== this.#datacenter) {
      const message = `The addresses now lead to the region "${datacenter}" instead of "${this.#datacenter}". Give the sync only addresses of one region. If the region was renamed, stop its syncs, delete its source, and follow it under its new name.`;
      throw new RegistryError('validation_error', message);
    }
    await this.#options.accept?.(status);
    this.#datacenter ??= datacenter;
    this.#isIdentified = true;
    if (!this.#wasAccepted) logFollowing(this.#context.log, this.#datacenter);
    this.#wasAccepted = true;
  }

  /**
   * Follows one stream, and returns if the sync itself has ended it.
   * @throws RegistryError if the stream breaks
   */
  async #watch(): Promise<void> {
    const from = this.#isRefillDue() ? null : this.#revision;
    this.#stream = new AbortController();
    let arriving = from === null ? this.#beginState(undefined) : null;
    for await (const event of this.#events(this.#buildQuery(from), this.#stream, this.#visibility)) {
      if (event.type === 'compacted') arriving = this.#beginState(event.new_cluster === true);
      else if (event.type === 'current') addToState(arriving, event.record);
      else {
        if (arriving) {
          if (event.type !== 'synced') throw new Error('The region sent a change before its whole state.');
          await this.#replaceState(arriving);
          this.#visibility = visibilityIn(event);
          arriving = null;
        } else if ('record' in event && isCopied(event.record)) this.#apply(event.type, event.record);
        this.#advanceTo(event.revision);
        if (this.#isRefillDue()) return;
      }
    }
  }

  /** @param from the revision after which the stream resumes, or `null` to begin with the whole state */
  #buildQuery(from: number | null): InstanceWatchQuery {
    const { services, environment } = this.#options;
    return {
      services,
      ...(environment === undefined ? { include_environment: allEnvironments } : { environment }),
      ...(from === null ? { initial: true } : { from }),
      consul: true,
      progress: progressSeconds,
    };
  }

  /** Notes that the reported state is now the peer region's state at this revision. */
  #advanceTo(revision: number): void {
    this.#breaks = 0;
    this.#revision = revision;
    this.#context.report.position(revision);
    this.#watching.succeeded();
    this.#probe.reached(revision);
  }

  /** Yields the events of one stream. The client would resume a broken stream itself, but not from `#revision`. */
  async *#events(
    query: InstanceWatchQuery,
    stream: AbortController,
    knownVisibility?: string,
  ): AsyncGenerator<WatchEvent, void> {
    let interruption: RegistryError | undefined;
    const onInterrupted = (error: RegistryError) => {
      interruption = error;
      stream.abort();
    };
    const release = onAbort(this.#context.signal, () => stream.abort());
    try {
      yield* this.#region.watch(query, { signal: stream.signal, onInterrupted, knownVisibility });
    } finally {
      release();
    }
    if (interruption) throw interruption;
    if (!stream.signal.aborted) throw new RegistryError('client_closed', 'This client is closed.');
  }

  #beginState(isNewCluster: boolean | undefined): ArrivingState {
    const { name, maxInstances = defaultLimits.maxInstances, maxBytes = defaultLimits.maxBytes } = this.#options;
    this.#probe.pause();
    return { budget: new CopyBudget(name, { maxInstances, maxBytes }), services: new Map(), isNewCluster };
  }

  async #replaceState({ budget, services, isNewCluster }: ArrivingState): Promise<void> {
    const isLost = isNewCluster ?? (this.#revision !== null && (await this.#isLost(this.#revision)));
    if (isLost) {
      await this.#identify();
      this.#context.report.dataLoss();
    }
    this.#budget = budget;
    this.#refillAtMs = this.#context.facilities.monotonicMs() + refillMs;
    const groups = new Map<string, Report>([[omittedGroup, omissionsOf(budget)]]);
    for (const [name, instances] of services) groups.set(name, { instances, skipped: undefined, problems: [] });
    this.#context.report.all(groups);
  }

  #apply(type: WatchEvent['type'], record: RegionRecord): void {
    const budget = this.#budget;
    if (!budget) return;
    // A watch reports once that an instance has left the environment that the sync copies.
    const hasLeft = 'matches' in record && record.matches === false;
    const isGone = type === 'deregistered' || type === 'expired' || hasLeft;
    const { report } = this.#context;
    report.instance(isGone ? budget.remove(record) : budget.put(record, type === 'registered'));
    report.group(omittedGroup, omissionsOf(budget));
  }

  #isRefillDue(): boolean {
    return this.#budget?.hasNewRoom === true && this.#context.facilities.monotonicMs() >= this.#refillAtMs;
  }

  async #readRevision(call: CallOptions): Promise<number> {
    const query = { services: [membersService], limit: 1 };
    return (await this.#region.list(query, { ...call, consistency: 'linearizable' })).revision;
  }

  /** Asks whether a revision belongs to data that the peer region has lost. The first event of a watch shows that. */
  async #isLost(revision: number): Promise<boolean> {
    for await (const event of this.#events({ services: [membersService], from: revision }, new AbortController())) {
      return event.type === 'compacted' && event.new_cluster === true;
    }
    throw new RegistryError('service_unavailable', 'The peer region did not respond.');
  }
}

function addToState(arriving: ArrivingState | null, record: RegionRecord): void {
  if (!arriving || !isCopied(record)) return;
  const { put: copy } = arriving.budget.put(record, true);
  if (!copy) return;
  const ofService = arriving.services.get(copy.name);
  if (ofService) ofService.push(copy);
  else arriving.services.set(copy.name, [copy]);
}

function omissionsOf({ omissions: skipped }: CopyBudget): Report {
  if (!skipped) return { instances: [], skipped, problems: [] };
  const problem = {
    key: omittedGroup,
    fields: { omitted: skipped.count },
    message: `omitting instances, such as ${regionText(skipped.example)}`,
    endMessage: 'the sync omits no instance any more',
  };
  return { instances: [], skipped, problems: [problem] };
}

function logFollowing(log: SyncLog, datacenter = ''): void {
  log.info({ datacenter: regionText(datacenter, 64) }, 'following the peer region');
}

/** Each region lists its own members and nodes. A watch delivers no copies, but copying one from a broken region could start a loop. */
function isCopied(record: RegionRecord): boolean {
  return record.name !== membersService && !isNodeInstance(record) && record.datacenter === undefined;
}
