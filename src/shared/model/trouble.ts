/** The sentence with which `status` and the overview of the web UI name the services in trouble. */

import { isDevelopment } from '../replicated/environment-names.ts';
import { membersService } from '../replicated/members-service.ts';
import type { Overview, Problem } from './overview.ts';
import { placedVerdictText } from './verdict.ts';

/** The sentence names at most this many services. */
const maxNames = 3;

export interface TroubleClause {
  /** The field is absent in the clause that counts the remaining services. */
  readonly service?: string;
  readonly problem?: Problem;
  /** The text that follows the name of the service, with the punctuation up to the next clause. */
  readonly text: string;
}

/**
 * Returns the clauses of the sentence, with the worst service first. The list is empty if no service is in trouble.
 * A closed laptop is no incident, so a report on all environments names development only in a cluster without a production.
 */
export function troubleClauses(overview: Overview): readonly TroubleClause[] {
  const { problems, problems_total, vanished_services = [], vanished_services_total = 0 } = overview;
  const omitsDevelopment = overview.environment === undefined && hasProduction(overview);
  const isNamed = (environment: string | undefined) => !(omitsDevelopment && isDevelopment(environment));
  const clauses: TroubleClause[] = [
    // The report on the cluster says more about its members.
    ...problems
      .filter(({ service, verdict }) => service !== membersService && isNamed(verdict?.environment))
      .map((problem) => ({
        service: problem.service,
        problem,
        text: problem.verdict ? ` is ${placedVerdictText(problem.verdict, overview.environment)}` : ' needs attention',
      })),
    ...vanished_services
      .filter(({ environment }) => isNamed(environment))
      .map(({ service, environment }) => ({
        service,
        text: ` is no longer running${environment ? ` in ${environment}` : ''}`,
      })),
  ];
  if (clauses.length === 0) return [];
  const shown = clauses.slice(0, maxNames);
  const unlisted = problems_total - problems.length + vanished_services_total - vanished_services.length;
  const more = clauses.length - shown.length + unlisted;
  if (more > 0) shown.push({ text: `${more} more ${more === 1 ? 'service is' : 'services are'} in trouble` });
  const endings = ['.', ', and '];
  return shown.map((clause, at) => ({ ...clause, text: clause.text + (endings[shown.length - 1 - at] ?? ', ') }));
}

function hasProduction({ environments = [] }: Overview): boolean {
  return environments.some(
    ({ environment, services = 0, problems }) => environment === 'production' && (services > 0 || problems > 0),
  );
}
