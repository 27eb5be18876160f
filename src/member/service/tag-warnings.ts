import { shortTagProblem, type Tagged, tagProblems } from '../../shared/model/misleading-tags.ts';
import { isStandard, shortNames } from '../../shared/replicated/environment-names.ts';
import type { RegistrationWarning } from '../../shared/replicated/records.ts';
import type { ListedService } from '../../state/registry/catalog/listed-service.ts';

/** Each registration is compared with at most this many profiles in its environment. `doctor` compares all instances. */
const maxCompared = 32;

/** Returns warnings about the tags of a registration that look like an environment. */
export function tagWarnings(own: Tagged, service: ListedService | undefined): RegistrationWarning[] {
  const problems = tagProblems(own);
  const shared = service && compareShortTags(own, service);
  if (shared) problems.push(shared);
  return problems.map((message) => ({ field: 'metadata.tags', message }));
}

function compareShortTags(own: Tagged, service: ListedService): string | undefined {
  const { environment } = own;
  // Few services use the short name of an environment as a tag, and the others skip the comparison.
  if (!isStandard(environment) || !service.hasTag(shortNames[environment])) return undefined;
  const compared = [own];
  for (const { metadata } of service.profiles())
    if (metadata.environment === environment && compared.push(metadata) > maxCompared) break;
  return shortTagProblem(environment, compared);
}
