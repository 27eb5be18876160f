import type { Problem } from '../../registry/overview.ts';
import type { ServiceSummary } from '../../registry/service.ts';

/** Only the overview counts dependents whose last instances expired, maybe because this service failed. */
export function withLostDependents(service: ServiceSummary, problem: Problem | undefined): ServiceSummary {
  const dependents = problem?.dependents_total ?? 0;
  return dependents > service.dependents ? { ...service, dependents } : service;
}
