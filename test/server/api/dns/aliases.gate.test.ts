import { afterAll, beforeAll, expect, test } from 'vitest';
import { serveDns, startMember } from './dns-member.ts';

let registry: Awaited<ReturnType<typeof startMember>>;
let dns: Awaited<ReturnType<typeof serveDns>>;

const nameOf = (service: string) => `${service}.service.consul`;
const alias = (service: string, target: string, id = 'a') => registry.register(service, id, `${target}:80`);

beforeAll(async () => {
  registry = await startMember();
  dns = await serveDns(registry.member);
  await registry.register('real', 'a', '10.0.0.1:80');
  await alias('near', nameOf('real'));
  await alias('far', 'near.service.dc1.manifest.');
});

afterAll(async () => {
  await dns.close();
  await registry.stop();
});

test('aliases within the zones come with the addresses at their end', async () => {
  expect((await dns.ask(nameOf('far'))).answers).toMatchObject([
    { name: nameOf('far'), type: 'CNAME', data: 'near.service.dc1.manifest' },
    { name: 'near.service.dc1.manifest', type: 'CNAME', data: nameOf('real') },
    { name: nameOf('real'), type: 'A', data: '10.0.0.1' },
  ]);
});

test.each(['AAAA', 'TXT', 'MX', 'CNAME', 'ANY'])('a query for %s gets the alias', async (type) => {
  expect(await dns.ask(nameOf('near'), type)).toMatchObject({ rcode: 'NOERROR', answers: [{ type: 'CNAME' }] });
});

test('each host name is the alias in some responses, and a response has only one', async () => {
  for (const id of ['a', 'b', 'c']) await alias('hosts', `${id}.example.test`, id);
  const found = new Set<string>();
  for (let i = 0; i < 100; i++) found.add(String(await dns.find(nameOf('hosts'))));
  expect([...found].sort()).toEqual(['a.example.test', 'b.example.test', 'c.example.test']);
});

test('an alias to a missing name is NXDOMAIN, and is not chosen while another alias has an address', async () => {
  await alias('mixed', nameOf('absent'));
  const negative = { rcode: 'NXDOMAIN', answers: [{ type: 'CNAME' }], authorities: [{ type: 'SOA' }] };
  expect(await dns.ask(nameOf('mixed'))).toMatchObject(negative);
  await alias('mixed', nameOf('real'), 'b');
  for (let i = 0; i < 20; i++) {
    expect(await dns.find(nameOf('mixed'))).toEqual(['10.0.0.1', nameOf('real')]);
    expect((await dns.ask(nameOf('mixed'), 'AAAA')).rcode).toBe('NOERROR');
  }
});

test('an instance whose address is its own name gets the address of its agent, as in Consul', async () => {
  await registry.putToConsul('service/register?agent=10.0.0.7', { Name: 'self', Address: nameOf('Self'), Port: 80 });
  expect(await dns.find(nameOf('self'))).toEqual(['10.0.0.7']);
  expect(await dns.find('self.service.manifest', 'SRV')).toEqual(['25600 80 0a000007.addr.dc1.manifest']);
});

test('an external service whose address is its own name gets the address of its node', async () => {
  const Service = { Service: 'hosted', Address: nameOf('hosted'), Port: 80 };
  await registry.putToConsul('../catalog/register', { Node: 'rds', Address: '10.0.0.8', Service });
  expect(await dns.find(nameOf('hosted'))).toEqual(['10.0.0.8']);
});

test('aliases that lead in a circle, or too far, give no records', async () => {
  await alias('own', nameOf('own'));
  await alias('ping', nameOf('pong'));
  await alias('pong', nameOf('ping'));
  for (let link = 1; link <= 9; link++) await alias(`link-${link}`, nameOf(link === 1 ? 'real' : `link-${link - 1}`));
  for (const name of [nameOf('own'), 'own.service.manifest', nameOf('ping'), nameOf('link-9')]) {
    expect(await dns.find(name), name).toBe('NOERROR');
  }
  expect(await dns.find(nameOf('link-8'))).toContain('10.0.0.1');
});

test('a chain that does not fit is truncated', async () => {
  const long = (service: string) => `${`${'t'.repeat(60)}.`.repeat(3)}${nameOf(service)}`;
  const metadata = { tags: ['t'.repeat(60)] };
  await registry.register('long-0', 'a', '10.0.0.1:80', { metadata });
  for (const link of [1, 2, 3])
    await registry.register(`long-${link}`, 'a', `${long(`long-${link - 1}`)}:80`, { metadata });
  const answers = [{ type: 'CNAME' }, { type: 'CNAME' }];
  expect(await dns.ask(nameOf('long-3'))).toMatchObject({ flag_tc: true, answers });
});

test('an alias stands in for the IP version that no instance has, if it leads to an address', async () => {
  await alias('six', '[fd00::1]');
  await alias('six', nameOf('absent'), 'b');
  expect(await dns.ask(nameOf('six'))).toMatchObject({ rcode: 'NOERROR', answers: [] });
  await alias('six', nameOf('real'), 'c');
  expect(await dns.find(nameOf('six'))).toEqual(['10.0.0.1', nameOf('real')]);
  expect(await dns.find(nameOf('six'), 'AAAA')).toEqual(['fd00::1']);
  await alias('four', '10.0.0.4');
  await alias('four', 'outside.example.test', 'b');
  expect(await dns.ask(nameOf('four'), 'AAAA')).toMatchObject({ rcode: 'NOERROR', answers: [] });
  await alias('four', nameOf('six'), 'c');
  expect(await dns.find(nameOf('four'), 'AAAA')).toEqual(['fd00::1', nameOf('six')]);
});
