/**
 * The interface between the replicated log and the state machine. The implementation is `RegistryState` in
 * `registry-state.ts`; the commands' bytes are defined by `proto/internal/command.proto` and made by `commands.ts`.
 */

import type { AuditReport } from './access/audit.ts';
import type { Crossing } from './access/environments.ts';
import type { Enrolment, EnrolmentRefusal, NodeOffer } from './access/node-invitations.ts';
import type { NodeCrossing } from './access/node-limits.ts';
import type { Rights, StoredToken } from './access/tokens.ts';
import type { CheckResult, CheckState } from './checks/checks.ts';
import type { CheckUpdate } from './consul/compat.ts';
import type { Shortfall } from './drains/guard.ts';
import type { EnvironmentRefusal } from './environment-refusals.ts';
import type { RegistrationHeader } from './instance-header.ts';
import type { KeysResult, TransactKeysCommand } from './keys/transactions.ts';
import type { LeaseCommand, LeaseResult } from './locks/lease-commands.ts';
import type { Maintenance, StoredMaintenance } from './maintenance.ts';
import type { InstanceKey } from './queries/catalog-queries.ts';
import type {
  ChangeType,
  Environment,
  MaintenanceUpdate,
  Metadata,
  NodeMaintenanceUpdate,
  Registration,
  RegistrationResult,
  Status,
  StoredPresumption,
  Ttl,
} from './records.ts';
import type { SourceCommand, SourceResult } from './sources/source-commands.ts';

/** The times that the leader adds to every command that it proposes. */
export interface Stamp {
  /**
   * The leader's wall clock, in milliseconds since the Unix epoch. It is used for displayed times and for the first
   * revision of a new cluster, and it can go backwards.
   */
  readonly wallMs: number;
  /**
   * The lease clock in milliseconds, which advances only while some leader could have accepted a heartbeat. Leases age
   * by this clock alone. The state machine uses the greatest value so far, so the clock never goes backwards.
   */
  readonly leaseMs: number;
}

/** The common part of the commands whose requester is recorded in the history. */
interface Requested {
  /**
   * Who requested the command: the name of the client's token, if any, followed by its address, or `member NAME`. The
   * member that received the request sets this.
   */
  readonly actor?: string | undefined;
}

/** The common part of the commands with which a client changes an instance. */
interface Bounded extends Requested {
  /**
   * The environments to which the caller is limited. The command is refused with `forbidden` unless the instance is in
   * one of them, both before and after the change. It needs feature level 9.
   */
  readonly within?: readonly string[] | undefined;
}

export interface RegisterCommand<Known extends RegistrationHeader = Registration | RegistrationHeader> extends Bounded {
  readonly type: 'register';
  /** A command from the log often has only a row, which is parsed if a rule needs more than its header. */
  readonly registration: Known;
  /** If true, the command is refused with `dependency_not_found` when a declared dependency is not listed. */
  readonly validateDependencies: boolean;
  /**
   * If set, the command is an update that keeps the instance's lease, and applies only if the instance still has this
   * revision. Otherwise nothing happens, and the sender reads the instance again and retries.
   */
  readonly updatesRevision?: number | undefined;
  /** The client's last lease id. The command is refused with `lease_mismatch` if the instance has a newer lease. */
  readonly leaseId?: number | undefined;
  /**
   * The digest of the registration from which this one was derived. If another one is listed by now, nothing happens, and the
   * sender reads again. It needs the capability `conditionalRegistrations`.
   */
  readonly replaces?: string | undefined;
}

export interface HeartbeatsCommand {
  readonly type: 'heartbeats';
  /** The leases to renew, in ascending order and without duplicates. */
  readonly leaseIds: readonly number[];
}

export interface DeregisterCommand extends Bounded {
  readonly type: 'deregister';
  readonly name: string;
  readonly id: string;
  /** Unless this is `null`, it must be the instance's current lease id. */
  readonly leaseId: number | null;
  /** Why the instance leaves. The history records it. */
  readonly reason?: string | undefined;
}

/** Sets whether an instance is draining, and its weight. An absent field keeps its current value. */
export interface SetMaintenanceCommand extends MaintenanceUpdate, Bounded, DrainAttempt {
  readonly type: 'set-maintenance';
  /** Set if the command begins or ends Consul's maintenance mode. The other holders follow from `type` and `restart`. */
  readonly holder?: 'maintenance' | undefined;
  /** The reason of Consul's maintenance mode. A drain that already has such a reason keeps it. */
  readonly reason?: string | undefined;
  /** The reason that a caller of Manifest's own API gave. Unlike `reason`, it has no effect on traffic. */
  readonly note?: string | undefined;
}

export interface DrainAttempt {
  /** The index that the member had applied when this attempt began (`src/state/registry/drains/attempts.ts`). */
  readonly arrivedAtIndex?: number | undefined;
}

/** Begins or ends the drains of all instances of a node. `holder`, `reason` and `note` are as in `SetMaintenanceCommand`. */
export interface SetNodeMaintenanceCommand extends NodeMaintenanceUpdate, Requested, DrainAttempt {
  readonly type: 'set-node-maintenance';
  readonly holder?: 'maintenance' | undefined;
  readonly note?: string | undefined;
  /**
   * The services of the node, each with the environments to which the caller is limited. If the node has a further
   * service, the command changes nothing, and its result is `done`. The `min_up` of a service replaces the command's.
   */
  readonly services: readonly {
    readonly name: string;
    readonly environments?: readonly string[] | undefined;
    readonly min_up?: number | undefined;
  }[];
}

/** Sets the usual number of a service's instances in one environment. */
export interface ExpectCommand extends Requested {
  readonly type: 'expect';
  readonly name: string;
  readonly environment: Environment;
  readonly count: number;
}

/** Ends the leadership with this token, or its handover. The command changes nothing if both have ended. */
export interface ResignCommand extends Bounded {
  readonly type: 'resign';
  readonly name: string;
  readonly id: string;
  readonly leaderToken?: number | undefined;
  /** Names a handover in place of the token. It has no effect while an instance still has this lease. */
  readonly leaseId?: number | undefined;
  /** Whether the leader has stopped its work. Only then does the command skip or end a handover. */
  readonly stopped?: boolean | undefined;
}

/** Sets the result that a client reports for its own check of the type `ttl`. */
export interface SetCheckCommand extends CheckUpdate, Bounded {
  readonly type: 'set-check';
}

/** Reports the probe results that differ from the stored states of their checks. */
export interface ReportChecksCommand {
  readonly type: 'report-checks';
  readonly reports: readonly CheckReport[];
}

export interface CheckReport extends CheckResult {
  readonly leaseId: number;
  /** The index of the check in the instance's list of checks. */
  readonly position: number;
  /** The revision of the check's state when the probe began. The report is ignored if the state has changed since. */
  readonly revision: number;
  /** If true, the instance is removed, provided that the check has been critical for long enough. */
  readonly removes: boolean;
}

/**
 * Expires leases as the leader of `term` decided. The command has no effect in any other term, and an item has no
 * effect if its lease was renewed after the decision (lease expiry after pause).
 */
export interface ExpireCommand {
  readonly type: 'expire';
  readonly term: number;
  readonly items: readonly ExpiryItem[];
}

export interface ExpiryItem {
  readonly leaseId: number;
  /** The log index of the lease's last renewal at the time when the leader decided on the expiry. */
  readonly heartbeatIndex: number;
  /**
   * An `unknown` instance without checks keeps its status, and is only presumed to be `unhealthy`. Only earlier
   * releases write `presumed`: the instance keeps its traffic through a mass silence, but loses its leadership and its sessions.
   */
  readonly to: 'unhealthy' | 'removed' | 'presumed';
}

/**
 * The first command of a leader's term. `coldStart` means that the whole cluster was down: all leases then restart, and
 * instances that depend on heartbeats or checks become `unknown`.
 */
export interface OpenTermCommand {
  readonly type: 'open-term';
  readonly term: number;
  readonly coldStart: boolean;
  /** If present, the feature level rises to this value with this entry. */
  readonly featureLevel?: number | undefined;
  /** The new leader. This field and the following fields are present from feature level 9 on. */
  readonly leader?: string | undefined;
  /**
   * How long the cluster had no leader, or 0 if the gap was too short to count as an outage. It is absent after a
   * restart of the members that elected the leader.
   */
  readonly leaderlessMs?: number | undefined;
  readonly members?: readonly NotedMember[] | undefined;
}

/** A member of the cluster, as the journal of the registry's own events knows it. */
export interface NotedMember {
  readonly id: string;
  /** `voter`, `learner` for a new member that is catching up, or a `LearnerRole`. */
  readonly role: string;
  /** How often the member's data directory was replaced. */
  readonly generation: number;
}

/** A period in which the lease clock was slow, by the leader's wall clock. */
export interface SlowPeriod {
  readonly sinceMs: number;
  readonly untilMs: number;
  /** The member that caused most of the delay, or an empty text if no single member did. */
  readonly slowest: string;
}

/** The beginning or the end of a mass silence. */
export interface SilenceNote {
  readonly lasts: boolean;
  /** The number of hosts that sent heartbeats before the silence. */
  readonly hosts: number;
  readonly silentHosts: number;
  /** The silent instances keep their traffic for this long. */
  readonly graceMs: number;
}

/** Records what the leader has observed about the cluster itself. */
export interface NoteClusterCommand {
  readonly type: 'note-cluster';
  /** The current members. Each difference from the members that were noted last becomes an event. */
  readonly members?: readonly NotedMember[] | undefined;
  readonly slowClock?: SlowPeriod | undefined;
  readonly silence?: SilenceNote | undefined;
}

/** The rosters of the services whose names have the hash `part`, modulo `parts`. */
export interface RosterPart {
  readonly part: number;
  readonly parts: number;
  /** The rosters as the lines of a snapshot. A service of this part without a line has no roster. */
  readonly lines: readonly string[];
  /** The services whose rosters were too large for the part. */
  readonly omitted: readonly string[];
}

/** Replaces a part of each member's rosters by those of one member, unless they have changed since it read them. */
export interface AlignRostersCommand extends RosterPart {
  readonly type: 'align-rosters';
  /** The revision and the wall clock of the state from which the rosters were read. */
  readonly revision: number;
  readonly atMs: number;
}

/** This command only records its stamp, so that the lease clock survives a change of leader in an idle cluster. */
export interface AdvanceClockCommand {
  readonly type: 'advance-clock';
}

/** Raises the feature level. The leader proposes this when all members support the new level. */
export interface RaiseLevelCommand {
  readonly type: 'raise-level';
  readonly featureLevel: number;
  /** If the entry grants the capability `keptNames`, all members replace their kept names with these of the leader. */
  readonly keptNames?: readonly KeptName[] | undefined;
}

/** The name of a service that an environment keeps without an instance. `state/registry/kept-names.ts` has the rule. */
export interface KeptName {
  readonly service: string;
  /** The label of the instance that has earned the name. Without a label, the name is production's. */
  readonly environment?: Environment | undefined;
  /** The peer region, if that instance was a copy. */
  readonly region?: string | undefined;
  /** The end on the lease clock. Production's name has none while any environment has the service. */
  readonly untilLeaseMs?: number | undefined;
}

export interface CreateTokenCommand extends Rights, Requested {
  readonly type: 'create-token';
  readonly name: string;
  readonly hash: string;
  /** How long the token is valid, counted from the command's stamp. With `null`, it never expires. */
  readonly validMs: number | null;
}

/** Replaces the rights of a token, unless its `hash` or its number of `updates` has changed since they were read. */
export interface UpdateTokenCommand extends Rights, Requested {
  readonly type: 'update-token';
  readonly name: string;
  readonly hash: string;
  readonly updates: number;
}

export interface InviteNodesCommand extends NodeOffer, Requested {
  readonly type: 'invite-nodes';
  readonly validMs: number;
}

export type NodeInvitationCommand =
  | InviteNodesCommand
  | { readonly type: 'revoke-node-invitation'; readonly id: string }
  | ({ readonly type: 'enrol-node' } & Enrolment & Requested);

export type TokenCommand =
  | UpdateTokenCommand
  | CreateTokenCommand
  | ({ readonly type: 'delete-token'; readonly name: string } & Requested)
  | { readonly type: 'note-token-use'; readonly hashes: readonly string[] };

/** Adds the admin operations that one member has served to the audit. */
export interface RecordAuditCommand {
  readonly type: 'record-audit';
  readonly member: string;
  /** A random id. A second command with the same id has no effect. */
  readonly batch: string;
  readonly reports: readonly AuditReport[];
}

/** The commands that carry the environments of their caller. */
export type InstanceCommand =
  RegisterCommand | DeregisterCommand | SetMaintenanceCommand | SetCheckCommand | ResignCommand;

export type Command =
  | TokenCommand
  | NodeInvitationCommand
  | RecordAuditCommand
  | TransactKeysCommand
  | LeaseCommand
  | SourceCommand
  | InstanceCommand
  | SetNodeMaintenanceCommand
  | ExpectCommand
  | HeartbeatsCommand
  | ReportChecksCommand
  | ExpireCommand
  | OpenTermCommand
  | AdvanceClockCommand
  | NoteClusterCommand
  | AlignRostersCommand
  | RaiseLevelCommand;

/** The result of applying a command, which is the same on every member. */
export type CommandResult =
  | { readonly type: 'registered'; readonly result: RegistrationResult }
  | {
      readonly type: 'heartbeats';
      /** One result for each lease, in the order of the command. It is `null` if the lease has ended or cannot be renewed. */
      readonly leases: readonly (RenewedLease | null)[];
    }
  | { readonly type: 'deregistered'; readonly deregisteredAtMs: number }
  | ({ readonly type: 'maintenance'; readonly revision: number } & Maintenance)
  | { readonly type: 'node-maintenance'; readonly instances: readonly InstanceKey[]; readonly revision: number }
  | { readonly type: 'token'; readonly outcome: 'done'; readonly token: StoredToken }
  | { readonly type: 'token'; readonly outcome: 'missing' | 'exists' | 'full' | 'changed' }
  | { readonly type: 'node-invitation'; readonly outcome: 'done' | 'full' | EnrolmentRefusal }
  | KeysResult
  | LeaseResult
  | SourceResult
  | { readonly type: 'resignation'; readonly resigned: boolean }
  | { readonly type: 'expected' }
  | { readonly type: 'check-set' }
  | { readonly type: 'done'; readonly decidedAtIndex?: number }
  | CommandRefusal;

/**
 * A refused command, as a code with data. The API adds the message, so that its wording is not part of the replicated
 * state.
 */
export type CommandRefusal = { readonly type: 'refused' } & (
  | { readonly code: 'service_not_found' }
  /** `datacenter` is present if the instance is a copy from another region. */
  | { readonly code: 'owned_by_source'; readonly details: { readonly source: string; readonly datacenter?: string } }
  | { readonly code: 'forbidden'; readonly details: Crossing }
  | { readonly code: 'environment_refused'; readonly details: EnvironmentRefusal }
  | { readonly code: 'other_node'; readonly details: NodeCrossing }
  | { readonly code: 'too_few_instances'; readonly details: Shortfall; readonly decidedAtIndex?: number }
  | { readonly code: 'lease_mismatch'; readonly details: { readonly current_lease_id: number } }
  | {
      readonly code: 'dependency_not_found';
      readonly details: { readonly missing_dependencies: readonly string[] };
      /** The number of missing dependencies that `details` does not name. It is absent if all are named. */
      readonly more?: number | undefined;
    }
);

export interface RenewedLease {
  readonly status: Status;
  readonly lastHeartbeatMs: number;
  readonly ttl: Ttl;
  /** The fencing token, if the instance was the leader of its service when the lease was renewed. */
  readonly leaderToken?: number | undefined;
}

/**
 * The fields of a packed event are getters, which a spread does not copy. The compiler knows that only about the getters
 * of a class, so this declaration makes it reject `{ ...event }` as an event. A plain object still fits the type.
 */
declare class EventGetters {
  get type(): ChangeType;
  get revision(): number;
  /** The leader's wall clock at the change, in milliseconds since the Unix epoch. It can go backwards. */
  get atMs(): number;
  /** The instance after the change. For `deregistered` and `expired`, it is the instance as it was last listed. */
  get instance(): Instance;
  /** The instance before the change, or `null` if it was not listed. */
  get previous(): Instance | null;
}

/** A change that a reader can see. Each has a revision of its own. */
export interface RegistryEvent extends EventGetters {
  /**
   * The number of instances of the service after the change, in the region of the instance. Events that earlier
   * releases archived do not have it.
   */
  readonly serviceSize?: number | undefined;
  /** Who requested the change. It is absent for changes of status and for expiry. */
  readonly actor?: string | undefined;
  /**
   * The reason that the requester of a deregistration or a drain gave. A change to `unknown` has a reason if its cause
   * was a restore or a long time without a leader, and not a restart. `reasonOf` derives the reasons of other changes.
   */
  readonly reason?: string | undefined;
}

/** What applying one entry did. */
export interface ApplyOutcome {
  /** The request id of the command, or `null` if the leader created the command itself. */
  readonly requestId: string | null;
  readonly result: CommandResult;
  readonly events: readonly RegistryEvent[];
}

/**
 * A listed instance. Once the catalog has handed out this object, it never changes, so a snapshot needs no copy of it.
 */
export interface Instance {
  readonly registration: Registration;
  readonly leaseId: number;
  readonly status: Status;
  readonly registeredAtMs: number;
  readonly lastHeartbeatMs: number;
  /** The lease clock at the last heartbeat, registration or cold start. The age of the lease is measured from here. */
  readonly leaseRenewedAtMs: number;
  /** The log index of the last renewal of the lease. An expiry that names an older index is ignored. */
  readonly lastHeartbeatIndex: number;
  readonly revision: number;
  /** Whether the instance is draining, and its weight. It is `undefined` if both have their defaults. */
  readonly maintenance?: StoredMaintenance | undefined;
  /** The state of each check of the registration, in the same order. These states determine `status`. */
  readonly checks?: readonly CheckState[] | undefined;
  /** The fencing token of an elected leader. Other instances lack the property, so that it takes no memory in them. */
  readonly leaderToken?: number | undefined;
  /** The state whose traffic an `unknown` instance gets after a cold start. Other instances lack the property. */
  readonly presumed?: StoredPresumption | undefined;
}

/** Remembers a removed instance, so that a late heartbeat gets 410 and does not revive it (late heartbeat). */
export interface Tombstone {
  readonly name: string;
  readonly id: string;
  readonly leaseId: number;
  readonly cause: 'deregistered' | 'expired';
  readonly atWallMs: number;
  readonly atLeaseMs: number;
  /** The node to which the instance belonged, if it can have left a drain or a handover behind. */
  readonly node?: string;
  /** The drain of a restart, which the next registration of the id gets. The environment decides who may end it. */
  readonly drain?: {
    readonly settings: StoredMaintenance;
    readonly metadata: Pick<Metadata, 'environment'>;
    /** Where a successor with another id would register (`siteHashOf`). */
    readonly place?: string;
  };
  /** The drain and the weight of an expired instance, or the drain of a reboot. Only the same process or node gets them back. */
  readonly kept?: {
    readonly settings?: StoredMaintenance;
    readonly weight?: number;
    readonly metadata: Pick<Metadata, 'environment'>;
    /** The claim with which a node's agent had registered it. Another claim shows a new boot. */
    readonly claim?: string;
  };
}
