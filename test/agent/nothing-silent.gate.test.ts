import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { HostAgent } from '../../src/agent/host-agent.ts';
import { run } from '../cli/command-line.ts';
import { startMember } from '../server/api/dns/dns-member.ts';
import { configOf, directoryWith } from './config/directories.ts';
import { send } from './forward/bench.ts';

let member: Awaited<ReturnType<typeof startMember>>;
let nodes = 0;

beforeAll(async () => {
  member = await startMember();
});

afterAll(() => member.stop());

async function started(file: object) {
  const config = {
    ...(await configOf({ 'a.json': { node_name: `web-${++nodes}`, ...file } })),
    httpPort: 0,
    dnsPort: null,
  };
  const warnings: string[] = [];
  const log = { info() {}, warn: (_: object, text: string) => void warnings.push(text), error() {} };
  const dataDirectory = directoryWith({});
  const agent = new HostAgent({ urls: [member.url], config, readConfig: async () => config, dataDirectory, log });
  onTestFinished(() => agent.stop());
  await agent.start();
  return { agent, warnings, get: async (path: string) => (await send(agent.httpPort ?? 0, `/v1/${path}`)).text };
}

test('an unusable token file is in the log and in status until it works again', async () => {
  const { agent, warnings } = await started({});
  const status = async () => (await run(['status', '--url', member.url])).out;
  agent.noteTokenProblem('the file cannot be read (EACCES)');
  expect(warnings).toContainEqual(expect.stringContaining('token file cannot be used'));
  await expect.poll(status).toMatch(/cannot use its token file.*EACCES/s);
  agent.noteTokenProblem(null);
  await expect.poll(status).not.toContain('token file');
});

const withMeta = (meta: object) => ({ service: { name: 'web', meta } });
const long = Object.fromEntries([...'abcdefg'].map((key) => [key, 'x'.repeat(500)]));

test.each([
  ['set no data_dir', {}, 0],
  ['refuse the node name "localhost"', { node_name: 'localhost' }, 1],
  ['enable_tag_override has no effect', { service: { name: 'redis', enable_tag_override: true } }, 1],
  ['environment "blue" is unknown', withMeta({ environment: 'blue' }), 0],
  ['entry "tags"', withMeta({ tags: 'a,b' }), 0],
  ['entry "g"', withMeta(long), 0],
  ['dependency "pg redis"', withMeta({ dependencies: 'My_Shop, pg redis' }), 0],
])('the dry run reports: %s', async (text, file, code) => {
  const files = directoryWith({ 'a.json': { node_name: 'db-1', advertise_addr: '127.0.0.1', ...file } });
  const result = await run(['agent', '--config-dir', files, '--data-dir', directoryWith({}), '--dry-run']);
  expect(result).toMatchObject({ code, out: expect.stringContaining(text) });
});

test('common names of environments count, Meta keeps their spelling, and doctor names the others', async () => {
  const names = ['Production', 'dev', 'test', 'QA', 'stage', 'uat', 'blue'];
  const { get } = await started({ services: names.map((id) => ({ name: 'shop', id, meta: { environment: id } })) });
  const selected = async (query: string) => {
    const found: { ServiceMeta: { environment: string } }[] = JSON.parse(await get(`catalog/service/shop${query}`));
    return found.map(({ ServiceMeta }) => ServiceMeta.environment).sort();
  };
  await expect.poll(() => selected('')).toHaveLength(names.length);
  expect(await selected('?tag=production')).toEqual(['Production']);
  expect(await selected('?tag=development')).toEqual(['dev']);
  expect(await selected('?tag=staging')).toEqual(['QA', 'stage', 'test', 'uat']);
  const { out } = await run(['doctor', '--url', member.url]);
  expect(out.match(/^meta .*/gm)).toEqual([expect.stringMatching(/warning +shop: The environment "blue" is unknown/)]);
});

test("the log names a datacenter that differs from the members'", async () => {
  const { warnings } = await started({ datacenter: 'berlin' });
  await expect.poll(() => warnings.join('\n')).toMatch(/datacenter "dc1", so lookups that name "berlin"/);
});

test('the metrics count the services and the failing checks', async () => {
  const { get } = await started({ services: [{ name: 'a' }, { name: 'b', check: { ttl: '1m' } }] });
  expect(await get('agent/metrics?format=prometheus')).toContain('\nmanifest_agent_checks_critical 1\n');
  expect(JSON.parse(await get('agent/metrics')).Gauges).toContainEqual({
    Name: 'manifest.agent.services',
    Value: 2,
    Labels: {},
  });
});
