/** Writes what feature level 14 adds to drains, rosters and names. Each service shows one rule. */

import { setTimeout } from 'node:timers/promises';
import type { ManifestClient } from '../../src/client/index.ts';
import { runLifeMs } from '../../src/shared/replicated/drains/runs.ts';
import { serverKey } from '../../src/shared/replicated/drains/servers.ts';
import { callAsAdmin } from '../../test/harness/released-level-9.ts';
import { registration } from '../../test/harness/rest.ts';
import { longTtl, refused, until, untilUnhealthy } from './steps.ts';

const restart = { draining: true, restart: true };
const tooFew = 'too_few_instances';

/** An instance with this lease stands for a killed process. It stays listed. */
const killed = { ttl: { heartbeat_interval: 1, unhealthy_after: 10, remove_after: 3_600 } };

/** Returns the steps for one service. Its instances listen on the given port of one host. */
function serviceOf(client: ManifestClient, name: string, metadata: object = {}) {
  const start = (id: string, port: number, fields: object = {}, own: object = {}) =>
    client.register(
      registration(name, id, {
        ttl: longTtl,
        interfaces: { REST: `http://192.0.2.14:${port}` },
        metadata: { ...metadata, ...own },
        ...fields,
      }),
    );
  return {
    name,
    start,
    /** The workers `a1` and `a2` belong to the server `a`. */
    startWorker: (id: string, port: number, fields: object = {}) => start(id, port, fields, { [serverKey]: id[0] }),
    drain: (id: string, fields: object = {}) => client.setMaintenance({ name, id, draining: true, ...fields }),
    beat: (id: string) => client.heartbeat({ name, id }),
    stop: (id: string) => client.deregister({ name, id }),
    expect: (count: number) => client.expect({ name, count }),
  };
}

/** Each worker counts for the minimum, and the workers of a server share their drain, also through a restart. */
export async function writeWorkers(client: ManifestClient, prefix: string): Promise<void> {
  const withServers = async (kind: string, fields: object = {}) => {
    const service = serviceOf(client, `${kind}-${prefix}`, { min_up: 2 });
    for (const id of ['a1', 'a2', 'b1', 'b2']) await service.startWorker(id, id < 'b' ? 1 : 2, fields);
    return service;
  };

  // `a1` leads, and therefore drains last.
  const drained = await withServers('workers', { candidate: true });
  await drained.drain('a1', { weight: 5 });
  await refused(tooFew, drained.drain('b1'));
  await drained.startWorker('a3', 1);

  const replaced = await withServers('replaced-workers');
  await replaced.drain('a1', { ...restart, run: { id: 'first' } });
  await refused(tooFew, replaced.drain('a2', { ...restart, run: { id: 'rival' } }));
  for (const id of ['a1', 'a2']) await replaced.stop(id);
  for (const id of ['c1', 'c2']) await replaced.startWorker(id, 1);

  const renewed = await withServers('renewed-workers');
  await renewed.drain('a1', { ...restart, run: { id: 'first' } });
  await renewed.stop('a1');
  await renewed.startWorker('a3', 1);

  const stopped = await withServers('stopped-workers');
  await stopped.drain('a1', { ...restart, run: { id: 'first' } });
  for (const id of ['a1', 'a2']) await stopped.stop(id);
  await stopped.drain('a1', { ...restart, draining: false, run: { id: 'first' } });
}

/** A plain drain ends with the last worker that it has named, unless the whole server has fallen silent. */
export async function writeNamedWorkers(client: ManifestClient, prefix: string): Promise<void> {
  const withNamed = async (kind: string, ofNamed: object = {}, ofOther: object = {}) => {
    const service = serviceOf(client, `${kind}-${prefix}`);
    await service.startWorker('a2', 1, ofOther);
    await service.startWorker('a1', 1, ofNamed);
    await service.drain('a1');
    return service;
  };

  await (await withNamed('named-once')).stop('a1');

  const twice = await withNamed('named-twice');
  await twice.drain('a2');
  await twice.stop('a1');
  await twice.startWorker('a3', 1);

  const expiring = { ttl: { ...killed.ttl, remove_after: killed.ttl.unhealthy_after + 2 } };
  for (const { name } of [
    await withNamed('silent-worker', expiring),
    await withNamed('silent-server', expiring, killed),
  ])
    await until(`${name}/a1 to expire`, async () => (await client.list({ services: [name] })).length === 1);
}

/** Causes refusals that omit a dead id, and a drain for which two spellings count together. */
export async function writeMinimums(url: string, client: ManifestClient, prefix: string): Promise<void> {
  const withSuccessor = async (kind: string) => {
    const service = serviceOf(client, `${kind}-${prefix}`, { min_up: 2 });
    await service.start('killed', 1);
    await service.beat('killed');
    await service.start('successor', 1);
    return service;
  };

  // The dead id counts until the first heartbeat of its successor.
  const succeeded = await withSuccessor('predecessor');
  await succeeded.start('other', 2);
  for (const draining of [true, false]) await succeeded.drain('other', { draining });
  await succeeded.beat('successor');
  await refused(tooFew, succeeded.drain('other'));

  const node = { name: `counted-${prefix}`, address: '192.0.2.15', meta: {}, version: '1.0.0' };
  const host = (service: object | null) => callAsAdmin(url, 'PUT', 'agent/hosted', { node, service, checks: [] });
  await host(null);

  const moving = serviceOf(client, `moving-${prefix}`, { min_up: 1 });
  await host({ Name: `moving_${prefix}`, Port: 19_499, Meta: { min_up: '1' } });
  await moving.start('native', 1);
  await moving.drain('native');
  await moving.drain('native', { draining: false });

  // One server is left beside an instance that has just failed, and beside one that has just left its node.
  const needed = await withSuccessor('needed');
  await needed.beat('successor');
  await needed.start('failed', 2, killed);
  await untilUnhealthy(client, needed.name, 'failed');
  await refused(tooFew, needed.drain('failed', restart));
  await needed.drain('failed', { ...restart, force: true, run: { id: 'forced' } });
  await needed.stop('failed');
  // The forced run must fall silent, or the next one would be refused as its rival.
  await setTimeout(runLifeMs);
  await refused(tooFew, needed.drain('failed', { ...restart, run: { id: 'next' } }));
  const { id } = await host({ Name: needed.name, Port: 19_499, Meta: { min_up: '2' } });
  await needed.stop(id);
  await refused(tooFew, client.setNodeMaintenance({ node: node.name, ...restart }));
}

/** Leaves behind rosters that tell a drained instance from a dead one, and an empty roster. `expect` makes the surplus. */
export async function writeDeadIds(client: ManifestClient, prefix: string): Promise<void> {
  const of = (kind: string) => serviceOf(client, `${kind}-${prefix}`);

  const dead = of('dead');
  await dead.start('killed', 1, killed);
  await dead.start('successor', 1);
  await dead.expect(1);
  await dead.drain('successor');

  const [drained, restarted] = [of('dead-worker'), of('dead-restarted-worker')];
  for (const service of [drained, restarted]) {
    await service.start('other', 2);
    await service.startWorker('a1', 1);
    await service.startWorker('a2', 1, killed);
    await service.expect(2);
    await service.drain('a1', service === restarted ? restart : {});
  }
  await untilUnhealthy(client, dead.name, 'killed');
  for (const { name } of [drained, restarted]) await untilUnhealthy(client, name, 'a2');

  const taken = of('taken');
  await taken.start('drained', 1);
  await taken.drain('drained');
  await taken.start('other', 1);

  const emptied = of('emptied');
  await emptied.start('drained', 1);
  await emptied.drain('drained');
  await emptied.expect(0);
}

/** Leaves behind two services of Consul's API whose names have only hyphens in common. */
export async function writeNames(url: string, prefix: string): Promise<void> {
  for (const word of ['заказ', 'склад'])
    await callAsAdmin(url, 'PUT', 'agent/service/register', { Name: `script-${prefix}-${word}`, Port: 19_499 });
}
