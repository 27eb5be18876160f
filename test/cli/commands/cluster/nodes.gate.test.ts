import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import type { HostedInstance } from '../../../../src/shared/model/nodes/hosted.ts';
import { startTestRegistry, type TestRegistry } from '../../../../src/testing/index.ts';
import { call } from '../../../harness/rest.ts';
import { useVirtualTime } from '../../../virtual-time.ts';
import { run } from '../../command-line.ts';
import { ScriptedMember } from '../../scripted-member.ts';

useVirtualTime();

let registry: TestRegistry;
beforeAll(async () => {
  registry = await startTestRegistry();
});
afterAll(() => registry.close());

const command = (...args: readonly string[]) => run([...args, '--url', registry.url]);

function host(name: string, address: string, more: Partial<HostedInstance> = {}) {
  const node = { name, address, meta: { rack: 'a' }, version: '0.3.0' };
  return call(registry.url, 'PUT', '/v1/agent/hosted', { node, service: null, checks: [], maintenance: null, ...more });
}

it('reports that no machine runs an agent', async () => {
  expect(await command('nodes', '--json')).toMatchObject({ code: 0, out: '[]\n' });
  expect(await command('nodes')).toMatchObject({ code: 0, out: '' });
});

it('lists the nodes with their services and their maintenance', async () => {
  await host('web-10', '10.0.0.10', { maintenance: 'new kernel' });
  await host('web-4', '10.0.0.4');
  for (const Name of ['shop', 'mail']) await host('web-4', '10.0.0.4', { service: { Name, Port: 80 } });
  expect((await command('nodes')).out).toBe(
    'NAME    ADDRESS    STATUS          SERVICES  VERSION\n' +
      'web-4   10.0.0.4   up              2         0.3.0\n' +
      'web-10  10.0.0.10  up,maintenance  0         0.3.0\n',
  );
  const [first] = JSON.parse((await command('nodes', '--json')).out);
  expect(first).toMatchObject({ name: 'web-4', meta: { rack: 'a' }, status: 'up', maintenance: false, services: 2 });
  expect((await command('get', 'shop')).out).toMatch(/NODE.*\nshop .* web-4 /);
});

it('counts the instances of previews too', async () => {
  const service = { Name: 'cart', Port: 82, Meta: { manifest_environment: 'pr-7-on-staging' } };
  await host('build-1', '10.0.0.20');
  expect((await host('build-1', '10.0.0.20', { service })).status).toBe(200);
  expect((await command('list', 'cart')).out).toContain('pr-7-on-staging');
  expect((await command('nodes')).out).toMatch(/build-1 +10.0.0.20 +up +1 /);
});

it('lets the registry count, and downloads no instance', async () => {
  const member = await ScriptedMember.start(() => ({ body: [{ name: 'db-1', services: 12 }] }));
  onTestFinished(() => member.stop());
  expect((await run(['nodes', '--json', '--url', member.url])).out).toContain('"services": 12');
  expect(member.requests.map(({ url }) => url.pathname)).toEqual(['/v1/nodes']);
});

it('shows a node that an operator has drained', async () => {
  const { name, id } = Object((await host('web-4', '10.0.0.4')).body);
  const drain = (draining: boolean) =>
    call(registry.url, 'PATCH', `/v1/services/${name}/${id}/maintenance`, { draining });
  await drain(true);
  expect((await command('nodes')).out).toMatch(/web-4 +10.0.0.4 +up,draining +2/);
  await drain(false);
});

it('names both addresses in the status when a second agent asks for a name', async () => {
  expect((await host('WEB-4', '10.0.0.99')).status).toBe(409);
  await expect
    .poll(async () => (await command('status')).out)
    .toContain('node web-4 at 10.0.0.4: the agent at 10.0.0.99 asks for the same name');
});

it('names the agent that will register a deregistered instance again', async () => {
  const { id } = Object((await host('web-4', '10.0.0.4', { service: { Name: 'cron', Port: 81 } })).body);
  expect(await command('deregister', 'cron', id)).toMatchObject({
    code: 0,
    err: expect.stringMatching(
      /^warning: The agent of web-4 owns this instance.*"consul services deregister" on web-4/,
    ),
  });
});

it('names the node of a silent agent in every report, and never its check', async () => {
  await registry.advance(20_000);
  expect((await command('nodes')).out).toMatch(/web-4 +10.0.0.4 +unhealthy +2/);
  for (const args of [['status'], ['why', 'shop'], ['get', 'shop'], ['history', 'shop']]) {
    const { out } = await command(...args);
    expect(out, args.join(' ')).toMatch(/([Tt]he agent of web-4|web-4 at 10.0.0.4: its agent) stopped\s+sending/);
    expect(out, args.join(' ')).not.toMatch(/serfHealth|manifest-agent/);
  }
});

it('the JSON of status has the problems that its text shows', async () => {
  const service = { Name: 'billing', Meta: { environment: 'staging' }, Check: { TTL: '10m', Status: 'critical' } };
  await call(registry.url, 'PUT', '/v1/agent/service/register', service);
  const statusIn = async (name: string) => JSON.parse((await command('status', '--json', '--environment', name)).out);
  const billing = expect.objectContaining({ service: 'billing' });
  await expect.poll(async () => (await statusIn('staging')).overview.problems).toContainEqual(billing);
  const { leader, overview } = await statusIn('production');
  expect(leader).toEqual(expect.any(String));
  expect(overview.problems).not.toContainEqual(billing);
  expect(overview.instances_up + overview.instances_unhealthy + overview.instances_unknown).toBe(overview.instances);
});
