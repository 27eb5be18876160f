import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { HostAgent } from '../../../src/agent/host-agent.ts';
import { run } from '../../cli/command-line.ts';
import { startMember } from '../../server/api/dns/dns-member.ts';
import { configOf, directoryWith } from '../config/directories.ts';

/** The files of a `data_dir` by their paths, as Consul 1.7.3 wrote them. Its configuration had the service `filed`. */
const written: Record<string, string> = JSON.parse(readFileSync(new URL('consul-1.7.3.json', import.meta.url), 'utf8'));

let member: Awaited<ReturnType<typeof startMember>>;
let nodes = 0;

beforeAll(async () => {
  member = await startMember();
});

afterAll(() => member.stop());

/** The report to the check of `shop-1` is still valid, the report to `disk` has expired, and each file has a token. */
function consulData(more: Record<string, string> = {}): string {
  const directory = directoryWith({});
  for (const [path, text] of Object.entries({ ...written, ...more })) {
    const expires = `"Expires":${Math.round(Date.now() / 1_000) + (text.includes('shop-1') ? 600 : -1)}`;
    const changed = text.replace(/"Expires":\d+/, expires).replace('"Token":""', '"Token":"of-consul"');
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    // The probes must reach only a server of this test.
    writeFileSync(join(directory, path), changed.replaceAll('127.0.0.1:18009', new URL(member.url).host));
  }
  return directory;
}

const settings = (data_dir: string) => ({
  data_dir,
  node_name: `web-${++nodes}`,
  enable_script_checks: true,
  services: [{ name: 'filed' }, { name: 'plain', port: 99 }],
});

async function started(file: object, dataDirectory = directoryWith({})) {
  const config = { ...(await configOf({ 'consul.json': file })), httpPort: 0, dnsPort: null };
  const log = { info() {}, warn() {}, error() {} };
  const agent = new HostAgent({ urls: [member.url], config, readConfig: async () => config, dataDirectory, log });
  onTestFinished(() => agent.stop());
  await agent.start();
  const url = `http://127.0.0.1:${agent.httpPort}/v1`;
  const get = async (path: string) => JSON.parse(await (await fetch(`${url}/${path}`)).text());
  return { agent, url, get, node: config.nodeName };
}

test('the first start takes over registrations, checks, reports and maintenance, but no script and no token', async () => {
  const [data, own] = [consulData(), directoryWith({})];
  const before = readdirSync(data, { recursive: true });
  const { get, node } = await started(settings(data), own);
  const services = await get('agent/services');
  expect(Object.keys(services).sort()).toEqual(['cart', 'filed', 'plain', 'shop-1']);
  expect(services).toMatchObject({
    plain: { Port: 99 },
    'shop-1': { Service: 'shop', Port: 8080, Tags: ['v1'], Meta: { team: 'a' }, Weights: { Passing: 3 } },
  });
  expect(await get('agent/checks')).toMatchObject({
    'service:shop-1': { Status: 'passing', Output: 'fine' },
    'service:cart:1': { Type: 'http', Notes: 'n' },
    'service:cart:2': { Type: 'tcp', Name: 'port' },
    disk: { ServiceID: '', Status: 'critical', Output: 'TTL expired' },
    extra: { ServiceID: 'filed' },
    _node_maintenance: { Notes: 'kernel' },
    '_service_maintenance:cart': { Notes: 'deploy' },
  });
  const drained = { CheckID: '_service_maintenance:cart', Status: 'critical' };
  await vi.waitFor(
    async () => expect(await get(`health/node/${node}`)).toContainEqual(expect.objectContaining(drained)),
    15_000,
  );
  expect(readFileSync(join(own, 'services.json'), 'utf8')).not.toContain('of-consul');
  expect(readdirSync(data, { recursive: true })).toEqual(before);
});

test('a later start takes over nothing, even if the own state is damaged', async () => {
  const [file, own] = [settings(consulData()), directoryWith({})];
  const first = await started(file, own);
  await fetch(`${first.url}/agent/service/deregister/cart`, { method: 'PUT' });
  await first.agent.stop();
  const second = await started(file, own);
  expect(Object.keys(await second.get('agent/services')).sort()).toEqual(['filed', 'plain', 'shop-1']);
  await second.agent.stop();
  writeFileSync(join(own, 'services.json'), '{');
  expect(Object.keys(await (await started(file, own)).get('agent/services'))).toEqual(['filed', 'plain']);
});

test('a dry run lists what the agent would take over, and names what it skips', async () => {
  const data = consulData({ 'services/cut': '{"Token":"secret', 'checks/half-written.tmp': '{' });
  const files = directoryWith({ 'consul.json': settings(data) });
  const { code, out } = await run(['agent', '--config-dir', files, '--data-dir', directoryWith({}), '--dry-run']);
  expect(code).toBe(0);
  for (const taken of ['service shop with the id shop-1', 'check disk (ttl) of the node', 'maintenance of filed']) {
    expect(out).toContain(`From Consul's data: ${taken}\n`);
  }
  expect(out).toContain(`Warning: ${join(data, 'services/cut')} is not taken over. The file is damaged.\n`);
  expect(out).toMatch(/Warning: The service scripted with the check in \S+ is not taken over\. .*scripts are disabled/);
  expect(out).not.toMatch(/secret|half-written|service plain/);
});
