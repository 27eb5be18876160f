import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { hostedPath } from '../../../src/shared/model/nodes/hosted.ts';
import type { InstanceRecord } from '../../../src/shared/replicated/records.ts';
import { adminToken, type Secured, startSecured } from '../../server/security/secured.ts';
import { TestHost } from './test-host.ts';

let member: Secured;

beforeAll(async () => {
  member = await startSecured();
});

afterAll(() => member.stop());

async function serve(host: TestHost, Name: string, min_up?: string, token?: string): Promise<void> {
  await host.put('service/register', { Name, Port: 80, Meta: { min_up }, Check: { TTL: '1h' } }, token);
  await host.put(`check/pass/service:${Name}`, undefined, token);
}

async function hostWith(services: Record<string, string | undefined>): Promise<TestHost> {
  const host = await new TestHost(member).start();
  for (const [name, minimum] of Object.entries(services)) await serve(host, name, minimum);
  return host;
}

async function recordsOf(host: TestHost): Promise<InstanceRecord[]> {
  await host.settle();
  const { value } = await member.member.registry.list({});
  return value.instances.filter(({ metadata }) => metadata.manifest_node === host.config.nodeName);
}

const stateOf = ({ status, draining }: { status: string; draining?: boolean | undefined }) =>
  draining ? `${status},draining` : status;

/** Returns the state of each instance of the host at the member. The node's own instance has the key `node`. */
async function statesOf(host: TestHost): Promise<Record<string, string>> {
  const records = await recordsOf(host);
  return Object.fromEntries(records.map((each) => [each.name.replace('manifest-agent', 'node'), stateOf(each)]));
}

const refusal = (text: string) => ({ status: 500, body: expect.stringContaining(text) });

test('the record of a reported check shows how soon the agent notices a failure', async () => {
  const host = await new TestHost(member).start();
  const probed = { TCP: '127.0.0.1:1', Interval: '20s', Timeout: '2s', FailuresBeforeCritical: 3 };
  await host.put('service/register', { Name: 'paced', Checks: [probed, { TTL: '90s' }] });
  expect((await recordsOf(host)).find(({ name }) => name === 'paced')?.checks).toMatchObject([
    { id: 'serfHealth' },
    { type: 'reported', interval: 20, timeout: 2, failures_before_critical: 3 },
    { type: 'reported', interval: 90, timeout: 1 },
  ]);
});

describe("Consul's maintenance at an agent", () => {
  test('takes the last spare instance, and stores nothing for the next one', async () => {
    const [first, second] = [await hostWith({ web: '1' }), await hostWith({ web: '1' })];
    expect(await first.put('service/maintenance/web?enable=true')).toBe(200);
    expect(await second.send('PUT', 'service/maintenance/web?enable=true')).toMatchObject(refusal('web needs 1'));
    await first.put('service/maintenance/web?enable=false');
    await second.pass(15);
    expect(await statesOf(second)).toEqual({ node: 'up', web: 'up' });
    expect(Object.keys(await second.get('checks'))).toEqual(['service:web']);
  });

  test('drains all services of a node or none', async () => {
    const host = await hostWith({ free: undefined, db: '1' });
    expect(await host.send('PUT', 'maintenance?enable=true')).toMatchObject(refusal('db needs 1'));
    expect(await statesOf(host)).toEqual({ node: 'up', free: 'up', db: 'up' });
    expect(await host.get('checks')).not.toHaveProperty('_node_maintenance');
    await hostWith({ db: '1' });
    // The writes of the services never arrive, so the write of the node must drain them.
    host.hangs = ({ path, body }) => path === hostedPath && Object(body).service !== null;
    const request = host.put('maintenance?enable=true');
    await expect.poll(() => statesOf(host)).toEqual({ node: 'up,draining', free: 'up,draining', db: 'up,draining' });
    await host.pass(6);
    expect(await request).toBe(200);
  });

  test('keeps a service drained while the response for its node is missing, and undoes the drain if none comes', async () => {
    const [host] = [await hostWith({ shop: '1' }), await hostWith({ shop: '1' })];
    host.hangs = ({ path, body }) => {
      const isDrain = path === hostedPath && Object(body).maintenance === 'lost';
      if (isDrain) void member.ask(adminToken, 'PUT', path, body);
      return isDrain;
    };
    const request = host.send('PUT', 'maintenance?enable=true&reason=lost');
    await expect.poll(() => statesOf(host)).toEqual({ node: 'up,draining', shop: 'up,draining' });
    await host.put('check/warn/service:shop');
    expect(await statesOf(host)).toMatchObject({ shop: 'up,draining' });
    await host.pass(7);
    expect(await request).toMatchObject(refusal('no member can count'));
    expect(await statesOf(host)).toEqual({ node: 'up', shop: 'up' });
  });

  test('needs the right to write all services of a node only if one of them has a minimum', async () => {
    const agent = await member.create('only-node', { write: ['manifest-agent'] });
    const host = await new TestHost(member, { tokens: { agent } }).start();
    await serve(host, 'mail', undefined, adminToken);
    expect(await host.put('maintenance?enable=true', undefined, agent)).toBe(200);
    expect(await statesOf(host)).toEqual({ node: 'up,draining', mail: 'up,draining' });
    await host.put('maintenance?enable=false', undefined, agent);
    await serve(host, 'mail', '1', adminToken);
    expect(await host.send('PUT', 'maintenance?enable=true', undefined, agent)).toMatchObject(refusal('mail'));
    expect(await statesOf(host)).toEqual({ node: 'up', mail: 'up' });
  });

  test('is refused without a member, but only if it needs the guard', async () => {
    const host = await hostWith({ plain: undefined, queue: '1', broken: '1' });
    await host.put('check/fail/service:broken');
    host.member = null;
    for (const path of ['service/maintenance/queue', 'maintenance'])
      expect(await host.send('PUT', `${path}?enable=true`)).toMatchObject(refusal('"queue" declares min_up'));
    for (const id of ['plain', 'broken']) expect(await host.put(`service/maintenance/${id}?enable=true`)).toBe(200);
    host.member = member;
    await host.pass(10);
    expect(await statesOf(host)).toEqual({
      node: 'up',
      queue: 'up',
      plain: 'up,draining',
      broken: 'unhealthy,draining',
    });
  });

  test('blocks no result if the members refuse it later, and begins when there is room', async () => {
    const host = await hostWith({ cache: undefined });
    host.member = null;
    await host.put('service/maintenance/cache?enable=true');
    await serve(host, 'cache', '1');
    host.member = member;
    await host.pass(10);
    expect(host.warnings).toContain('the members refuse a maintenance, and the agent keeps trying');
    await host.put('check/warn/service:cache');
    expect(await host.statuses()).toEqual({ serfHealth: 'passing', 'service:cache': 'warning' });
    await hostWith({ cache: '1' });
    await host.pass(15);
    expect(await statesOf(host)).toEqual({ node: 'up', cache: 'up,draining' });
  });
});

describe('the drain of a node', () => {
  const drain = (host: TestHost, more: object) =>
    member.member.registry.setNodeMaintenance({ node: host.config.nodeName, draining: true, ...more });
  const reboot = async (host: TestHost) => {
    host.isRebooted = true;
    await host.restart();
    await host.pass(10);
  };

  test('for a restart outlasts a restart of the agent, and after a boot lasts until each instance has stayed up', async () => {
    const host = await hostWith({ stays: undefined, leaves: undefined, held: undefined });
    const held = (await recordsOf(host)).find(({ name }) => name === 'held');
    await member.member.registry.setMaintenance({ name: 'held', id: held?.id, draining: true });
    await drain(host, { restart: true });
    await host.restart();
    await host.put('service/register', { Name: 'late', Check: { TTL: '1h', Status: 'passing' } });
    await host.put('service/deregister/leaves');
    expect(new Set(Object.values(await statesOf(host)))).toEqual(new Set(['up,draining']));
    await reboot(host);
    expect(await statesOf(host)).toEqual({
      node: 'up',
      stays: 'unhealthy,draining',
      late: 'unhealthy,draining',
      held: 'unhealthy,draining',
    });
    const { changes } = (await member.member.registry.history({ services: ['stays'] })).value;
    expect(changes.filter(({ record }) => stateOf(record) === 'up')).toHaveLength(1);
    for (const name of ['stays', 'leaves']) await serve(host, name);
    expect(await statesOf(host)).toMatchObject({ stays: 'up,draining', leaves: 'up,draining' });
  });

  test("for a restart does not end the agent's own maintenance", async () => {
    const host = await hostWith({ resting: undefined });
    await host.put('service/maintenance/resting?enable=true');
    await drain(host, { restart: true });
    await reboot(host);
    await drain(host, { draining: false });
    expect(await statesOf(host)).toEqual({ node: 'up', resting: 'unhealthy,draining' });
    await host.put('service/maintenance/resting?enable=false');
    expect(await statesOf(host)).toEqual({ node: 'up', resting: 'unhealthy' });
  });

  test('by hand outlasts a reboot, even for a service that registers again, and ends for all', async () => {
    const host = await hostWith({ kept: undefined, anew: undefined });
    await drain(host, {});
    await host.put('service/deregister/anew');
    await reboot(host);
    for (const name of ['kept', 'anew']) await serve(host, name);
    expect(await statesOf(host)).toEqual({ node: 'up,draining', kept: 'up,draining', anew: 'up,draining' });
    await drain(host, { draining: false });
    expect(await statesOf(host)).toEqual({ node: 'up', kept: 'up', anew: 'up' });
  });
});
