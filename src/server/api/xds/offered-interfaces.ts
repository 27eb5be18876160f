import { isDefaultCheck } from '../../../shared/replicated/nodes/service-defaults.ts';
import type { Registration } from '../../../shared/replicated/records.ts';

/**
 * Returns the interfaces among which an xDS client can choose. An HTTP or gRPC check in a host agent's `service_defaults`
 * gives a running service the interface `REST` or `gRPC` in place of `TCP`. A client that asks for `TCP` keeps that
 * service, because a new check must not take all endpoints from it.
 */
export function listOfferedInterfaces({ interfaces, checks }: Registration): Registration['interfaces'] {
  const main = checks?.some(isDefaultCheck) ? (interfaces.REST ?? interfaces.gRPC) : undefined;
  return main === undefined ? interfaces : { TCP: main, ...interfaces };
}
