import type { Metadata } from '../records.ts';

/** Agents and editors get one instance of a service: one with the lowest rank. */
export function rankForAgents(draining: boolean | undefined, { environment = 'production' }: Metadata): number {
  return (draining ? 2 : 0) + (environment === 'production' ? 0 : 1);
}
