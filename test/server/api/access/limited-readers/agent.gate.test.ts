/** A host agent serves `agent/…` from its own state, so it must apply the limit of a token itself. */

import { expect, test } from 'vitest';
import { readEndpoints } from '../../../../../src/agent/services/endpoints.ts';
import type { Host } from '../../../../../src/agent/services/host.ts';
import { systemFacilities } from '../../../../../src/client/calls/facilities.ts';
import { ask, type Request, startAgent, succeed } from '../nodes/hosts.ts';
import { useLimitedReader } from './fixture.ts';

const cluster = useLimitedReader();

const registering = (ID: string, Name: string, environment: string, CheckID: string, meta = {}): Request => [
  'PUT',
  '/agent/service/register',
  { ID, Name, Port: 1, Meta: { environment, ...meta }, Check: { CheckID, TTL: '600s', Status: 'passing' } },
];

/** Starts an agent with one service that `web` may read, and two that it may not. */
async function startHost(node: string): Promise<string> {
  const agent = await startAgent(cluster.apis.url, node, 'all-services');
  await succeed(agent, undefined, registering('shown', 'billing', 'staging', 'a'));
  await succeed(agent, undefined, registering('secret-a', 'billing', 'production', 'b'));
  await succeed(agent, undefined, registering('secret-b', `secret-${node}`, 'staging', 'c', { min_up: '1' }));
  return agent;
}

test('an agent shows all its services to a token without a limit, and to the token of its node', async () => {
  const agent = await startHost('whole');
  const { create } = cluster.apis.secured;
  const tokens = [await create('plain'), await create('whole', { node: 'WHOLE', read_services: ['none'] })];
  for (const token of [undefined, ...tokens]) {
    const services = await succeed<object>(agent, token, ['GET', '/agent/services']);
    expect(Object.keys(services)).toEqual(['shown', 'secret-a', 'secret-b']);
  }
});

test('a limited reader registers at an agent, and reads back what it has registered', async () => {
  const agent = await startHost('own');
  await succeed(agent, cluster.web, registering('mine', 'web', 'staging', 'd'));
  await succeed(agent, cluster.web, ['PUT', '/agent/check/pass/d']);
  for (const path of ['services', 'checks', 'service/mine', 'health/service/id/mine'])
    expect((await ask(agent, cluster.web, ['GET', `/agent/${path}`])).text, path).toContain('mine');
});

test('each read of an agent gives a limited reader what it gives anybody once the hidden services are gone', async () => {
  const agent = await startHost('reads');
  const stranger = await cluster.apis.secured.create('stranger', { node: 'other', read_services: ['shared-*'] });
  expect(await succeed(agent, stranger, ['GET', '/agent/services'])).toEqual({});

  const subjects = ['shown', 'billing', 'secret-a', 'secret-b', 'secret-reads'];
  const paths = readEndpoints({} as Host, systemFacilities).flatMap(({ path, rest }) =>
    rest ? subjects.map((subject) => `${path}/${subject}`) : path,
  );
  const readAll = async (token: string | undefined) => {
    const responses: Record<string, unknown> = {};
    for (const path of [...paths, 'metrics?format=prometheus']) {
      const { status, text } = await ask(agent, token, ['GET', `/agent/${path}`]);
      // Total counts are not hidden, and the memory of the process varies.
      responses[path] = [status, text.replace(/"agent":\s*\{[^}]*\}|_bytes \d+/g, '')];
    }
    return responses;
  };
  const limited = await readAll(cluster.web);
  for (const id of ['secret-a', 'secret-b'])
    await succeed(agent, undefined, ['PUT', `/agent/service/deregister/${id}`]);
  expect(limited).toEqual(await readAll(undefined));
});

test('the refusals of an agent name a service only to a token that may read it', async () => {
  const agent = await startHost('writes');
  const { create } = cluster.apis.secured;
  const rights = { write: ['web', 'manifest-agent'] };
  const [unlimited, limited] = [await create('a', rights), await create('b', { ...rights, read_services: ['web'] })];
  const requests: Request[] = [
    ['PUT', '/agent/check/pass/c'],
    ['PUT', '/agent/check/deregister/c'],
    ['PUT', '/agent/service/deregister/secret-b'],
    registering('mine', 'web', 'staging', 'c'),
    ['PUT', '/agent/check/register', { Name: 'c', TTL: '60s' }],
    ['PUT', '/agent/maintenance?enable=true'],
  ];
  for (const request of requests) {
    const { status, text } = await ask(agent, unlimited, request);
    expect(text, request[1]).toContain('secret');
    expect(await ask(agent, limited, request)).toMatchObject({ status, text: expect.not.stringContaining('secret') });
  }
});

test('an agent names no service in its refusal to a token that the members do not know', async () => {
  const agent = await startHost('strange');
  const response = await ask(agent, 'nonsense', registering('new', 'web', 'staging', 'b'));
  expect(JSON.stringify(response)).toContain('Another service has a check');
});
