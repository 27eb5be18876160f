/** This file has the parts of Consul's `/v1/agent/…` that are the same at a member and at a host agent. */

import { createHash } from 'node:crypto';
import { RegistryError } from '../replicated/errors.ts';

/** `agent/self` reports this version. The tests compare Manifest's responses with those of this release of Consul. */
export const consulVersion = '1.7.3';

/** The versions of the gossip protocol, which Consul shows for each machine. */
const gossipProtocols = {
  ProtocolMin: 1,
  ProtocolMax: 5,
  ProtocolCur: 2,
  DelegateMin: 2,
  DelegateMax: 5,
  DelegateCur: 4,
} as const;

/** A member of the cluster counts as a server, and the node of a host agent as a client. */
export type Machine = { readonly name: string; readonly address: string; readonly isAlive: boolean } & (
  | { readonly role: 'consul'; readonly port: number }
  | { readonly role: 'node' }
);

/** Describes a machine for `agent/members` and `agent/self`. A program finds itself in the list by comparing the two. */
export function gossipMemberOf(machine: Machine, dc: string): object {
  const { name, address, role, isAlive } = machine;
  const Tags = { build: `${consulVersion}:`, dc, role, segment: '', vsn: '2', vsn_max: '3', vsn_min: '2' };
  // A node has no gossip port.
  const own =
    role === 'node' ? { Port: 0, Tags: { ...Tags, id: nodeIdOf(name.toLowerCase()) } } : { Port: machine.port, Tags };
  // The gossip protocol has the status 1 for alive, and 4 for failed.
  return { Name: name, Addr: address, ...own, Status: isAlive ? 1 : 4, ...gossipProtocols };
}

/** Manifest computes no network coordinates. This is the coordinate of a Consul agent that has measured nothing yet. */
export const initialCoordinate = { Vec: [0, 0, 0, 0, 0, 0, 0, 0], Error: 1.5, Adjustment: 0, Height: 0.00001 } as const;

export const defaultReason =
  'Maintenance mode is enabled for this service, but no reason was provided. This is a default message.';

/** These shapes name the fields that a filter can select. The catalog has the shared fields with a prefix. */
export const sharedServiceShape = {
  ID: 'text',
  Tags: 'texts',
  Address: 'text',
  Port: 'number',
  Meta: 'map',
  Weights: { Passing: 'number', Warning: 'number' },
  EnableTagOverride: 'flag',
} as const;

export const serviceShape = { ...sharedServiceShape, Service: 'text', Kind: 'text' } as const;

export const checkShape = {
  ...Object.fromEntries(
    ['Node', 'CheckID', 'Name', 'Status', 'Notes', 'Output', 'Type'].map((field) => [field, 'text' as const]),
  ),
  ServiceID: 'text',
  ServiceName: 'text',
  ServiceTags: 'texts',
} as const;

/** A parameter without a value, such as `?passing`, is true. @throws RegistryError `invalid_parameter` */
export function parseFlag(name: string, value = 'false'): boolean {
  if (/^(|1|t|true)$/i.test(value)) return true;
  if (/^(0|f|false)$/i.test(value)) return false;
  throw new RegistryError('invalid_parameter', `Invalid value for ?${name}. Use true or false.`);
}

const statuses: Readonly<Record<number, number>> = { 401: 403, 409: 500, 422: 400, 503: 500, 504: 500 };

/** Maps the HTTP status of one of Manifest's errors to the status that Consul uses for the same cause. */
export function consulStatusOf(http: number): number {
  return statuses[http] ?? http;
}

/** Derives the UUID of a node. @param key the node's name in lower case, with its region if that is another region */
export function nodeIdOf(key: string): string {
  const hash = createHash('sha256').update(key).digest('hex');
  return hash.replace(/^(.{8})(.{4})(.{4})(.{4})(.{12}).*/, '$1-$2-$3-$4-$5');
}

export function unknown(kind: 'service' | 'check', id: string): RegistryError {
  const message = `Unknown ${kind} ID ${JSON.stringify(id.slice(0, 600))}. Ensure that the ${kind} ID is passed, not the ${kind} name.`;
  return new RegistryError('service_not_found', message);
}

/** The HTTP status of `agent/health/service` tells a load balancer whether to send traffic. */
const httpStatuses = { maintenance: 503, critical: 503, warning: 429, passing: 200 } as const;

type AggregatedStatus = keyof typeof httpStatuses;

interface ShownCheck {
  readonly Status: string;
  readonly Type?: unknown;
  readonly Definition?: object;
}

export interface AgentServiceHealth {
  readonly AggregatedStatus: AggregatedStatus;
  readonly Service: object;
  readonly Checks: readonly ShownCheck[];
}

function worstOf(statuses: readonly string[]): AggregatedStatus {
  return (['maintenance', 'critical', 'warning'] as const).find((status) => statuses.includes(status)) ?? 'passing';
}

/** Only in `agent/health/service`, Consul also sends the empty fields of a check's definition. */
const emptyDefinition = {
  ...{ Interval: '0s', Timeout: '0s', DeregisterCriticalServiceAfter: '0s' },
  ...{ HTTP: '', Header: null, Method: '', Body: '', TLSSkipVerify: false, TCP: '' },
};

export function serviceHealthOf(Service: object, checks: readonly ShownCheck[]): AgentServiceHealth {
  const Checks = checks.map((check) => ({ ...check, Definition: { ...emptyDefinition, ...check.Definition } }));
  const AggregatedStatus = worstOf(Checks.map(({ Type, Status }) => (Type === 'maintenance' ? Type : Status)));
  return { AggregatedStatus, Service, Checks };
}

/**
 * Builds the response of `agent/health/service`.
 * @param found the agent's instances with the name or the id that the request asks for
 * @param wish the request's parameter `format` and its header `Accept`
 */
export function agentHealthResponse(
  by: 'name' | 'id',
  wanted: string,
  found: readonly AgentServiceHealth[],
  wish: { readonly format: string | undefined; readonly accept: unknown },
): { readonly status: number; readonly headers: Readonly<Record<string, string>>; readonly body: string } {
  const worst = worstOf(found.map(({ AggregatedStatus }) => AggregatedStatus));
  const missing = by === 'id' ? `ServiceId ${wanted} not found` : `ServiceName ${wanted} Not Found`;
  const [status, reason] = found.length > 0 ? [httpStatuses[worst], worst] : [404, missing];
  // The reason can quote the path, and a header may contain only printable ASCII.
  const headers = { 'x-consul-reason': reason.slice(0, 300).replace(/[^ -~]/g, '?') };
  if (wish.format ? wish.format === 'text' : String(wish.accept).startsWith('text/plain')) {
    return { status, headers: { ...headers, ...textHeaders }, body: reason };
  }
  const body = by === 'name' ? found : (found[0] ?? { AggregatedStatus: 'critical', Service: null, Checks: null });
  return { status, headers: { ...headers, 'content-type': 'application/json' }, body: JSON.stringify(body) };
}

export const textHeaders = {
  'x-content-type-options': 'nosniff',
  'content-type': 'text/plain; charset=utf-8',
} as const;

/** The output of a check whose status is presumed. */
export const presumedOutput = 'This result is from before the restart of the registry. There is no newer result yet.';
