import type { ServedOptions } from '../../../shared/model/service.ts';
import { clientOf } from '../admission/client-address.ts';
import type { Permissions, Services } from '../operation-context.ts';
import { nameIn } from './grants.ts';

/** A report needs the right to write the service of its caller, and none for the services that it is about. */
export function reportCalls(
  { registry }: Services,
  input: unknown,
  options: ServedOptions,
  rights: Permissions,
): Promise<void> {
  const { caller } = Object(input);
  const refusal = rights.refusalToChange(caller);
  if (refusal) throw refusal;
  const client = clientOf(options.source?.address);
  return registry.reportCalls(input, { ...rights.optionsFor(nameIn(caller) ?? '', options), client });
}
