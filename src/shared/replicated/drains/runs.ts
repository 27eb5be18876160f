/** A run is one execution of a safe restart. It holds its own drain, so that two runs cannot end each other's. */

export const runSteps = ['begin', 'renew', 'abandon', 'cancel'] as const;

/** The run that sends a request with `restart`. */
export interface RestartRun {
  /** A random id of at most 64 letters, digits, `_`, `.` or `-`. */
  readonly id: string;
  /**
   * `begin`, the default, takes the drain unless another run of the instance or node lives. `renew` keeps the run alive
   * for 30 s. `abandon` leaves the drain of a failed restart to its repair. `cancel` goes with `draining: false`: it
   * ends a drain that the run began, and leaves a drain that the run took over.
   */
  readonly step?: (typeof runSteps)[number] | undefined;
  /** After how many seconds from now the restart is overdue. A run begins with 600 by default. */
  readonly due_in?: number | undefined;
  /** The instances of a node must stay up for at least this many seconds after its boot. */
  readonly hold?: number | undefined;
}

export interface StoredRun {
  /** The id is empty for the reboot of a caller that has named no run. */
  readonly id: string;
  /** The start and the deadline are times of the leader's wall clock. */
  readonly startedAtMs: number;
  readonly dueAtMs: number;
  /** This is a time of the lease clock, so that an outage of the registry ends no run. */
  readonly aliveUntilMs: number;
  readonly holdMs: number;
  /** True if an earlier restart had left the drain behind. */
  readonly tookOver?: true;
  /** True if the instance drained only for a run of the other kind, such as a reboot, which may still yield its turn. */
  readonly hasJoined?: true;
  /** True if this restart or the one that it took over has failed, so that the next run needs no turn. */
  readonly needsRepair?: true;
  /** True if the node has booted since the run began, so that only the proof is missing. */
  readonly hasBooted?: true;
  /** The `holdMs` of the proof after a boot that this run has interrupted. That proof goes on if this run is cancelled. */
  readonly interruptedHoldMs?: number;
  /** True if other instances run at the same address, so that no other id inherits the drain. */
  readonly sharesAddress?: true;
  /** The hash of the server whose workers all hold this run. It stays the same when the server returns as another one. */
  readonly server?: string;
}

/** A run should renew itself this often. */
export const runRenewalMs = 5_000;

/** A run that is not renewed for this time counts as dead, and another run can take over its drain. */
export const runLifeMs = 30_000;

/** An instance that has failed for less than this time may well recover, so its restart is no repair yet. */
export const shortFailureMs = 60_000;

/** A restart that states no deadline should have ended after this time. */
export const defaultDueMs = 600_000;

/** The limit of `due_in` and `hold`, which is a year. */
export const maxRunSeconds = 31_536_000;

/** Returns whether a request only renews or abandons its run. */
export function isLaterStep(run: RestartRun | undefined): boolean {
  return run?.step === 'renew' || run?.step === 'abandon';
}
