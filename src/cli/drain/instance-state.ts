/** The states of an instance's restart. docs/internals/restarts.md explains their changes and their invariants. */

import type { Proof } from './proof.ts';

/**
 * What a run must undo if its command does not start. A write whose response was lost counts too.
 * - `nothing`: it has changed nothing. A drain that a failed restart has left is not this run's to undo.
 * - `share`: it has added its drain to another one.
 * - `spare`: it has taken an instance out of use that the service could spare.
 * - `failed`: it has taken a failed instance out of use, for which the minimum left no room.
 */
export type Claim = 'nothing' | 'share' | 'spare' | 'failed';

export const tookOutOfUse = (claim: Claim): boolean => claim === 'spare' || claim === 'failed';

interface Turn {
  readonly claim: Claim;
  readonly proof: Proof;
  /** The ids that the service had at the turn. */
  readonly idsBefore: ReadonlySet<string>;
  /** The id whose drain the registry has confirmed. The registry keeps that drain while the id is not registered. */
  readonly drainedId?: string;
}

export type StateInTurn =
  /** The registry does not know the run, because there was no instance to drain. */
  | (Turn & { readonly phase: 'unregistered' })
  /** The registry has held the run's drain since this revision. */
  | (Turn & { readonly phase: 'draining'; readonly revision: number });

export type InstanceState = { readonly phase: 'waiting'; readonly claim: Claim } | StateInTurn;
