/** The words of the reports that cover all services which nothing checks. */

import { formatList } from '../../base/text/formats.ts';
import { type NotChecked, notChecked } from './not-checked.ts';

/** Names the services, as in "db, mail and 3 more". */
export function nameNotChecked({ services, services_total }: NotChecked): string {
  return services_total > services.length ? formatList(services, { total: services_total }) : services.join(', ');
}

/** Returns the sentence with which reports on all services say what the missing checks mean. */
export function describeNotChecked({ instances }: Pick<NotChecked, 'instances'>): string {
  return instances === 1
    ? `1 instance is ${notChecked}, so it stays up even if its process has ended`
    : `${instances} instances are ${notChecked}, so they stay up even if their processes have ended`;
}

export const addCheckAdvice = 'Add a check to the registration, or set service_defaults at the host agent.';
