import { Resolver } from 'node:dns/promises';
import { setImmediate } from 'node:timers/promises';
import dnsPacket from 'dns-packet';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { readOptions } from '../../../../src/server/config/options.ts';
import { systemClock } from '../../../../src/shared/base/runtime/system-facilities.ts';
import { patienceMs } from '../../../harness/wait-for.ts';
import { MemoryCluster } from '../../../member/memory-cluster.ts';
import { decode, edns, framed, queryOf, responsesOn, serveDns, startMember } from './dns-member.ts';

let registry: Awaited<ReturnType<typeof startMember>>;
let dns: Awaited<ReturnType<typeof serveDns>>;

const [small, large] = ['small.service.manifest', 'large.service.manifest'];
const addresses = Array.from({ length: 1_000 }, (_, i) => `10.0.${i >> 8}.${i & 0xff}`).sort();

beforeAll(async () => {
  registry = await startMember();
  dns = await serveDns(registry.member);
  await registry.register('small', 'only', '10.0.0.1:80');
  const tagsOf = (i: number) => ({ metadata: { tags: i < 50 ? ['fifty'] : [] } });
  for (const [i, address] of addresses.entries())
    await registry.register('large', `i-${i}`, `${address}:80`, tagsOf(i));
});

afterAll(async () => {
  await dns.close();
  await registry.stop();
});

describe('the size of a response', () => {
  test.each([
    ['without EDNS', [], 512],
    ['that announces too little', [edns({ udpPayloadSize: 100 })], 512],
    ['that announces 800', [edns({ udpPayloadSize: 800 })], 800],
    ['that announces 4,096', [edns()], 1_232],
  ])('over UDP to a client %s is limited, and the TC flag shows truncation', async (_, additionals, limit) => {
    for (const type of ['A', 'SRV']) {
      const packet = await dns.send([queryOf(large, type, { additionals })]);
      expect(packet.length).toBeLessThanOrEqual(limit);
      expect(packet.length).toBeGreaterThan(limit - 46);
      expect(decode(packet)).toMatchObject({ rcode: 'NOERROR', flag_tc: true });
    }
  });

  test('has no TC if all answers fit', async () => {
    const { flag_tc, answers } = await dns.ask(`fifty.${large}`, 'A', { additionals: [edns()] });
    expect([flag_tc, answers?.length]).toEqual([false, 50]);
  });

  test('lets 1,000 instances reach the resolver of Node.js, which changes to TCP', async () => {
    const resolver = new Resolver({ timeout: patienceMs });
    resolver.setServers([`127.0.0.1:${dns.port}`]);
    expect((await resolver.resolve4(large)).sort()).toEqual(addresses);
    const targets = (await resolver.resolveSrv(large)).map(({ name }) => name);
    expect(targets.map((name) => Buffer.from(name.slice(0, 8), 'hex').join('.')).sort()).toEqual(addresses);
  });

  test('over TCP leaves each additional address with its own target', async () => {
    const [response] = await responsesOn(dns.connect().end(framed(queryOf(large, 'SRV'))));
    expect([response?.flag_tc, response?.answers?.length]).toEqual([false, 1_000]);
    expect(response?.additionals?.length).toBeGreaterThan(300);
    for (const record of response?.additionals ?? []) {
      expect(record).toMatchObject({ data: Buffer.from(record.name.slice(0, 8), 'hex').join('.') });
    }
  });
});

describe('EDNS', () => {
  test('is in the response only if it is in the query, with its DO bit and without its options', async () => {
    expect((await dns.ask(small)).additionals).toEqual([]);
    for (const flags of [0, dnsPacket.DNSSEC_OK]) {
      const additionals = [edns({ flags, options: [{ code: 10, data: Buffer.alloc(8) }] })];
      expect((await dns.ask(small, 'A', { additionals })).additionals).toMatchObject([
        { type: 'OPT', udpPayloadSize: 1_232, extendedRcode: 0, flags, options: [] },
      ]);
    }
  });

  test('of a later version gets BADVERS', async () => {
    expect(await dns.ask(small, 'A', { additionals: [edns({ ednsVersion: 1 })] })).toMatchObject({
      answers: [],
      additionals: [{ extendedRcode: 1, ednsVersion: 0 }],
    });
    expect((await dns.ask(small, 'A', { additionals: [edns()] })).additionals).toMatchObject([{ extendedRcode: 0 }]);
  });
});

describe('one TCP connection', () => {
  const ids = [1, 2, 3];
  const queries = Buffer.concat(ids.map((id) => framed(queryOf(small, 'A', { id }))));
  const expected = ids.map((id) => ({ id, answers: [{ data: '10.0.0.1' }] }));

  test('carries several queries in one write', async () => {
    expect(await responsesOn(dns.connect().end(queries))).toMatchObject(expected);
  });

  test('carries queries that arrive byte by byte', async () => {
    const socket = dns.connect();
    for (const byte of queries) {
      await new Promise((written) => socket.write(Buffer.of(byte), written));
      await setImmediate();
    }
    expect(await responsesOn(socket.end())).toMatchObject(expected);
  });

  test('continues after a malformed query', async () => {
    const bytes = Buffer.concat([framed(queryOf(small).subarray(0, 20)), queries]);
    expect(await responsesOn(dns.connect().end(bytes))).toMatchObject([{ rcode: 'FORMERR' }, ...expected]);
  });

  test.each([
    ['an empty message', Buffer.of(0, 0)],
    ['a length that no query has', Buffer.from('GET / HTTP/1.1\r\n\r\n')],
  ])('is closed after %s', async (_, bytes) => {
    const socket = dns.connect();
    socket.write(Buffer.concat([queries, bytes]));
    expect(await responsesOn(socket)).toMatchObject(expected);
  });
});

describe('a packet that is not served', () => {
  const query = queryOf(small);
  const withName = (...bytes: number[]) => Buffer.concat([query.subarray(0, 12), Buffer.of(...bytes, 0, 1, 0, 1)]);
  const question = { name: small, type: 'A' } as const;

  test.each([
    ['another zone', queryOf('example.test'), 'REFUSED'],
    ['the root', queryOf('.', 'NS'), 'REFUSED'],
    ['a zone transfer', queryOf('manifest', 'AXFR'), 'REFUSED'],
    ['another class', queryOf('', '', { questions: [{ ...question, class: 'CH' }] }), 'REFUSED'],
    ['an update', queryOf('manifest', 'SOA', { flags: 5 << 11 }), 'NOTIMP'],
    ['no question', queryOf('', '', { questions: [] }), 'FORMERR'],
    ['two questions', queryOf('', '', { questions: [question, question] }), 'FORMERR'],
    ['only a header', query.subarray(0, 12), 'FORMERR'],
    ['half a name', query.subarray(0, 20), 'FORMERR'],
    ['no class', query.subarray(0, -2), 'FORMERR'],
    ['a name that points to itself', withName(0xc0, 12), 'FORMERR'],
    ['a label of 64 bytes', withName(64, ...Buffer.alloc(64, 'x'), 0), 'FORMERR'],
    ['a name of more than 255 bytes', queryOf(`${'abcdefg.'.repeat(30)}${small}`), 'FORMERR'],
    ['two records of EDNS', queryOf(small, 'A', { additionals: [edns(), edns()] }), 'FORMERR'],
    ['half a record of EDNS', queryOf(small, 'A', { additionals: [edns()] }).subarray(0, -4), 'FORMERR'],
    ['more than 4,096 bytes', Buffer.concat([query, Buffer.alloc(4_096)]), 'FORMERR'],
  ])('with %s gets a refusal that is no longer than itself', async (_, packet, rcode) => {
    const response = await dns.send([packet]);
    expect(decode(response)).toMatchObject({ id: 7, type: 'response', rcode, flag_aa: false, answers: [] });
    expect(response.length).toBeLessThanOrEqual(packet.length);
  });

  test.each([
    ['another opcode', { flags: 2 << 11 }, 'NOTIMP'],
    ['an update', { flags: 5 << 11, authorities: Array(5).fill({ type: 'A', name: 'a', data: '10.0.0.1' }) }, 'NOTIMP'],
    ['no question', { questions: [] }, 'FORMERR'],
    ['two questions', { questions: [question, question] }, 'FORMERR'],
  ])('with %s gets an OPT record only if it has one', async (_, more, rcode) => {
    expect(await dns.ask(small, 'A', more)).toMatchObject({ rcode, additionals: [] });
    const response = await dns.ask(small, 'A', { ...more, additionals: [edns({ flags: 1 << 15 })] });
    expect(response).toMatchObject({ rcode, additionals: [{ type: 'OPT', flag_do: true }] });
  });

  test('gets no response if it is one, or has no whole header', async () => {
    const ignored = [queryOf(small, 'A', { type: 'response' }), query.subarray(0, 11), Buffer.alloc(0)];
    expect(decode(await dns.send([...ignored, queryOf(small, 'A', { id: 8 })])).id).toBe(8);
  });
});

describe('dns-allow', () => {
  test('refuses clients of other networks, over UDP and TCP', async () => {
    const limited = await serveDns(registry.member, ['127.0.0.2/31']);
    onTestFinished(limited.close);
    for (const [from, expected] of [
      ['127.0.0.3', { rcode: 'NOERROR', answers: [{ data: '10.0.0.1' }] }],
      ['127.0.0.4', { rcode: 'REFUSED', answers: [] }],
    ] as const) {
      expect(decode(await limited.send([queryOf(small)], from))).toMatchObject(expected);
      expect(await responsesOn(limited.connect(from).end(framed(queryOf(small))))).toMatchObject([expected]);
    }
  });

  test('is required if reads need a token', () => {
    const closed = { anonymous: 'none', 'auth-token': 'a-token-that-only-this-test-knows' };
    const read = (more: object) => readOptions({ flags: { ...closed, ...more }, environment: {} });
    expect(read({}).dnsPort).toBeNull();
    expect(() => read({ 'dns-port': '8600' })).toThrow(/DNS has no tokens.*--dns-allow/);
    expect(read({ 'dns-port': '8600', 'dns-allow': '10.0.0.0/8' }).dnsAllow).toBe('10.0.0.0/8');
    expect(() => read({ 'dns-port': '8600', 'dns-allow': '10.0.0.0/33' })).toThrow(/dns-allow/);
  });
});

describe('a member that cannot know the instances', () => {
  async function serve(cluster: MemoryCluster) {
    await cluster.start('a');
    const alone = await serveDns(cluster.member('a'));
    onTestFinished(() => alone.close().then(() => cluster.stop()));
    return alone;
  }

  test('returns SERVFAIL before its cluster is founded, and does not wait as long as for other requests', async () => {
    const alone = await serve(new MemoryCluster({ leaderWaitMs: 600_000, requestTimeoutMs: 600_000 }, systemClock));
    expect(await alone.ask(small)).toMatchObject({ rcode: 'SERVFAIL', flag_aa: false, authorities: [] });
  });

  test('returns SERVFAIL after a restart, until it has caught up', async () => {
    const cluster = new MemoryCluster();
    await cluster.start();
    await cluster.leader();
    await cluster.member('a').registry.list({});
    await cluster.stop();
    const restarted = await serve(cluster);
    expect(await restarted.find(small)).toBe('SERVFAIL');
    await cluster.start('b', 'c');
    await expect.poll(() => restarted.find(small)).toBe('NXDOMAIN');
  });
});
