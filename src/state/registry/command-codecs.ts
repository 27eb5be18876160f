/** The types of the codecs in `command-table.ts`, and of the protobuf messages that the codecs convert. */

import type { CheckUpdate } from '../../shared/replicated/consul/compat.ts';
import type { RestartRun } from '../../shared/replicated/drains/runs.ts';
import type { ClaimLockCommand, ClaimName } from '../../shared/replicated/locks/lease-commands.ts';
import type {
  AlignRostersCommand,
  CheckReport,
  Command,
  ExpectCommand,
  KeptName,
  NotedMember,
  OpenTermCommand,
  RecordAuditCommand,
  SetMaintenanceCommand,
  SilenceNote,
  SlowPeriod,
} from '../../shared/replicated/machine.ts';
import type { Services } from './catalog/logged-rows.ts';
import type { WireOperation } from './keys/key-encoding.ts';
import type { WireLock, WireSession } from './locks/lease-encoding.ts';
import type { WireSourceBodies } from './sources/source-codecs.ts';
import type { WireTokenBodies } from './token-codecs.ts';

/** The leader creates these commands itself, and accepts none of them from another member. */
type LeaderCommand = Extract<
  Command,
  { readonly type: 'expire' | 'open-term' | 'advance-clock' | 'raise-level' | 'note-cluster' }
>;

/** The commands that any member may send to the leader. */
export type ClientCommand = Exclude<Command, LeaderCommand>;

export type WireRun = Omit<RestartRun, 'due_in'> & { readonly dueIn?: number | undefined };

type WireDrain = Pick<SetMaintenanceCommand, 'reason' | 'note' | 'force' | 'restart' | 'arrivedAtIndex'> & {
  readonly run?: WireRun | undefined;
  readonly minUp?: number | undefined;
};

/** The fields of the `oneof body` in `proto/internal/command.proto`, as protobuf decodes them. */
export interface WireBodies extends WireSourceBodies, WireTokenBodies {
  readonly register?: {
    readonly registrationJson: Buffer;
    readonly validateDependencies: boolean;
    readonly updatesRevision: number;
    readonly leaseId: number;
    readonly replaces?: string;
  };
  readonly heartbeats?: { readonly leaseIdDeltas: readonly number[] };
  readonly deregister?: {
    readonly name: string;
    readonly id: string;
    readonly leaseId: number;
    readonly reason?: string;
  };
  readonly resign?: {
    readonly name: string;
    readonly id: string;
    readonly leaderToken: number;
    readonly leaseId: number;
    readonly stopped?: boolean;
  };
  readonly expire?: {
    readonly term: number;
    readonly items: readonly {
      readonly leaseId: number;
      readonly heartbeatIndex: number;
      readonly removed: boolean;
      readonly presumed?: boolean;
    }[];
  };
  readonly openTerm?: Omit<OpenTermCommand, 'type'>;
  readonly noteCluster?: {
    readonly members: readonly NotedMember[];
    readonly slowClock: SlowPeriod | null;
    readonly silence: SilenceNote | null;
  };
  readonly advanceClock?: Record<string, never>;
  readonly raiseLevel?: { readonly featureLevel: number; readonly keptNames: readonly KeptName[] };
  readonly setMaintenance?: Pick<SetMaintenanceCommand, 'name' | 'id' | 'draining' | 'weight'> & WireDrain;
  readonly setNodeMaintenance?: WireDrain & {
    readonly node: string;
    readonly draining: boolean;
    readonly services: readonly {
      readonly name: string;
      readonly within: { readonly environments: readonly string[] } | null;
      readonly minUp?: number | undefined;
    }[];
  };
  readonly expect?: Omit<ExpectCommand, 'type' | 'actor'>;
  readonly alignRosters?: Omit<AlignRostersCommand, 'type'>;
  readonly setCheck?: CheckUpdate;
  readonly reportChecks?: { readonly reports: readonly CheckReport[] };
  readonly recordAudit?: Omit<RecordAuditCommand, 'type'>;
  readonly transactKeys?: {
    readonly operations: readonly WireOperation[];
    readonly maxKeys: number;
    readonly maxBytes: number;
  };
  readonly claimLock?: Omit<ClaimLockCommand, 'type' | 'environment'> & WireLock;
  readonly releaseClaim?: ClaimName;
  readonly revokeLock?: WireLock & { readonly fencingToken: number };
  readonly createSession?: WireSession & { readonly maxBytes: number };
  readonly destroySession?: { readonly id: string };
}

/** The parts of a command that are stored outside its body. Only those that are set are present. */
export interface CommandSender {
  readonly actor?: string;
  readonly within?: readonly string[];
}

export interface CommandCodec<C extends Command, Field extends keyof WireBodies> {
  /** The field of the protobuf message that holds commands of this type. */
  readonly field: Field;
  /** The feature level that introduced the type (`levelFor` in `feature-levels.ts`). */
  readonly level: number;
  /** Returns the level that one command needs, for a type that a level above `lowestRunningLevel` extends. */
  readonly levelOfContent?: (command: C) => number;
  readonly toWire: (command: C) => NonNullable<WireBodies[Field]>;
  readonly fromWire: (body: NonNullable<WireBodies[Field]>, requested: CommandSender, services?: Services) => C;
  /** Throws an error if a command from another member must not enter the log. It is `null` for a leader's own commands. */
  readonly check: C extends LeaderCommand ? null : (command: C, services?: Services) => void;
}

export type Table = {
  readonly [C in Command as C['type']]: { [F in keyof WireBodies]-?: CommandCodec<C, F> }[keyof WireBodies];
};
