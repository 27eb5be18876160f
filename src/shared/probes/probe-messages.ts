import type { ProbeResult } from '../model/checks/probe-results.ts';
import type { Registrant, TargetVerdict } from '../model/checks/probes.ts';
import type { Check } from '../replicated/checks/checks.ts';
import type { Endpoint } from '../replicated/endpoints.ts';

export type Job = readonly [id: number, task: 'probe' | 'vet', check: Check, registrant: Registrant];

/** The message from a member to its probe process. */
export interface Jobs {
  /** The ports of all members, which no probe may reach. */
  readonly avoided: readonly Endpoint[];
  readonly jobs: readonly Job[];
}

/** The probe process responds with lists of these outcomes. */
export type ProbeOutcome = readonly [id: number, value: ProbeResult | TargetVerdict | null];

/** While the probe process has jobs, it sends a list this often, even an empty one. So the member notices a process that hangs. */
export const signOfLifeMs = 1_000;
