/** The types through which the host and the registrar work together. */

import type { HostedInstance } from '../../shared/model/nodes/hosted.ts';
import type { HostNode } from '../../shared/model/nodes/node-records.ts';

/** What the registrar needs to know of the host. */
export interface Registered {
  node(): HostNode;
  /** Whether the machine has the address of the node. */
  hasAddress(): boolean;
  /** Returns how the instance should be now, or `null` if it should not exist. */
  instanceOf(key: string): HostedInstance | null;
  /** Returns whether a service fails only because some checks have had no result since a long stop of the agent. */
  lacksOnlyResults(key: string): boolean;
  /** Returns the token to send for the token that a slot has stored. */
  tokenFor(key: string, stored: string | undefined): string | undefined;
  /** Returns the key of the service that inherits the drain of a replaced service. */
  heirAt?(place: string): string | undefined;
  /** `Registrar.saved` has changed. */
  onChange(): void;
}

/** A change of one instance that a caller has asked for. */
export interface Proposal {
  /** The token with which the members judge the change. */
  readonly token: string | undefined;
  /** Returns the instance after the change. It throws if the change is not valid or not allowed. */
  prepare(): Promise<HostedInstance | null>;
  /** It throws if the change must not be stored after this outcome. The registrar then sends the unchanged instance. */
  commit(outcome: ChangeOutcome): void;
}

export interface ChangeOutcome {
  /** Whether a member has responded to the change. */
  readonly isConfirmed: boolean;
  readonly drainRefusal?: string | undefined;
}
