import { consulServiceOf } from '../../../shared/model/consul/updated-service.ts';
import type { CurrentRecord } from '../../../shared/model/results.ts';
import type { Instance } from '../../../shared/replicated/machine.ts';
import { isNodeInstance } from '../../../shared/replicated/nodes/nodes.ts';

/**
 * Adds what Consul's API shows of the instance to its record. The sync of another region copies this field, so that
 * Consul's clients find the copy there under the same name. The checks are omitted, because a copy has none. A node's
 * own instance gets no such field: it is no service in Consul's API, and a source would refuse its empty id.
 */
export function withConsul<T extends object>(record: T, { registration }: Instance): T & Pick<CurrentRecord, 'consul'> {
  const service = consulServiceOf(registration);
  if (!service || isNodeInstance(registration)) return record;
  const { agent: _agent, checks: _checks, hosted: _hosted, external: _external, ...consul } = service;
  return { ...record, consul };
}
