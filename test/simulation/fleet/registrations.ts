/** What the owners of the fleet's services write into their programs, their labels and the files of the agents. */

import type { Labels } from '../../../src/agent/containers/engine.ts';
import type { HostConfig } from '../../../src/agent/services/host.ts';
import { toHostedRegistration } from '../../../src/shared/consul/hosted-registration.ts';
import { servedAs } from '../../../src/shared/model/served-as.ts';
import { servedAsKey } from '../../../src/shared/replicated/drains/served-mark.ts';
import type { RegistrationBody } from '../../../src/shared/replicated/records.ts';
import { checkPace, ttl } from './bounds.ts';
import type { Day, Service } from './day.ts';
import type { Place, Program } from './truth.ts';

/** The load balancer accepts every connection, whatever its instances do. */
export const balancerIp = '10.0.1.1';

/** Returns the label of the dependency that a service declares. */
export const declaredBy = ({ needs, uses, calls, declaresCalls }: Service): string | undefined =>
  needs ?? (declaresCalls ? calls : undefined) ?? (uses === 'provider' ? undefined : uses);

const dependencyOf = (service: Service): string | undefined => declaredBy(service)?.split('.')[0];

export function serviceFileOf(service: Service, { version, firstStatus }: Program): HostConfig['services'][number] {
  const { label, name, port, environment, minUp, isBalanced } = service;
  const dependencies = dependencyOf(service);
  const Meta = {
    version,
    ...(environment && { environment }),
    ...(service.declaresMinimum && { min_up: String(minUp) }),
    ...(dependencies && { dependencies }),
  };
  const pace = { Interval: `${checkPace.interval}s`, Timeout: `${checkPace.timeout}s` };
  const Checks = [
    {
      CheckID: `${label}-ready`,
      HTTP: `http://localhost:${port}/`,
      ...pace,
      ...(firstStatus && { Status: firstStatus }),
    },
  ];
  const body = { Name: name, ID: label, ...(isBalanced && { Address: balancerIp }), Port: port, Meta, Checks };
  return { file: `${label}.json`, line: 1, id: label, name, body };
}

/** Compose knows a dependency only if it is a container on the same host. Any other dependency needs a label. */
export function labelsOf({ service, host }: Place, { services }: Day): Labels {
  const { label, name, environment, minUp } = service;
  const needs = declaredBy(service);
  const needed = services.find((each) => each.label === needs);
  const isBeside = needed?.health === 'container' && needed.hosts.includes(host);
  return {
    'com.docker.compose.project': 'fleet',
    'com.docker.compose.service': label,
    'com.docker.compose.depends_on': isBeside ? `${needs}:service_started:false` : '',
    'manifest.service': name,
    'manifest.port.gRPC': '8080',
    ...(environment && { 'manifest.environment': environment }),
    ...(service.declaresMinimum && { 'manifest.min_up': String(minUp) }),
    ...(needed && !isBeside && { 'manifest.dependencies': needed.name }),
  };
}

/** @param primary names the parent of a worker */
export function registrationOf(
  service: Service,
  id: string,
  ip: string,
  { version }: Program,
  primary: string,
): RegistrationBody {
  const { name, port, health, environment, minUp, hasLeader, usesServe, isBalanced } = service;
  const dependency = dependencyOf(service);
  const address = `${isBalanced ? balancerIp : ip}:${port}`;
  const probe = { type: 'http', target: `http://${ip}:${port}`, ...checkPace } as const;
  return {
    name,
    id,
    version,
    interfaces: { REST: `http://${address}`, gRPC: address },
    metadata: {
      ...(environment && { environment }),
      ...(service.declaresMinimum && { min_up: minUp }),
      ...(dependency && { dependencies: [dependency] }),
      ...(usesServe && { [servedAsKey]: servedAs(name, environment) }),
      ...(service.workers > 1 && { manifest_server: primary }),
    },
    // Nobody registers a probed instance again, so its registration must outlast its failures.
    ttl: health === 'probes' ? { ...ttl, remove_after: 3_600 } : ttl,
    ...(health === 'probes' && { checks: [probe] }),
    ...(health === 'both' && { checks: [probe, { type: 'ttl' }] }),
    ...(hasLeader && { candidate: true }),
  };
}

/** Returns the id under which the next process of a place, or this worker of it, appears in the registry. */
export function nextIdOf({ service, host, ids }: Place, worker = 1): string {
  const { label, name, isHosted, hasNewIds } = service;
  const fixed = worker > 1 ? `-w${worker}` : '';
  if (!isHosted) return `${label.replace('.', '-')}-${host}${hasNewIds ? `-${ids.length + 1}` : fixed}`;
  const node = { name: host, address: '10.0.0.1', meta: {}, version: '1.0.0' };
  return toHostedRegistration({ node, service: { ID: label, Name: name }, checks: [] }).body.id;
}
