import { type NotChecked, notChecked } from '../../shared/model/checks/not-checked.ts';
import type { Overview, Problem } from '../../shared/model/overview.ts';
import { isFromElsewhere } from './shown-verdict.ts';
import { counted } from './words.ts';

/**
 * Counts the services, including those that need attention and have no instances. Otherwise "4 services; 4 need attention"
 * could mean 4 of 8.
 */
export function numberOfServices({ services, problems, environment }: Overview): number {
  return services + problems.filter((problem) => isUnlisted(problem, environment)).length;
}

/** Returns whether the catalog of an environment lacks the service of one of its problems. */
export function isUnlisted({ instances, verdict }: Problem, environment: string | undefined): boolean {
  return instances === 0 || isFromElsewhere(verdict, environment);
}

export function countedServices(overview: Overview): string {
  return counted(numberOfServices(overview), 'service');
}

/** This headline replaces "All services are up." while the registry cannot know that. */
export function notCheckedHeadline({ services_total: total }: NotChecked): string {
  return `No problem is known, but ${counted(total, 'service is', 'services are')} ${notChecked}.`;
}
