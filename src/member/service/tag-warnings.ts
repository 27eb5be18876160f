import { shortTagProblem, type Tagged, tagProblems } from '../../shared/model/misleading-tags.ts';
import type { RegistrationWarning } from '../../shared/replicated/records.ts';
import type { ListedService } from '../../state/registry/catalog/listed-service.ts';

/** Each registration is compared with at most this many profiles in its environment. `doctor` compares all instances. */
const maxCompared = 32;

/** Returns warnings about the tags of a registration that look like an environment. */
export function tagWarnings(own: Tagged, service: ListedService | undefined): RegistrationWarning[] {
  const compared = [own];
  for (const { metadata } of own.environment && service ? service.profiles() : [])
    if (metadata.environment === own.environment && compared.push(metadata) > maxCompared) break;
  const shared = own.environment && shortTagProblem(own.environment, compared);
  return [...tagProblems(own), ...(shared ? [shared] : [])].map((message) => ({ field: 'metadata.tags', message }));
}
