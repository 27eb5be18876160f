import { tooFewInstances } from '../../../shared/model/drains/refusal.ts';
import { outsideEnvironments } from '../../../shared/model/environment-errors.ts';
import type { ServedOptions } from '../../../shared/model/service.ts';
import { ownedBySource } from '../../../shared/model/sources/source-errors.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { InstanceKey } from '../../../shared/replicated/queries/catalog-queries.ts';
import type { ResultOf } from './writes.ts';

/** Explains why the state machine did not carry out a command. */
export function explainRefusal(
  result: ResultOf<'refused'>,
  { name, id }: InstanceKey,
  { environments = [] }: ServedOptions,
): RegistryError {
  switch (result.code) {
    case 'forbidden':
      return outsideEnvironments({ name, id }, result.details, environments);
    case 'too_few_instances':
      return tooFewInstances(result.details);
    case 'owned_by_source':
      return ownedBySource({ name, id }, result.details.source, result.details.datacenter);
    case 'service_not_found':
      return new RegistryError(result.code, `No instance '${id}' of service '${name}' is registered.`);
    case 'lease_mismatch':
      return new RegistryError(
        result.code,
        `Instance '${id}' of service '${name}' was registered again and has another lease now. Leave it to the process that registered it last.`,
        { field: 'lease_id', details: result.details },
      );
    case 'dependency_not_found': {
      const missing = result.details.missing_dependencies.join(', ') + (result.more ? ` and ${result.more} more` : '');
      return new RegistryError(
        result.code,
        `These dependencies are not registered: ${missing}. Start them first, or register without declaring them.`,
        { field: 'metadata.dependencies', details: result.details },
      );
    }
  }
}
