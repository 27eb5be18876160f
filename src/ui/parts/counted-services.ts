import { type NotChecked, notChecked } from '../../shared/model/checks/not-checked.ts';
import type { Overview } from '../../shared/model/overview.ts';
import { counted } from './words.ts';

/**
 * Counts the services, including those that need attention and have no instances. Otherwise "4 services; 4 need attention"
 * could mean 4 of 8.
 */
export function numberOfServices({ services, problems }: Overview): number {
  return services + problems.filter(({ instances }) => instances === 0).length;
}

export function countedServices(overview: Overview): string {
  return counted(numberOfServices(overview), 'service');
}

/** This headline replaces "All services are up." while the registry cannot know that. */
export function notCheckedHeadline({ services_total: total }: NotChecked): string {
  return `No problem is known, but ${counted(total, 'service is', 'services are')} ${notChecked}.`;
}
