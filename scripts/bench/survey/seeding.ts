/** Writes a fleet into Manifest or Consul. */

import { type HostedResult, hostedPath } from '../../../src/shared/model/nodes/hosted.ts';
import { nodeCriticalSeconds } from '../../../src/shared/model/nodes/node-times.ts';
import { instancesOf } from '../consul/simulated-agent.ts';
import { type Fleet, nativeBodyOf, type Seeded, type Shape } from './fleet.ts';
import type { Target } from './target.ts';

const writesAtOnce = 32;
const leasesPerBatch = 1_000;
const renewalMs = (nodeCriticalSeconds * 1_000) / 3;

/** Consul accepts at most so many operations in a transaction. */
const keysPerTransaction = 64;

type Writer = (target: Target, instance: Seeded) => Promise<unknown>;

function consulServiceOf({ id, port, version, dependency }: Seeded): Record<string, unknown> {
  return { ID: id, Port: port, Tags: ['fleet'], Meta: { version, ...(dependency && { dependencies: dependency }) } };
}

const inCatalog: Writer = (target, instance) => {
  const { id, service, environment = 'production', node, address, rack, isCritical } = instance;
  // Consul has no environments, so its users put them into the names.
  const name = environment === 'production' ? service : `${service}-${environment}`;
  const check = { CheckID: `service:${id}`, Name: 'alive', ServiceID: id, Status: isCritical ? 'critical' : 'passing' };
  return target.http('PUT', '/v1/catalog/register', {
    Node: node,
    Address: address,
    NodeMeta: { rack },
    Service: { ...consulServiceOf(instance), Service: name },
    // Consul's copy of a fleet of agents has a check for each instance, as Manifest's has.
    ...((isCritical || target.fleet.shape === 'agents') && { Check: { ...check, Definition: { TTL: '20h' } } }),
  });
};

const native: Writer = async (target, instance) => {
  // A critical instance is one whose heartbeats stay away.
  const ttl = { heartbeat_interval: 1, unhealthy_after: 2 };
  await target.http('POST', '/v1/services', { ...nativeBodyOf(instance), ...(instance.isCritical && { ttl }) });
};

/** Returns the bodies that a host agent sends for its node and for the instance. */
export function hostedBodiesOf(instance: Seeded): readonly object[] {
  const { id, service, node, address, rack, isCritical } = instance;
  const [ofNode, own] = instancesOf([id], { name: node, address, meta: { rack }, version: '1.0.0' }).values();
  const checks = own?.checks.map((check) => ({ ...check, status: isCritical ? 'critical' : 'passing' }));
  return [{ ...ofNode }, { ...own, service: { ...consulServiceOf(instance), Name: service }, checks }];
}

/** The leases that the agents of a target would renew, by the names and ids of their instances. */
const agentsOf = async () => ({ leases: new Map<string, object>(), renewedMs: performance.now() });

/** Each write first sends the heartbeats of all agents if they are due. So they never fall into a measured request. */
async function writeHosted(target: Target, body: object | undefined): Promise<void> {
  const agents = await target.once(agentsOf);
  if (performance.now() > agents.renewedMs + renewalMs) {
    agents.renewedMs = performance.now();
    const batches = inParts([...agents.leases.values()], leasesPerBatch);
    await forEach(batches, (instances) => target.http('POST', '/v1/heartbeats', { instances }));
  }
  const { name, id }: HostedResult = JSON.parse(await target.http('PUT', hostedPath, body));
  agents.leases.set(`${name}/${id}`, { name, id });
}

const hosted: Writer = (target, instance) => writeHosted(target, hostedBodiesOf(instance)[1]);

const writers: Readonly<Record<Shape, Writer>> = {
  external: inCatalog,
  addresses: native,
  agents: hosted,
  environments: native,
};

export function register(target: Target, instance: Seeded): Promise<unknown> {
  return (target.isConsul ? inCatalog : writers[target.fleet.shape])(target, instance);
}

export async function seed(target: Target, fleet: Fleet): Promise<void> {
  if (fleet.shape === 'agents' && !target.isConsul) {
    const nodes = new Map([...fleet.all, fleet.unrelated(0)].map((instance) => [instance.node, instance]));
    await forEach([...nodes.values()], (instance) => writeHosted(target, hostedBodiesOf(instance)[0]));
  }
  // Neighbours in this order have different nodes, so that concurrent writes do not compete for a node.
  const byPort = [...fleet.all].sort((a, b) => a.port - b.port);
  await forEach(byPort, (instance) => register(target, instance));
  const writes = fleet.keys.map((Key) => ({ KV: { Verb: 'set', Key, Value: btoa('value') } }));
  await forEach(inParts(writes, keysPerTransaction), (operations) => target.http('PUT', '/v1/txn', operations));
}

function inParts<T>(items: readonly T[], size: number): T[][] {
  return Array.from({ length: Math.ceil(items.length / size) }, (_, i) => items.slice(i * size, (i + 1) * size));
}

async function forEach<T>(items: readonly T[], write: (item: T) => Promise<unknown>): Promise<void> {
  const waiting = items.values();
  const writeSome = async () => {
    for (const item of waiting) await write(item);
  };
  await Promise.all(Array.from({ length: writesAtOnce }, writeSome));
}
