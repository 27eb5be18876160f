/** Each test asks one question of an engineer on call, and gets the answer from at most two tool calls. */

import { pino } from 'pino';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type RunningGateway, serveGateway } from '../../../../src/server/serve-gateway.ts';
import { startTestRegistry, type TestRegistry } from '../../../../src/testing/index.ts';
import { freePorts } from '../../../harness/cluster.ts';
import { call, registration } from '../../../harness/rest.ts';
import { useVirtualTime } from '../../../virtual-time.ts';
import { connectAgent } from './agent.ts';

useVirtualTime();

let registry: TestRegistry;
let gateway: RunningGateway;
const urls = { member: '', gateway: '' };

/** An instance with this lease is unhealthy when the tests begin. */
const silent = { permanent: false, ttl: { heartbeat_interval: 1, unhealthy_after: 3, remove_after: 3_600 } };

async function send(method: 'POST' | 'PUT' | 'PATCH' | 'DELETE', path: string, body?: object) {
  const response = await call(registry.url, method as 'PUT', path, body);
  expect(response.status, JSON.stringify(response.body)).toBeLessThan(300);
}

const register = (name: string, id: string, metadata: object, more = {}) =>
  send('POST', '/v1/services', registration(name, id, { metadata, permanent: true, ...more }));

beforeAll(async () => {
  registry = await startTestRegistry();
  const [port = 0] = await freePorts(1);
  const options = { endpoints: [registry.grpcAddress], host: '127.0.0.1', port, allowedHosts: [] };
  gateway = await serveGateway(options, pino({ level: 'silent' }));
  Object.assign(urls, { member: registry.url, gateway: `http://127.0.0.1:${port}` });

  const billing = { description: 'Charges cards and refunds payments', owner: 'team-payments', region: 'eu-west' };
  await register('ledger', 'l1', { description: 'Keeps the books', owner: 'team-payments' });
  await register('billing', 'b1', { ...billing, dependencies: ['ledger'] }, { version: '1.4.0' });
  await register('billing', 'a-rc', billing, { version: '2.0.0-rc.1' });
  await register('polyglot', 'p1', { description: 'Translates text', owner: 'team-content' }, silent);
  await register('glossary', 'g1', { description: 'Explains text' });
  const checkout = { owner: 'team-shop', dependencies: ['billing', 'polyglot'] };
  for (let n = 10; n < 22; n++) await register('checkout', `c${n}`, checkout);
  await register('checkout', 'c99', checkout, { ...silent, version: '1.1.0' });
  await register('scanner', 's1', { description: 'Scans uploads for viruses', owner: 'team-content' });
  await register('glossary', 'old', { description: 'Explains text' });
  await send('DELETE', '/v1/services/glossary/old');
  await send('DELETE', '/v1/services/scanner/s1?reason=exit%20code%203');
  await send('DELETE', '/v1/services/ledger/l1?reason=exit%20code%201');
  await send('PATCH', '/v1/services/glossary/g1', { metadata: { tier: 'gold' } });
  await send('PUT', '/v1/agent/service/register', { Name: 'disk', Port: 9, Check: { TTL: '1h', Status: 'passing' } });
  await send('PUT', '/v1/agent/check/fail/service:disk?note=No%20space%20left');
  await registry.advance(5_000);
});

afterAll(async () => {
  await gateway?.stop();
  await registry?.close();
});

describe.each(['member', 'gateway'] as const)('through a %s', (through) => {
  const ask = async (tool: string, input = {}) => (await connectAgent(`${urls[through]}/mcp`)).ask(tool, input);
  const namesIn = (rows: { service: string }[]) => rows.map(({ service }) => service);

  test('what is down?', async () => {
    const { problems } = await ask('cluster_status');
    expect(namesIn(problems).sort()).toEqual(['checkout', 'disk', 'ledger', 'polyglot', 'scanner']);
    expect(problems).toContainEqual(
      expect.objectContaining({ service: 'polyglot', kind: 'down', owner: 'team-content', dependents: ['checkout'] }),
    );
    expect(namesIn((await ask('list_services', { status: 'down' })).services)).toEqual([
      'disk',
      'ledger',
      'polyglot',
      'scanner',
    ]);
  });

  test('which services exist?', async () => {
    const { services } = await ask('list_services');
    expect(namesIn(services)).toEqual(['checkout', 'disk', 'ledger', 'polyglot', 'scanner', 'billing', 'glossary']);
  });

  test('which services does a team own?', async () => {
    const { similar_owners } = await ask('list_services', { owner: 'payments' });
    expect((await ask('list_services', { owner: similar_owners[0] })).services).toEqual([
      {
        service: 'ledger',
        status: 'missing',
        verdict: 'down',
        shortage: 'its only instance is not serving: l1 crashed',
        problem: 'missing',
        description: 'Keeps the books',
      },
      {
        service: 'billing',
        status: 'up',
        not_checked: true,
        description: 'Charges cards and refunds payments',
      },
    ]);
  });

  test('which service translates, while that service is down?', async () => {
    expect(await ask('find_capability', { task: 'translate a text' })).toMatchObject({
      services: [{ service: 'glossary' }],
      down: [{ service: 'polyglot', status: 'unhealthy', owner: 'team-content' }],
    });
  });

  test('which service scans, after the last instance has crashed?', async () => {
    expect((await ask('find_capability', { task: 'scan for viruses' })).down).toMatchObject([
      { service: 'scanner', status: 'down', reason: 'exit code 3' },
    ]);
  });

  test('which service refunds?', async () => {
    const { services, down } = await ask('find_capability', { task: 'refund a payment' });
    expect([services[0].version, down]).toEqual(['1.4.0', undefined]);
    expect(await ask('wait_for', { service: 'billing' })).toMatchObject({ version: '1.4.0' });
  });

  test('why does checkout fail?', async () => {
    const result = await ask('get_service', { service: 'checkout' });
    expect(result).toMatchObject({
      dependencies: ['billing', 'polyglot'],
      dependency_status: { billing: 'up', polyglot: 'down' },
      dependencies_not_checked: ['billing'],
      instances_omitted: 3,
    });
    expect(result.dependencies_down).toContainEqual({
      service: 'ledger',
      shortage: 'its only instance is not serving: l1 crashed',
      status: 'missing',
      verdict: 'down',
      direct: false,
    });
    expect(result.instances.at(-1)).toMatchObject({ id: 'c99', status: 'unhealthy' });
  });

  test('why is the ledger down?', async () => {
    const explanation = await ask('why', { service: 'ledger' });
    const { current_facts, statements: _, ...rest } = (await call(registry.url, 'GET', '/v1/why/ledger')).body;
    expect(explanation).toEqual(rest);
    expect(explanation.summary).toContain(current_facts[0].text);
    expect(explanation.cause).toBe('crash');
    expect((await ask('why', { service: 'ledger', at: '2001-01-01' })).cause).toBeUndefined();
  });

  test('what changed, and why?', async () => {
    const { changes } = await ask('list_changes');
    const actor = '127.0.0.1';
    for (const expected of [
      { service: 'disk', status: 'unhealthy', failing_check: 'No space left' },
      { service: 'ledger', type: 'deregistered', reason: 'exit code 1', actor },
      { service: 'glossary', changed: ['metadata'], changed_keys: ['metadata.tier'], actor },
      { service: 'polyglot', reason: 'no heartbeat' },
    ]) {
      expect(changes).toContainEqual(expect.objectContaining(expected));
    }
  });

  test('is the rollout done?', async () => {
    const versions = [
      { version: '1.1.0', instances: 1, instances_up: 0 },
      { version: '1.0.0', instances: 12, instances_up: 12 },
    ];
    expect(await ask('get_service', { service: 'checkout' })).toMatchObject({ versions });
    const wanted = { service: 'checkout', version: '1.1.0', timeout_seconds: 0 };
    expect(await ask('wait_for', wanted)).toMatchObject({ ready: false, versions });
  });

  test('why does the rollout not appear?', async () => {
    const waitFor = (service: string) => ask('wait_for', { service, version: '^2', timeout_seconds: 0 });
    expect(await waitFor('biling')).toMatchObject({ ready: false, similar_service: 'billing' });
    expect(await waitFor('billing')).toMatchObject({ ready: false, hint: expect.stringContaining('pre-release') });
  });

  test('whom do I page, and in which region?', async () => {
    expect(await ask('what_breaks', { service: 'ledger' })).toMatchObject({
      owner: 'team-payments',
      dependents: [
        { service: 'billing', owner: 'team-payments' },
        { service: 'checkout', owner: 'team-shop' },
      ],
    });
    expect((await ask('get_service', { service: 'billing' })).instances[0].region).toBe('eu-west');
  });
});
