/** This file has the loads of hosts: nodes, drains, and the containers and programs of a real host agent. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { Resolver } from 'node:dns/promises';
import { setTimeout } from 'node:timers/promises';
import { hashOf, newToken } from '../../src/server/api/access/secrets.ts';
import { asAdmin, bearer, eventually, fresh, newInstance, pathOf, send, type World } from './world.ts';

/** A node can be removed when it has sent no heartbeat for this time. */
const nodeSilenceMs = 15_000;

/** Nothing calls this address. */
const newAddress = (): string => `127.${randomBytes(2).join('.')}.2`;

const newBootId = (): string => randomBytes(16).toString('hex');

async function expectPassing(url: string, service: string, count: number): Promise<void> {
  assert.equal((await send(url, `GET /v1/health/service/${service}?passing`)).body.length, count);
}

/**
 * Keeps a host alive for 40 s. Without such hosts, the deaths in the other loads would be a mass silence, in which the
 * members keep last addresses and probed instances.
 */
export async function livingHosts({ member }: World): Promise<void> {
  const { id, version, ttl } = newInstance();
  const instance = { name: 'living', id, version, ttl, interfaces: { REST: `http://${newAddress()}:9` } };
  await send(member, 'POST /v1/services', instance);
  for (let heartbeats = 0; heartbeats < 10; heartbeats++) {
    await setTimeout(1_000 * ttl.heartbeat_interval);
    await send(member, `PUT ${pathOf(instance)}/heartbeat`);
  }
  await send(member, `DELETE ${pathOf(instance)}`);
}

/** Sends the requests of an agent whose host enrols, drains, reboots and then dies. */
export async function nodes({ member }: World): Promise<void> {
  const [name, Name, token] = [fresh('node'), fresh('service'), newToken()];
  const inviting = { nodes: name, write: [Name], valid_seconds: 60 };
  const { invitation } = (await send(member, 'POST /v1/node-invitations', inviting, asAdmin)).body;
  await send(member, 'POST /v1/enrolments', {
    secret: invitation.split('.')[1],
    node: name,
    token_hash: hashOf(token),
  });

  const node = { name, address: newAddress(), meta: { [fresh('key')]: fresh('value') }, version: '1.0.0' };
  const boot = async (claim: object): Promise<void> => {
    for (const service of [null, { Name, Port: 9 }])
      await send(member, 'PUT /v1/agent/hosted', { node, claim, service, checks: [] }, { headers: bearer(token) });
  };
  const maintenance = `PATCH /v1/nodes/${name}/maintenance`;
  const firstBoot = newBootId();
  try {
    await boot({ id: firstBoot });
    await expectPassing(member, Name, 1);
    await send(member, maintenance, { draining: true, restart: true, run: { id: fresh('run'), hold: 60 } });
    await boot({ id: newBootId(), previous: firstBoot });
    await expectPassing(member, Name, 0);
    await send(member, maintenance, { draining: false });
    await expectPassing(member, Name, 1);
  } finally {
    await setTimeout(nodeSilenceMs);
    await eventually('the removal of a node', () => send(member, `DELETE /v1/nodes/${name}`, undefined, asAdmin));
  }
  assert.deepEqual((await send(member, `GET /v1/catalog/service/${Name}`)).body, []);
}

export async function externalNodes({ member }: World): Promise<void> {
  const [Node, Service] = [fresh('node'), fresh('service')];
  await send(member, 'PUT /v1/catalog/register', { Node, Address: newAddress(), Service: { Service, Port: 9 } });
  try {
    await expectPassing(member, Service, 1);
  } finally {
    await send(member, 'PUT /v1/catalog/deregister', { Node });
  }
  await expectPassing(member, Service, 0);
}

/** Two instances restart in turn, and each is refused while the other one has the turn. */
export async function drains({ memberOrGateway: url }: World): Promise<void> {
  const name = fresh('service');
  const guarded = () => ({ ...newInstance(), name, metadata: { min_up: 1 } });
  const [first, second] = [guarded(), guarded()];
  for (const instance of [first, second]) await send(url, 'POST /v1/services', instance);
  for (const [own, other] of [
    [first, second],
    [second, first],
  ] as const) {
    const maintenance = `PATCH ${pathOf(own)}/maintenance`;
    const restart = { draining: true, restart: true, run: { id: fresh('run') } };
    await send(url, maintenance, restart);
    const early = { ...restart, run: { id: fresh('run') } };
    const refusal = await send(url, `PATCH ${pathOf(other)}/maintenance`, early, { status: 409 });
    assert.equal(refusal.body.error, 'too_few_instances');
    await send(url, `DELETE ${pathOf(own)}`);
    await send(url, 'POST /v1/services', own);
    assert.equal((await send(url, `GET ${pathOf(own)}`)).body.draining, true);
    assert.equal((await send(url, maintenance, { ...restart, draining: false })).body.draining, false);
  }
  for (const instance of [first, second]) await send(url, `DELETE ${pathOf(instance)}`);
}

/** With a large label, the heap shows it if the agent keeps its ended containers. */
const labelBytes = 6_000;

let containerRounds = 0;

/** The containers take turns to stop, to crash, and to vanish without an event. */
export async function containers({ engine, member }: World): Promise<void> {
  const [id, service] = [fresh('container'), fresh('service')];
  const ending = (['stop', 'crash', 'vanish'] as const)[containerRounds++ % 3];
  const labels = {
    'manifest.service': service,
    'manifest.tags': fresh('tag'),
    'com.docker.compose.project': fresh('project'),
    'com.docker.compose.service': service,
    'com.docker.compose.depends_on': `${fresh('missing')}:service_started:false`,
    note: randomBytes(labelBytes).toString('base64'),
  };
  // Nothing listens on the container's port, so only a health check can give it traffic.
  engine.start(id, labels, { Health: { Status: 'healthy' } });
  try {
    await eventually('the instance of a container', () => expectPassing(member, service, 1));
    if (ending === 'stop') engine.emit(id, 'kill', { signal: '15' });
    if (ending !== 'vanish') {
      engine.die(id, ending === 'crash' ? 7 : 0);
      engine.emit(id, 'destroy');
    }
  } finally {
    engine.containers.delete(id);
  }
  await eventually('the end of a container', () =>
    send(member, `GET /v1/services/${service}`, undefined, { status: 404 }),
  );
  if (ending === 'crash')
    assert.match(JSON.stringify((await send(member, `GET /v1/why/${service}`)).body), /exit code 7/);
}

export async function agentServices({ addresses: { agent }, member }: World): Promise<void> {
  const Name = fresh('service');
  await send(agent, 'PUT /v1/agent/service/register', { Name, Port: 9, Check: { TTL: '60s' } });
  try {
    await send(agent, `PUT /v1/agent/check/pass/service:${Name}?note=${fresh('note')}`);
    await eventually('a service of the agent', () => expectPassing(member, Name, 1));
    await send(agent, `PUT /v1/agent/service/maintenance/${Name}?enable=true&reason=${fresh('reason')}`);
    await eventually('a maintenance at the agent', () => expectPassing(member, Name, 0));
  } finally {
    await send(agent, `PUT /v1/agent/service/deregister/${Name}`);
  }
}

/** Each round adds three of the 2,000 answers that the agent remembers. */
export async function agentLookups({ addresses, present }: World): Promise<void> {
  await expectPassing(addresses.agent, present.name, 1);
  await expectPassing(addresses.agent, fresh('missing'), 0);
  const resolver = new Resolver();
  resolver.setServers([addresses.agentDns]);
  assert.deepEqual(await resolver.resolve4(`${present.name}.service.consul`), ['127.0.0.1']);
}
