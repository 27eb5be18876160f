/** This file decides which reads a limited reader may ask for. `shared/model/visibility.ts` filters their results. */

import type { IncomingHttpHeaders } from 'node:http';
import { andThen } from '../../../shared/base/eventually.ts';
import { allServices } from '../../../shared/model/access/limited-reads.ts';
import type { IdentityRecord } from '../../../shared/model/access/token-service.ts';
import type { ListingScope } from '../../../shared/model/consul/compat-service.ts';
import type { ServiceLookup } from '../../../shared/model/gateway.ts';
import type { ClusterStatus, HealthReport } from '../../../shared/model/service.ts';
import { mayLookUp, type ReadLimit, readGrantOf } from '../../../shared/replicated/access/read-limits.ts';
import type { Rights } from '../../../shared/replicated/access/tokens.ts';
import { nodeInstanceKey } from '../../../shared/replicated/consul/node-instance-key.ts';
import { invalidParameter, RegistryError } from '../../../shared/replicated/errors.ts';
import { standsForNodes } from '../../../shared/replicated/nodes/nodes.ts';
import type { InstanceFilter } from '../../../shared/replicated/queries/catalog-queries.ts';
import type { Operation } from '../operations.ts';
import type { Identity } from './identity.ts';

/** @param rules the rights of a token, or of each rule that a JWT matches */
export function readLimitOf(
  rules: readonly Pick<Rights, 'read_services' | 'write' | 'environments'>[],
  node: string | undefined,
): ReadLimit {
  return { grants: rules.map(readGrantOf), ...(node && { nodeId: nodeInstanceKey(node).id }) };
}

/** What an operation does differently for a limited reader. */
interface Opening<In, Out> {
  /** @throws RegistryError if the input asks for something that the reader may not see */
  check?(input: In, reader: Reader): void;
  /** Removes from a result what the reader may not see. The member has already filtered all instances. */
  reduce?(result: Out): Out;
}

type Reader = Pick<Identity, 'name'> & { readonly readLimit: ReadLimit };

const isLimited = (identity: Identity): identity is Identity & Reader => identity.readLimit !== undefined;

/** Opens a read to limited readers, whom `Access.authorize` refuses everywhere else. */
export function forLimitedReaders<In, Out>(
  operation: Operation<In, Out>,
  { check, reduce }: Opening<NoInfer<In>, NoInfer<Out>> = {},
): Operation<In, Out> {
  return {
    ...operation,
    forLimitedReaders: true,
    run(services, input, options, caller) {
      const { identity } = caller;
      if (!isLimited(identity)) return operation.run(services, input, options, caller);
      check?.(input, identity);
      const result = operation.run(services, input, options, caller);
      return reduce ? andThen(result, reduce) : result;
    },
  };
}

/** @param what is the object of "may not read" */
export function reportRefusal({ name }: Pick<Identity, 'name'>, what = 'reports'): RegistryError {
  const message = `The token "${name}" may not read ${what}, which needs the right to read all services: use a token without --read-services.`;
  return new RegistryError('forbidden', message, { details: { required: allServices } });
}

/** An empty result would look like an outage, so the lookup fails. It does so whether or not the service exists. */
export function checkLookup({ name: service }: { readonly name: string }, { name, readLimit }: Reader): void {
  if (mayLookUp(readLimit, service)) return;
  const message = `The token "${name}" may not read the service "${service}": add that service to its --read-services.`;
  throw new RegistryError('forbidden', message, { field: 'name', value: service, details: { required: allServices } });
}

/**
 * A gateway combines the lookups of one token, and fails all of them if the call is forbidden. After an invalid
 * parameter, gateways of all releases send each lookup alone, so that only the forbidden one fails.
 */
export function checkLookups(lookups: readonly ServiceLookup[], reader: Reader): void {
  const hidden = lookups.find(({ name }) => !mayLookUp(reader.readLimit, name));
  if (!hidden) return;
  if (lookups.every(({ name }) => name === hidden.name)) checkLookup(hidden, reader);
  throw invalidParameter('lookups', 'The token may not read the service of every lookup. Send each lookup alone.');
}

/** Checks the query of a list, a watch or the history. */
export function checkQuery(
  { services = [], cluster_events }: InstanceFilter & { readonly cluster_events?: boolean | undefined },
  reader: Reader,
): void {
  // The event `expected` names a service.
  if (cluster_events) throw reportRefusal(reader, 'the events of the registry itself');
  for (const name of services) checkLookup({ name }, reader);
}

export function checkListing({ scope }: { readonly scope: ListingScope }, reader: Reader): void {
  if (scope.of === 'service' && !mayList(reader.readLimit, scope)) checkLookup(scope, reader);
}

export function mayList(limit: ReadLimit, scope: ListingScope): boolean {
  // Consul's API reads the instances that stand for the nodes as a list, and a list is filtered.
  // Its lists that are always empty read a service without a name.
  if (scope.of !== 'service' || standsForNodes(scope.name) || scope.name === '') return true;
  const other = scope.standIn ?? scope.distinctName;
  return mayLookUp(limit, scope.name) || (other !== undefined && mayLookUp(limit, other));
}

/**
 * A host agent of release 0.6 or earlier shows all services of its host to every token whose identity it can read. Its
 * requests have neither `User-Agent` nor `Accept`. Only a refusal makes it forget what it knew about a token.
 */
export function refuseEarlierAgent({ name, read_services }: IdentityRecord, headers: IncomingHttpHeaders): void {
  if (!read_services || (headers['user-agent'] ?? headers.accept) !== undefined) return;
  throw new RegistryError(
    'forbidden',
    `A host agent of release 0.6 or earlier cannot apply the --read-services of the token "${name}". Upgrade the agent. If this request is from another program, add the header "User-Agent".`,
  );
}

/** Findings quote instances and addresses. */
export function statusWithoutFindings({ xds_omissions: _omissions, ...status }: ClusterStatus): ClusterStatus {
  return { ...status, advice: null, findings: [] };
}

export function healthWithoutFindings({ reason: _reason, findings: _findings, ...report }: HealthReport): HealthReport {
  return report;
}
