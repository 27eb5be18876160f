import type { Endpoint } from '../endpoints.ts';
import type { Check, CheckOrigin, ProbeResult } from './checks.ts';

/** Who registered a check, as the member that probes it sees them. */
export interface Registrant extends Omit<CheckOrigin, 'member'> {
  /** Whether it runs on the machine of this member. */
  readonly isLocal: boolean;
}

/** `local`: allowed only because the registrant runs on this machine, so other machines cannot probe it. */
export type Verdict = 'allowed' | 'local' | { readonly refusal: string };

/** Connects to the targets of checks. The simulator has its own. A result is `null` if this machine cannot find out. */
export interface Probes {
  /** Never rejects. A target that is not allowed is `unknown`. */
  probe(check: Check, registrant: Registrant): Promise<ProbeResult | null>;
  /** Says whether a probe may go to the target, without connecting to it. */
  vet(check: Check, registrant: Registrant): Promise<Verdict | null>;
  /** @param ports of all members, which no probe may reach. An empty host is this machine */
  avoid(ports: readonly Endpoint[]): void;
  close(): void;
}
