/**
 * The interface between the replicated log and the state machine. The implementation is `RegistryState` in
 * `registry-state.ts`; the commands' bytes are defined by `proto/internal/command.proto` and made by `commands.ts`.
 */

import type { CheckResult, CheckState } from './checks/checks.ts';
import type { CheckUpdate } from './compat.ts';
import type { Maintenance, StoredMaintenance } from './maintenance.ts';
import type { ChangeType, MaintenanceUpdate, Registration, RegistrationResult, Status, Ttl } from './records.ts';
import type { Rights, StoredToken } from './tokens.ts';

/** Put on every command by the leader that proposes it. */
export interface Stamp {
  /** Wall clock of the leader, milliseconds since the Unix epoch. Displayed, and numbers a new cluster's revisions. May go back. */
  readonly wallMs: number;
  /**
   * Serving time of the cluster, milliseconds: it advances only while some leader could have taken a heartbeat.
   * Leases are measured by it and by nothing else. The state machine uses the greatest so far: it never goes back.
   */
  readonly leaseMs: number;
}

/** A command that changes what a client has asked for. */
interface Requested {
  /** Who asked: the address of the client, after the name of its token if it has one, or `member NAME`. Set by the member that received the request. */
  readonly actor?: string | undefined;
}

export interface RegisterCommand extends Requested {
  readonly type: 'register';
  readonly registration: Registration;
  /** Refuse with `dependency_not_found` when a declared dependency is not listed. */
  readonly validateDependencies: boolean;
  /**
   * Changes the data of the listed instance, which keeps its lease, if this is still its revision. Otherwise nothing happens:
   * the sender reads the instance again.
   */
  readonly updatesRevision?: number | undefined;
  /** The last lease that the sender had. Refused with `lease_mismatch` if the listed instance has a newer one. */
  readonly leaseId?: number | undefined;
}

export interface HeartbeatsCommand {
  readonly type: 'heartbeats';
  /** Lease ids, ascending, without repeats. */
  readonly leaseIds: readonly number[];
}

export interface DeregisterCommand extends Requested {
  readonly type: 'deregister';
  readonly name: string;
  readonly id: string;
  /** When given, must be the current lease. */
  readonly leaseId: number | null;
}

/** Sets what an operator decides about an instance. What is absent stays as it is. */
export interface SetMaintenanceCommand extends MaintenanceUpdate, Requested {
  readonly type: 'set-maintenance';
  /** Counts if the instance begins to drain. */
  readonly reason?: string | undefined;
}

/** What a client says of its check of the type `ttl`. */
export interface SetCheckCommand extends CheckUpdate {
  readonly type: 'set-check';
}

/** What probes have found, where it differs from the state. */
export interface ReportChecksCommand {
  readonly type: 'report-checks';
  readonly reports: readonly CheckReport[];
}

export interface CheckReport extends CheckResult {
  readonly leaseId: number;
  /** Among the checks of the instance. */
  readonly position: number;
  /** Of the state of the check when the probe began. The report is void if it has changed since. */
  readonly revision: number;
  /** Removes the instance if the check has been critical for long enough. */
  readonly removes: boolean;
}

/**
 * Decided by the leader of `term`; void in any other, and for each item that a newer heartbeat overtook (lease expiry after
 * pause).
 */
export interface ExpireCommand {
  readonly type: 'expire';
  readonly term: number;
  readonly items: readonly ExpiryItem[];
}

export interface ExpiryItem {
  readonly leaseId: number;
  /** `lastHeartbeatIndex` of the instance when it was checked. */
  readonly heartbeatIndex: number;
  readonly to: 'unhealthy' | 'removed';
}

/** First entry of a leader's term. After a cold start every instance turns `unknown`, its lease starting anew. */
export interface OpenTermCommand {
  readonly type: 'open-term';
  readonly term: number;
  readonly coldStart: boolean;
  /** The feature level from this entry on, if it rises. */
  readonly featureLevel?: number | undefined;
}

/** Carries nothing but its stamp, so that the lease clock survives a change of leader in a quiet cluster. */
export interface AdvanceClockCommand {
  readonly type: 'advance-clock';
}

/** All members support this feature level. */
export interface RaiseLevelCommand {
  readonly type: 'raise-level';
  readonly featureLevel: number;
}

export interface CreateTokenCommand extends Rights, Requested {
  readonly type: 'create-token';
  readonly name: string;
  readonly hash: string;
  /** From the stamp on; `null` for ever. */
  readonly validMs: number | null;
}

export type TokenCommand =
  | CreateTokenCommand
  | ({ readonly type: 'delete-token'; readonly name: string } & Requested)
  | { readonly type: 'note-token-use'; readonly hashes: readonly string[] };

export type Command =
  | TokenCommand
  | RegisterCommand
  | HeartbeatsCommand
  | DeregisterCommand
  | SetMaintenanceCommand
  | SetCheckCommand
  | ReportChecksCommand
  | ExpireCommand
  | OpenTermCommand
  | AdvanceClockCommand
  | RaiseLevelCommand;

/** A command's own verdict; the same on every member. */
export type CommandResult =
  | { readonly type: 'registered'; readonly result: RegistrationResult }
  | {
      readonly type: 'heartbeats';
      /** What became of each lease, in the order of the command. `null`: this lease is not listed (any more). */
      readonly leases: readonly (RenewedLease | null)[];
    }
  | { readonly type: 'deregistered'; readonly deregisteredAtMs: number }
  | ({ readonly type: 'maintenance'; readonly revision: number } & Maintenance)
  | { readonly type: 'token'; readonly outcome: 'done'; readonly token: StoredToken }
  | { readonly type: 'token'; readonly outcome: 'missing' | 'exists' | 'full' }
  | { readonly type: 'check-set' }
  | { readonly type: 'done' }
  | Refusal;

/** Only a code and data. The API adds the sentences, so that their wording is no part of the replicated state. */
export type Refusal = { readonly type: 'refused' } & (
  | { readonly code: 'service_not_found' }
  | { readonly code: 'lease_mismatch'; readonly details: { readonly current_lease_id: number } }
  | {
      readonly code: 'dependency_not_found';
      readonly details: { readonly missing_dependencies: readonly string[] };
      /** Number of further ones that are missing; 0 if absent. */
      readonly more?: number | undefined;
    }
);

export interface RenewedLease {
  readonly status: Status;
  readonly lastHeartbeatMs: number;
  readonly ttl: Ttl;
}

/** A change that a reader can see. Each has a revision of its own. */
export interface RegistryEvent {
  readonly type: ChangeType;
  readonly revision: number;
  /** Wall clock of the leader, milliseconds since the Unix epoch. May go back. */
  readonly atMs: number;
  /** The instance after the change; for the last two types, as it was last listed. */
  readonly instance: Instance;
  /** The instance before the change; `null` where it was not listed. */
  readonly previous: Instance | null;
  /** Instances of its service after the change. Events that earlier releases have archived lack it. */
  readonly serviceSize?: number | undefined;
  /** Of the command. Absent for changes of the status, and for expiry. */
  readonly actor?: string | undefined;
}

/** What applying one entry did. */
export interface ApplyOutcome {
  /** Of the command; `null` when its bytes name none. */
  readonly requestId: string | null;
  readonly result: CommandResult;
  readonly events: readonly RegistryEvent[];
}

/** One listed instance. Once it left the catalog, the object never changes, so a snapshot is a list of references. */
export interface Instance {
  readonly registration: Registration;
  readonly leaseId: number;
  readonly status: Status;
  readonly registeredAtMs: number;
  readonly lastHeartbeatMs: number;
  /** Lease clock at the last heartbeat, registration or cold start: what its lease is measured from. */
  readonly leaseRenewedAtMs: number;
  /** Log index of the entry that renewed it last. Fences expiry. */
  readonly lastHeartbeatIndex: number;
  readonly revision: number;
  /** Set by an operator; `undefined` where everything has its default. */
  readonly maintenance?: StoredMaintenance | undefined;
  /** One for each check of the registration. They decide the status. */
  readonly checks?: readonly CheckState[] | undefined;
}

/** Remembers an instance that is no longer listed, so that a late heartbeat gets 410 and not a new life (late heartbeat). */
export interface Tombstone {
  readonly name: string;
  readonly id: string;
  readonly leaseId: number;
  readonly cause: 'deregistered' | 'expired';
  readonly atWallMs: number;
  readonly atLeaseMs: number;
}
