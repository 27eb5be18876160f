import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect } from 'node:net';
import dnsPacket from 'dns-packet';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { ManifestClient } from '../../../src/client/index.ts';
import { decode, edns, framed, queryOf, responsesOn, serveDns, startMember } from '../../server/api/dns/dns-member.ts';
import { askDns, scriptedMember, send, startForwarder } from './bench.ts';

let member: Awaited<ReturnType<typeof startMember>>;

beforeAll(async () => {
  member = await startMember();
  await member.register('db', 'one', '10.0.0.7:5432');
  await Promise.all(Array.from({ length: 40 }, (_, at) => member.register('web', `web-${at}`, `10.0.1.${at}:80`)));
});

afterAll(() => member.stop());

test('passes a guarded drain and the drain of a node to a member, and returns its refusals', async () => {
  const { port } = await startForwarder([member]);
  const client = new ManifestClient(`http://127.0.0.1:${port}`, { discover: false });
  onTestFinished(() => client.close());
  await expect(client.setMaintenance({ name: 'db', id: 'one', draining: true, min_up: 1 })).rejects.toMatchObject({
    code: 'too_few_instances',
    details: { service: 'db', impossible: true },
  });
  await expect(client.setNodeMaintenance({ node: 'db-9', draining: true })).rejects.toMatchObject({
    code: 'service_not_found',
    field: 'node',
  });
});

test('passes expect to a member', async () => {
  const { port } = await startForwarder([member]);
  const client = new ManifestClient(`http://127.0.0.1:${port}`, { discover: false });
  onTestFinished(() => client.close());
  expect(await client.expect({ name: 'web', count: 40 })).toMatchObject({ count: 40, serving: 40 });
});

describe('DNS', () => {
  test.each([
    ['Db.Service.CONSUL', 'A', {}],
    ['db.service.manifest', 'SRV', { additionals: [edns()], flags: dnsPacket.RECURSION_DESIRED }],
    ['none.service.consul', 'A', { additionals: [edns()] }],
    ['example.com', 'A', {}],
  ])('gives the same response to %s %s as the DNS port of a member', async (name, type, more) => {
    const [agent, direct] = [await startForwarder([member]), await serveDns(member.member)];
    onTestFinished(direct.close);
    const query = queryOf(name, type, more);
    expect(await askDns(agent.dnsPort, query)).toEqual(await askDns(direct.port, query));
  });

  test('shortens a long response over UDP, and sends all of it over TCP', async () => {
    const { dnsPort } = await startForwarder([member]);
    const query = queryOf('web.service.consul', 'SRV');
    const short = await askDns(dnsPort, query);
    expect([short.flag_tc, short.bytes <= 512, short.answers?.length !== 0]).toEqual([false, true, true]);
    const responses = await responsesOn(
      connect(dnsPort, '127.0.0.1').end(Buffer.concat([framed(query), framed(query)])),
    );
    expect(responses.map(({ answers }) => answers?.length)).toEqual([40, 40]);
  });

  test('serves another domain', async () => {
    const { dnsPort } = await startForwarder([member], { domain: 'dc.example' });
    const { answers, additionals } = await askDns(dnsPort, queryOf('db.service.dc.example', 'SRV'));
    const target = expect.stringMatching(/\.dc\.example$/);
    expect(answers).toMatchObject([{ name: 'db.service.dc.example', data: { port: 5432, target } }]);
    expect(additionals).toMatchObject([{ name: target, data: '10.0.0.7' }]);
  });

  test('answers from memory in under a second while the members are silent, but never names a leader', async () => {
    const first = await startForwarder([member]);
    const [known, leader] = [
      queryOf('web.service.consul', 'A', { additionals: [edns()] }),
      queryOf('leader.db.service.consul'),
    ];
    for (const query of [known, leader]) await askDns(first.dnsPort, query);
    await first.stop();
    const silent = Object.assign(await scriptedMember(), { state: 'silent' });
    const { time, dnsPort } = await startForwarder([silent], { dataDirectory: first.dataDirectory });
    const { answers = [] } = await time.until(askDns(dnsPort, known));
    expect(new Set(answers.map((answer) => 'data' in answer && answer.data)).size).toBe(40);
    expect(time.nowMs).toBeLessThan(1_000);
    expect((await time.until(askDns(dnsPort, leader))).rcode).toBe('SERVFAIL');
  });

  test('sends other names to the first recursor that responds', async () => {
    const [silent, working] = [createSocket('udp4'), createSocket('udp4')];
    working.on('message', (packet, from) => {
      const answers = [{ type: 'A' as const, name: 'example.com', data: '192.0.2.1' }];
      working.send(dnsPacket.encode({ ...decode(packet), type: 'response', answers }), from.port, from.address);
    });
    for (const socket of [silent, working]) {
      await once(socket.bind(0, '127.0.0.1'), 'listening');
      onTestFinished(() => void socket.close());
    }
    const recursors = [silent, working].map((socket) => ({ host: '127.0.0.1', port: socket.address().port }));
    const { time, dnsPort } = await startForwarder([member], { recursors });
    const response = await time.until(askDns(dnsPort, queryOf('example.com')));
    expect(response).toMatchObject({ id: 7, flag_ra: true, answers: [{ data: '192.0.2.1' }] });
  });

  test("adds the recursor's address to the alias of a service with a host name", async () => {
    const recursor = createSocket('udp4').on('message', (packet, from) => {
      const answers = [{ type: 'A' as const, name: decode(packet).questions?.[0]?.name ?? '', data: '192.0.2.1' }];
      recursor.send(dnsPacket.encode({ ...decode(packet), type: 'response', answers }), from.port, from.address);
    });
    await once(recursor.bind(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void recursor.close());
    await member.register('managed', 'one', 'db.example.test:5432');
    const { dnsPort } = await startForwarder([member], {
      recursors: [{ host: '127.0.0.1', port: recursor.address().port }],
    });
    expect((await askDns(dnsPort, queryOf('managed.service.consul'))).answers).toMatchObject([
      { type: 'CNAME', data: 'db.example.test' },
      { type: 'A', name: 'db.example.test', data: '192.0.2.1' },
    ]);
  });

  test('over HTTP refuses what is no query', async () => {
    const { status, text } = await send(Number(new URL(member.url).port), '/v1/dns-query?dns=abc');
    expect([status, JSON.parse(text).field]).toEqual([400, 'dns']);
  });
});

test("the web UI can write keys at the agent's origin", async () => {
  const { port, send } = await startForwarder([member]);
  const headers = { origin: `http://127.0.0.1:${port}` };
  expect((await send('/v1/kv/colour', { method: 'PUT', headers, body: 'blue' })).text).toBe('true');
  expect((await send('/v1/kv/colour?raw')).text).toBe('blue');
});

test('a write of a key whose response is lost takes effect once', async () => {
  const losing = await scriptedMember(async (request) => {
    const { url = '', headers } = request;
    await send(Number(new URL(member.url).port), url, {
      method: 'PUT',
      headers,
      body: (await request.toArray()).join(''),
    });
    request.socket.destroy();
  });
  const agent = await startForwarder([losing, member]);
  expect((await agent.send('/v1/kv/once?cas=0', { method: 'PUT', body: '1' })).text).toBe('true');
  expect(losing.requests).toHaveLength(1);
});

test('the health report of a member, and a refusal with 500, reach the caller at once', async () => {
  const { send } = await startForwarder([member]);
  expect(JSON.parse((await send('/v1/health')).text).status).toBe('healthy');
  expect(await send('/v1/kv/a?dc=other')).toMatchObject({ status: 500, text: expect.stringContaining('No path') });
});
