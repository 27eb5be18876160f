import type { Check, CheckOrigin } from '../../replicated/checks/checks.ts';
import type { Endpoint } from '../../replicated/endpoints.ts';
import type { ProbeResult } from './probe-results.ts';

/** The client that registered a check, from the view of the member that probes the check. */
export interface Registrant extends Omit<CheckOrigin, 'member'> {
  /** Whether the client runs on the machine of this member. */
  readonly isLocal: boolean;
}

/** The verdict `local` allows a target only because the client runs on this machine. Other machines cannot probe that target. */
export type TargetVerdict = 'allowed' | 'local' | { readonly refusal: string };

/** Connects to the targets of checks. The simulator has its own implementation. */
export interface Probes {
  /**
   * Never rejects. The status is `unknown` if this member cannot probe the target, for example because the target is not
   * allowed. The result is `null` if this member is too busy at the moment.
   */
  probe(check: Check, registrant: Registrant): Promise<ProbeResult | null>;
  /** Applies the target rule without connecting. Returns `null` if this member cannot do so at the moment. */
  vet(check: Check, registrant: Registrant): Promise<TargetVerdict | null>;
  /** Sets the ports of all members, which no probe may reach. An empty host stands for this machine. */
  avoid(ports: readonly Endpoint[]): void;
  close(): void;
}
