/** Plants a secret in each address, in the metadata and in each field of a check, and sends every request of every API. */

import { expect, test } from 'vitest';
import { waitFor } from '../harness/wait-for.ts';
import { SimulatedRandom } from '../simulation/random.ts';
import { type HttpRequest, sendHttp } from './channels.ts';
import { type Life, region } from './history.ts';
import { routes } from './routes.ts';
import { sendWrite, startSite } from './site.ts';

const secret = 'hush0hush';
const withQuery = `http://10.1.0.1:80/up?full=1&token=${secret}`;
const output = `no login at postgres://app:${secret}@db/shop`;
const interfaces = {
  REST: `http://10.1.0.1:80/api?v=2&api_key=${secret}`,
  gRPC: `grpc://app:${secret}@10.1.0.1:81`,
  MCP: `https://10.1.0.1:82/mcp?access_token=${secret}`,
  SQL: `postgres://app:${secret}@10.1.0.1:5432/shop`,
  CLI: `shop --password=${secret}`,
};
const Meta = { dsn: interfaces.SQL };
const metadata = { ...Meta, description: `Handles invoices at ${interfaces.MCP}`, pools: [{ url: interfaces.gRPC }] };
const checks = [
  { type: 'http', target: withQuery, method: 'POST', headers: { 'X-Key': secret }, body: secret },
  { id: 'ping', type: 'http', target: `http://10.1.0.1:80/ping/${secret}X7kQ2mZ9` },
  { type: 'mcp', headers: { Authorization: `Bearer ${secret}` } },
];
const native = { name: 'web', id: 'web-1', version: '1.0.0', interfaces, metadata, checks, permanent: true };
const Definition = {
  HTTP: withQuery.replace('//', `//app:${secret}@`),
  Interval: '1s',
  Header: { Key: [secret] },
  Body: secret,
};
const Check = { CheckID: 'up', Name: withQuery, Notes: output };
const ofConsul = {
  Address: `app:${secret}@10.1.0.2`,
  Port: 80,
  Meta,
  TaggedAddresses: { wan: { Address: interfaces.SQL, Port: 1 } },
};
const put = (path: string, body?: unknown): HttpRequest => ({ method: 'PUT', path: `/v1/${path}`, body });

const writes: readonly HttpRequest[] = [
  { method: 'POST', path: '/v1/services', body: native },
  { method: 'PATCH', path: '/v1/services/web/web-1', body: { interfaces: { SQL: `${interfaces.SQL}2` } } },
  { method: 'POST', path: '/v1/services', body: { ...native, name: 'gone', id: 'gone-1', permanent: false } },
  {
    method: 'POST',
    path: `/v1/sources/${region}/changes`,
    body: { in_sync: true, put: [{ name: 'web', id: `${region}-1`, version: '1.0.0', interfaces, metadata }] },
  },
  put('agent/service/register?agent=10.1.0.2', {
    Name: 'shop',
    ID: 'shop-1',
    ...ofConsul,
    Check: { ...Check, ...Definition },
  }),
  put('catalog/register', {
    ...{ Node: 'rds', Address: '10.1.0.3', NodeMeta: Meta, Service: { ID: 'db-1', Service: 'db', Port: 80, Meta } },
    Checks: [
      { ...Check, Definition },
      { ...Check, CheckID: 'own', ServiceID: 'db-1', Definition },
    ],
  }),
];

const lives = [
  { name: 'web', id: 'web-1', address: '10.1.0.1' },
  { name: 'gone', id: 'gone-1', address: '10.1.0.1' },
  { name: 'shop', id: 'shop-1', address: '10.1.0.2' },
  { name: 'db', id: 'db-1', address: '10.1.0.3', node: 'rds' },
  { name: 'hosted', id: 'hosted-1', address: '127.0.0.1', node: 'host-a' },
].map((life) => ({ kind: 'permanent', tag: 'a', version: '1.0.0', colour: 'app', ...life }) as Life);

test('no response to a reader has a secret', async () => {
  // The members store the output of a probe as it is, like an output that an earlier release has stored.
  const probe = async () => ({ status: 'critical', output }) as const;
  const site = await startSite({ rights: [{}], hasJwt: false, flags: {}, probe });
  const { admin, viewer } = site.tokens;
  const responses: [string, unknown][] = [];
  for (const write of writes) responses.push([write.path, await site.write(write)]);
  const host = await site.startHost('host-a');
  const hosted = { Name: 'hosted', ID: 'hosted-1', ...ofConsul, Check: { ...Check, TTL: '1h' } };
  await sendWrite(host, admin, put('agent/service/register', hosted));
  await sendWrite(host, admin, put('agent/check/update/up', { Status: 'warning', Output: output }));
  const read = async (path: string, entrance = site.member) =>
    (await sendHttp(entrance, viewer, { method: 'GET', path: `/v1/${path}` })).body;
  await waitFor(
    async () => {
      await site.advance(5_000);
      return JSON.stringify(await read('history?service=gone')).includes('"expired"') || undefined;
    },
    { timeoutMs: 60_000, what: 'the removal of the instance that fails its checks' },
  );

  const random = new SimulatedRandom('secrets');
  for (const life of lives) {
    for (const query of [{}, { service: life.name, grouped: 'true', consul: 'true', datacenter: '*' }]) {
      for (const route of routes.filter(({ operation }) => operation.right === 'read')) {
        const request = route.probe({ life, node: life.node ?? life.address, query, labels: [], random });
        for (const entrance of route.entrances)
          responses.push([`${route.title} at the ${entrance}`, await request.send(site[entrance], viewer)]);
      }
    }
  }
  for (const path of ['services', 'checks', 'service/hosted-1', 'health/service/id/hosted-1'])
    responses.push([`the agent's ${path}`, await read(`agent/${path}`, host)]);
  const { registry } = site;
  for (const start of [{ initial: true, consul: true }, { from: (await read('history')).changes.at(-1).revision }]) {
    for await (const event of registry.watch(start)) {
      responses.push(['a watch', event]);
      if (event.type === 'synced' || event.type === 'expired') break;
    }
  }

  const leaks = responses.filter(([, response]) => JSON.stringify(response).includes(secret));
  expect([...new Set(leaks.map(([title]) => title))]).toEqual([]);
  expect(JSON.stringify(responses)).toContain('no login at postgres://app:(hidden)@db/shop');
  expect((await read('services/web/instances'))[0].interfaces.REST).toBe('http://10.1.0.1:80/api?v=2&api_key=(hidden)');
  // A hit would let a reader guess a secret letter by letter.
  expect(await read('search?q=app:h')).toEqual([]);
  expect(await read('search?q=app:')).not.toEqual([]);
});

test('no refusal repeats a secret', async () => {
  const site = await startSite({ rights: [{}], hasJwt: false, flags: {} });
  const mistakes = [
    { interfaces: { REST: `app:${secret}@web:80` } },
    { interfaces: { gRPC: `ftp://app:${secret}@web:80` } },
    { interfaces: [interfaces.SQL] },
    { checks: checks[0] },
    { checks: [{ type: 'http', headers: { 'X-Key': `${secret}\n` } }] },
    { checks: [{ type: 'http', headers: secret }] },
    { checks: [{ type: 'http', body: { secret } }] },
    { checks: [{ type: 'http', target: Definition.HTTP }] },
    { checks: [{ type: 'tcp', target: withQuery }] },
  ];
  const requests = [
    ...mistakes.map((mistake) => ({ method: 'POST', path: '/v1/services', body: { ...native, ...mistake } })),
    put('agent/service/register', { Name: 'a', Check: { ...Definition, Header: { Key: [`${secret}\n`] } } }),
    put('agent/service/register', { Name: 'a', Check: { ...Definition, Header: { Key: secret } } }),
    put('catalog/register', { Node: 'a', Address: interfaces.SQL }),
  ];
  for (const request of requests) {
    const { status, body } = await sendHttp(site.member, site.tokens.admin, request);
    expect(status, JSON.stringify(request)).toBe(400);
    expect(JSON.stringify(body)).not.toContain(secret);
  }
});
