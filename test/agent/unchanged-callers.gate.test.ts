import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../harness/cluster.ts';
import { startMember } from '../server/api/dns/dns-member.ts';
import { directoryWith } from './config/directories.ts';
import { startAgent } from './whole-agent.ts';

const put = (url: string, body?: object) => fetch(url, { method: 'PUT', body: body ? JSON.stringify(body) : null });
const read = async (url: string) => JSON.parse(await (await fetch(url)).text());
const idsOf = (entries: { Service: { ID: string } }[]) => entries.map(({ Service }) => Service.ID).join();

async function startHost(settings: object) {
  const [http] = await freePorts(1);
  const { memberPort, reloadWith } = await startAgent({ ports: { http }, ...settings });
  const [agent, member] = [http, memberPort].map((port) => `http://127.0.0.1:${port}/v1`) as [string, string];
  const register = async (ID: string, Status: string, more: object = {}) => {
    const service = { ID, Name: 'Rate', Port: ID.charCodeAt(0), Check: { TTL: '10m', Status }, ...more };
    expect((await put(`${agent}/agent/service/register`, service)).status).toBe(200);
  };
  const listed = async (query = '', at = agent) => idsOf(await read(`${at}/health/service/Rate${query}`));
  return { agent, member, register, listed, reloadWith };
}

describe('hide_failed', () => {
  const hiding = { service_defaults: [{ name: 'ra*', hide_failed: true }] };

  test('omits failed instances only from a lookup that does not mention passing', async () => {
    const { agent, member, register, listed, reloadWith } = await startHost(hiding);
    for (const [id, status] of Object.entries({ a: 'passing', b: 'warning', c: 'critical' }))
      await register(id, status);
    const queries = ['', '?consistent', '?stale', '?passing=false', '?passing'];
    expect(await Promise.all(queries.map((query) => listed(query)))).toEqual(['a,b', 'a,b', 'a,b', 'a,b,c', 'a']);
    expect((await fetch(`${agent}/health/service/Rate`)).headers.get('x-manifest-hidden')).toBe('1');
    expect(await listed('', member)).toBe('a,b,c');
    for (const path of ['catalog/service', 'health/checks'])
      expect(await read(`${agent}/${path}/Rate`)).toHaveLength(3);
    await reloadWith({ service_defaults: [{ name: 'rate', hide_failed: false }] });
    expect(await listed()).toBe('a,b,c');
  });

  test('falls back to healthy instances in maintenance, and then to all instances', async () => {
    const { agent, register, listed } = await startHost(hiding);
    for (const [id, status] of Object.entries({ a: 'passing', b: 'passing', c: 'critical' }))
      await register(id, status);
    await put(`${agent}/agent/service/maintenance/b?enable=true`);
    await expect.poll(() => listed()).toBe('a');
    const index = (await fetch(`${agent}/health/service/Rate`)).headers.get('x-consul-index');
    const waiting = listed(`?index=${index}`);
    await put(`${agent}/agent/check/fail/service:a`);
    expect(await waiting).toBe('b');
    await put(`${agent}/agent/check/fail/service:b`);
    await expect.poll(() => listed()).toBe('a,b,c');
  });

  test('filters a long response that the agent would otherwise compress and stream', async () => {
    const { register, listed } = await startHost(hiding);
    const Meta = Object.fromEntries(Array.from({ length: 6 }, (_, at) => [`key${at}`, 'x'.repeat(500)]));
    for (const id of 'abcdefghijklmnopqrstuvwxy') await register(id, id === 'y' ? 'passing' : 'critical', { Meta });
    expect(await listed('?consistent')).toBe('y');
  });

  test('does not apply to the watches in files, which can also follow checks', async () => {
    const directory = directoryWith({});
    const watch = (name: string, fields: object) => ({ ...fields, handler: `cat > ${join(directory, name)}` });
    const watches = [
      watch('service', { type: 'service', service: 'Rate' }),
      watch('checks', { type: 'checks', service: 'Rate' }),
      watch('critical', { type: 'checks', state: 'critical' }),
    ];
    const { register } = await startHost({ ...hiding, watches });
    await register('a', 'passing');
    await register('b', 'critical');
    const seen = (name: string) => JSON.parse(readFileSync(join(directory, name), 'utf8'));
    await expect.poll(() => idsOf(seen('service'))).toBe('a,b');
    await expect.poll(() => seen('checks')).toMatchObject([{ Status: 'passing' }, { Status: 'critical' }]);
    await expect.poll(() => seen('critical')).toMatchObject([{ CheckID: 'service:b' }]);
  });
});

describe('h2ping', () => {
  test('runs from a default and from a registration, and leaves the interface as it is', async () => {
    const server = createServer().listen(0, '127.0.0.1');
    await once(server, 'listening');
    onTestFinished(() => void server.close());
    const { port } = server.address() as AddressInfo;
    const check = { type: 'h2ping', h2ping_use_tls: false, interval: '1s' };
    const { member, register } = await startHost({ service_defaults: [{ name: 'rate', check }] });
    const ping = { H2PING: `127.0.0.1:${port}`, Interval: '1s' };
    await register('a', '', { Port: port, Check: undefined });
    await register('b', '', { Check: { ...ping, H2PingUseTLS: false } });
    await register('c', '', { Check: ping });
    const passing = { Type: 'h2ping', Status: 'passing', Output: 'HTTP2 ping was successful' };
    const withTls = { Type: 'h2ping', Status: 'critical', Output: expect.stringContaining('TLS') };
    await expect.poll(() => read(`${member}/health/checks/Rate`)).toMatchObject([passing, passing, withTls]);
    const records: { interfaces: object }[] = await read(`${member}/services/rate/instances`);
    expect(records.flatMap(({ interfaces }) => Object.keys(interfaces))).toEqual(['TCP', 'TCP', 'TCP']);
  });

  test('is accepted on each path', async () => {
    const probed: object[] = [];
    const probe = async (check: object) => ({ status: 'passing' as const, output: String(probed.push(check)) });
    const member = await startMember(probe);
    onTestFinished(member.stop);
    const json = { 'content-type': 'application/json' };
    const send = (method: string, path: string, body: object) =>
      fetch(`${member.url}/v1/${path}`, { method, headers: json, body: JSON.stringify(body) });
    const interfaces = { REST: 'http://127.0.0.1:1', gRPC: '127.0.0.1:2' };
    const responses = [
      await send('POST', 'services', { name: 'a', version: '1.0.0', interfaces, checks: [{ type: 'h2ping' }] }),
      await send('PUT', 'agent/service/register', { Name: 'b', Check: { H2PING: '127.0.0.1:3', Interval: '1s' } }),
      await send('PUT', 'agent/hosted', {
        node: { name: 'web-4', address: '127.0.0.1', meta: {}, version: '1.0.0' },
        service: null,
        checks: [{ id: 'c', name: 'c', notes: '', kind: 'h2ping', status: 'passing', output: '', of_node: true }],
      }),
    ];
    expect(responses.map(({ ok }) => ok)).toEqual([true, true, true]);
    await expect.poll(() => probed).toContainEqual(expect.objectContaining({ type: 'h2ping', target: '127.0.0.1:2' }));
    await expect.poll(() => probed).toContainEqual(expect.objectContaining({ target: '127.0.0.1:3', tls: true }));
  });
});
