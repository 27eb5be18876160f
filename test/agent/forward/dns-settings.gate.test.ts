import { createSocket } from 'node:dgram';
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import dnsPacket from 'dns-packet';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { worksCompletely } from '../../../src/agent/config/dry-run.ts';
import { dryRunText } from '../../../src/cli/serve/dry-run-text.ts';
import { call } from '../../harness/rest.ts';
import { decode, edns, queryOf, startMember } from '../../server/api/dns/dns-member.ts';
import { startWithRegions } from '../../server/api/dns/region-member.ts';
import { configOf } from '../config/directories.ts';
import { askDns, scriptedMember, startForwarder } from './bench.ts';

let member: Awaited<ReturnType<typeof startMember>>;
const withStatus = (Status: string) => ({ Check: { TTL: '1h', Status } });

beforeAll(async () => {
  member = await startMember();
  const Ports = [
    { Name: 'http', Port: 80, Default: true },
    { Name: 'admin', Port: 81 },
  ];
  for (const service of [
    { Name: 'web', ID: 'good', Address: '10.0.0.1', Tags: ['leader'], ...withStatus('passing') },
    { Name: 'web', ID: 'slow', Address: '10.0.0.2', ...withStatus('warning') },
    { Name: 'web-api', Address: '10.0.0.3', Ports, TaggedAddresses: { lan_ipv6: { Address: 'fd00::3' } } },
    { Name: 'six', Address: 'fd00::6' },
  ])
    await member.putToConsul('service/register', { Port: 80, ...service });
  await call(member.url, 'PUT', '/v1/catalog/register', {
    Node: 'rds',
    Address: '10.0.0.9',
    Service: { Service: 'db' },
  });
});

afterAll(() => member.stop());

async function agentWith(text: string, at: { url: string } = member, more: Parameters<typeof startForwarder>[1] = {}) {
  const config = await configOf({ 'dns.hcl': text });
  const agent = await startForwarder([at], { dnsSettings: () => config, ...more });
  /** Returns the TTL and the data of each record, or the code of a response without records. */
  const find = async (name: string, type?: string) => {
    const { answers = [], additionals = [], rcode } = await askDns(agent.dnsPort, queryOf(name, type));
    const texts = [...answers, ...additionals].map((each) =>
      each.type === 'OPT' ? '' : `${each.ttl} ${each.type === 'SRV' ? `:${each.data.port}` : each.data}`,
    );
    return texts.sort().join(', ') || rcode;
  };
  return { ...agent, find };
}

/** Returns the setting for a recursor that has one name for every address. */
async function startRecursor(): Promise<string> {
  const socket = createSocket('udp4').on('message', (packet, from) => {
    const answers = [{ type: 'PTR' as const, name: decode(packet).questions?.[0]?.name ?? '', data: 'outside.test' }];
    socket.send(dnsPacket.encode({ ...decode(packet), type: 'response', answers }), from.port, from.address);
  });
  await once(socket.bind(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void socket.close());
  return `recursors = ["127.0.0.1:${socket.address().port}"]`;
}

test.each([
  ['web.service.consul', 'A', '7 10.0.0.1, 7 10.0.0.2'],
  ['web-api.service.alt.consul', 'SRV', '60 10.0.0.3, 60 :80'],
  ['db.query.consul', 'A', '5 10.0.0.9'],
  ['leader.web.service.consul', 'A', '0 10.0.0.1'],
  ['0a000001.addr.dc1.consul', 'A', '30 10.0.0.1'],
  ['web-api.service.consul', 'AAAA', '60 fd00::3'],
  ['web-api.service.dc1.dc.consul', 'A', '60 10.0.0.3'],
  ['web-api.service.mars.dc.consul', 'A', 'NXDOMAIN'],
  ['web-api.service.admin.port.consul', 'SRV', '60 10.0.0.3, 60 :81'],
  ['_web-api._tcp.service.admin.port.dc1.dc.consul', 'SRV', '60 10.0.0.3, 60 :81'],
  ['web-api.service.none.port.consul', 'SRV', 'NXDOMAIN'],
  ['dc.consul', 'A', 'NOERROR'],
  ['port.dc1.dc.consul', 'A', 'NOERROR'],
  ['service.admin.port.consul', 'A', 'NOERROR'],
  ['1.2.0.192.in-addr.arpa', 'PTR', 'REFUSED'],
])('%s %s gives %s', async (name, type, expected) => {
  const { find } = await agentWith(`alt_domain = "Alt.Consul."
    dns_config { node_ttl = "30s", service_ttl { "*" = "5s", "web*" = "1m", "w*" = "2s", "web" = "7s" } }`);
  expect(await find(name, type)).toBe(expected);
});

test('the settings and reverse lookups also hold while the members are silent', async () => {
  const text = `${await startRecursor()} alt_domain = "corp.test"
    dns_config { only_passing = true, service_ttl { "*" = "5s" } }`;
  const askAll = ({ find }: typeof first) =>
    Promise.all([
      find('web.service.corp.test'),
      find('9.0.0.10.in-addr.arpa', 'PTR'),
      find('1.2.0.192.in-addr.arpa', 'PTR'),
    ]);
  const expected = ['5 10.0.0.1', '0 rds.node.dc1.consul', '0 outside.test'];
  const first = await agentWith(text);
  expect(await askAll(first)).toEqual(expected);
  await first.stop();
  const silent = Object.assign(await scriptedMember(), { state: 'silent' });
  const second = await agentWith(text, silent, { dataDirectory: first.dataDirectory });
  expect(await second.time.until(askAll(second))).toEqual(expected);
  expect(second.time.nowMs).toBeLessThan(1_000);
});

test("a real resolver finds services by their addresses, in the agent's domain", async () => {
  const resolver = new Resolver();
  resolver.setServers([`127.0.0.1:${(await agentWith('domain = "corp"')).dnsPort}`]);
  expect(await resolver.reverse('10.0.0.3')).toEqual(['web-api.service.dc1.corp']);
  expect(await resolver.reverse('fd00::6')).toEqual(['six.service.dc1.corp']);
});

test('a reverse lookup goes to the recursors if the members refuse the token', async () => {
  const refusing = await scriptedMember((_, response) => response.writeHead(403).end('{}'));
  const { find } = await agentWith(await startRecursor(), refusing);
  expect(await find('9.0.0.10.in-addr.arpa', 'PTR')).toBe('0 outside.test');
});

test('with only_passing, a query leaves a region whose instances warn or drain', async () => {
  const local = await startWithRegions();
  await local.putToConsul('service/register', { Name: 'web', Address: '10.0.0.2', Port: 80, ...withStatus('warning') });
  await local.register('web', 'leaving', '10.0.0.3:80');
  await local.member.registry.setMaintenance({ name: 'web', id: 'leaving', draining: true });
  await local.copy('us', 'web', 'one', '10.1.0.1:80');
  const { find } = await agentWith('dns_config { only_passing = true }', local);
  expect(await find('web.service.consul')).toBe('NXDOMAIN');
  expect(await find('web.query.consul')).toBe('0 10.1.0.1');
  expect(await find('web.service.us.dc.consul')).toBe('0 10.1.0.1');
});

test('the dry run names each setting of dns_config that has no effect, and succeeds', async () => {
  const config = await configOf({
    'a.hcl': `dns_config { only_passing = true, node_ttl = "1s", allow_stale = false, soa { min_ttl = 60 }
      recursor_timeout = "5s", udp_answer_limit = 3, use_cache = true, colour = "red" }`,
  });
  const named = dryRunText(config).match(/(?<=Warning: .*dns_config\.)\w+/g);
  expect(named?.sort()).toEqual(['allow_stale', 'colour', 'recursor_timeout', 'soa', 'udp_answer_limit']);
  expect(worksCompletely(config)).toBe(true);
  expect(config.notNeeded).toEqual(['dns_config.use_cache']);
});

test('only enable_truncate sends the caller of a large service to TCP', async () => {
  for (let at = 1; at <= 40; at++) await member.register('large', `l${at}`, `10.0.1.${at}:80`);
  const ask = async (text: string, more = {}) => {
    const { flag_tc, answers } = await askDns(
      (await agentWith(text)).dnsPort,
      queryOf('large.service.consul', 'A', more),
    );
    return [flag_tc, answers?.length];
  };
  // The header and the question take 38 of 512 bytes, and each record takes 16.
  expect(await ask('')).toEqual([false, 29]);
  expect(await ask('dns_config { enable_truncate = true }')).toEqual([true, 29]);
  expect(await ask('dns_config { enable_truncate = true }', { additionals: [edns()] })).toEqual([false, 40]);
});

test.each([
  ['', [{ question: 'many.service.consul', type: 'A', sent: 29, total: 40 }]],
  ['dns_config { enable_truncate = true }', []],
])('with "%s", the log has these warnings of records that are omitted without a mark: %j', async (text, facts) => {
  for (let at = 1; at <= 40; at++) await member.register('many', `m${at}`, `10.0.2.${at}:80`);
  const log = { info() {}, warn: vi.fn(), error() {} };
  const { find } = await agentWith(text, member, { log });
  for (const name of ['web', 'many', 'many']) await find(`${name}.service.consul`);
  expect(log.warn.mock.calls).toEqual(facts.map((each) => [each, expect.stringContaining('enable_truncate = true')]));
});

test.each(['corp.test', 'alt.consul'])('follows aliases in the domain %s, but not in a circle', async (domain) => {
  const nameOf = (name: string) => `${name}-${domain.length}.service.${domain}`;
  const hosts = { first: nameOf('second'), second: `db.service.${domain}`, ping: nameOf('pong'), pong: nameOf('ping') };
  for (const [name, host] of Object.entries(hosts))
    await member.register(`${name}-${domain.length}`, 'one', `${host}:80`);
  const { find } = await agentWith(`alt_domain = "${domain}"`);
  expect(await find(nameOf('first'))).toBe(`0 10.0.0.9, 0 ${hosts.second}, 0 ${hosts.first}`);
  expect(await find(nameOf('ping'))).toBe(`0 ${hosts.pong}, 0 ${hosts.ping}`);
});

test('a TTL without a unit is refused', async () => {
  await expect(configOf({ 'a.hcl': 'dns_config { service_ttl { web = "5" } }' })).rejects.toThrow(
    'dns_config.service_ttl.web must be a duration such as "10s"',
  );
});
