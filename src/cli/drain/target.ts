import type { Facilities } from '../../client/calls/facilities.ts';
import type { ManifestClient } from '../../client/manifest-client.ts';
import type { PastChange } from '../../shared/model/history.ts';
import type { SourceService } from '../../shared/model/sources/source-service.ts';
import { shortfallOf } from '../../shared/replicated/drains/guard.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import type { DrainGuard, InstanceRecord } from '../../shared/replicated/records.ts';
import type { PortQuestion } from './ports.ts';
import type { Run } from './run.ts';

export type DrainClient = Pick<
  ManifestClient,
  'getInstances' | 'list' | 'catalog' | 'search' | 'history' | 'setMaintenance' | 'setNodeMaintenance'
> & { readonly calls: Pick<ManifestClient['calls'], 'health'> & { readonly sources: Pick<SourceService, 'list'> } };

export interface DrainRequest extends DrainGuard {
  readonly reason?: string | undefined;
}

/** What the restart of an instance or a node needs from its process. */
export interface TargetContext {
  readonly client: DrainClient;
  readonly facilities: Facilities;
  readonly request: DrainRequest;
  /** The time of `--stay-up`, or 0. */
  readonly stayUpMs: number;
  readonly refuses: PortQuestion;
  readonly answers: PortQuestion;
  wallMs(): number;
  /** Prints one line of progress. */
  report(line: string): void;
  /** Returns the command line that ends the drain of the instance or node that these arguments name. */
  undoLine(words: readonly string[]): string;
  readonly stopped?: AbortSignal | undefined;
}

/** What a run has read about one instance that it will stop. */
export interface Sighting {
  /** The latest known record. It is not among `instances` if it has been removed. */
  readonly record: InstanceRecord;
  readonly removal?: PastChange | undefined;
  /** The listed instances of its service. */
  readonly instances: readonly InstanceRecord[];
  /** All ids of that service that the run will stop. */
  readonly ids: readonly string[];
}

/** A sighting whose instances are as the run counts them, which can differ from the count of the registry. */
export interface TargetReading extends Sighting {
  /** The minimum that the run keeps, unless the service declares a greater one. */
  readonly minUp: number | undefined;
  /** With this `min_up`, the registry comes closest to the count of the run. */
  readonly minUpOfRequest: number | undefined;
  /** This field is present if the run may have to refuse its turn itself, and has the sentences that say why. */
  readonly explanation?: string;
  readonly warnings: readonly string[];
}

export interface Finished {
  /** True if the target has another drain. */
  readonly draining: boolean;
}

/**
 * Whether anything has shown that the command has replaced the process.
 * - `seen`: the instance has registered again, has been down, or has closed its port.
 * - `expected`: nothing has, although a new process would register. The old one may still be stopping.
 * - `unseen`: nothing has, and a quick restart would leave no trace.
 */
export type ReplacementProof = 'seen' | 'expected' | 'unseen';

/** An instance or a node, as the steps of a restart see it. Its methods throw the errors of the client. */
export interface RestartTarget {
  /** How messages name the target, such as `billing/billing-2`. */
  readonly label: string;
  readonly run: Pick<Run, 'expectEndIn' | 'renew' | 'abandon'>;
  /** What the proof cannot show, as of the last `drain`. */
  readonly gaps: readonly string[];
  /** This field shows the renewal as the last call of `obstacle` has found it. */
  readonly renewal: ReplacementProof;
  /** The earlier ids of the target that never expire, because their checks now reach its new process. */
  readonly leftovers?: readonly string[];
  /** This field says whether the target was not registered at its turn, and the run has got no drain since. */
  readonly lacksDrain?: boolean;
  /** The least time that `obstacle` must be given to return `null`, as of the last `drain`. */
  readonly minReturnMs: number;
  /** Tries once to drain the target. A target that is not registered needs no drain before its repair. */
  drain(): Promise<'draining' | 'unregistered'>;
  /** Returns the reason of the target's latest crash since its drain, if it had one. */
  latestCrash?(): Promise<string | undefined>;
  /** Returns an earlier id that still brings traffic to the address of the drained target. */
  idInUse?(): Promise<string | undefined>;
  /** Whether the target is still out of use. */
  isOutOfUse(): Promise<boolean>;
  /**
   * Whether a service cannot spare what the drain keeps out of use, because an instance has failed or has come to the node
   * since the turn. The call must follow `isOutOfUse`.
   */
  isNeeded(): Promise<boolean>;
  /** Throws a refusal if the service has no room now for a drain that was taken over, or for an instance that needs no repair. */
  confirmTurn(): Promise<void>;
  /** Ends the drains that `drain` has begun, and no others. @returns whether the target was in use before */
  takeBack(): Promise<boolean>;
  /**
   * Looks at the target once. The first call must follow the end of the command.
   * @returns why the target does not count as up again, or `null` if it does
   */
  obstacle(): Promise<string | null>;
  /** Ends the drain of the restart, and no other drain. @returns the result for `--output` */
  finish(): Promise<Finished>;
  /** Says in which state a failed restart leaves the target, and how the user goes on. It does not throw. */
  aftermath(): Promise<{ readonly state: string; readonly hint: string }>;
}

/** Whether the guard would refuse the drain of these instances of one service if it began only now. */
export function wouldBeRefused(
  instances: readonly InstanceRecord[],
  ids: readonly string[],
  { force, min_up }: DrainRequest,
): boolean {
  const undrained = instances.map((each) => (ids.includes(each.id) ? { ...each, draining: undefined } : each));
  return !force && shortfallOf(undrained, ids, min_up) !== null;
}

/**
 * Returns the instances of a service as if some of them were listed and up. An instance that has failed or expired since it
 * got its turn may only have been cut off, so its restart must not pass as a repair.
 */
export function assumingUp(instances: readonly InstanceRecord[], assumed: readonly InstanceRecord[]): InstanceRecord[] {
  const others = instances.filter((each) => !assumed.some(({ id }) => id === each.id));
  return [...others, ...assumed.map((each) => ({ ...each, status: 'up' as const }))];
}

/** Whether the registry may serve the same request later, for example after an election. */
export function isTemporary(error: unknown): error is RegistryError {
  return error instanceof RegistryError && error.retryable;
}

export function hasCode(error: unknown, code: RegistryError['code']): error is RegistryError {
  return error instanceof RegistryError && error.code === code;
}
