import { once } from 'node:events';
import { utimesSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { hostedPath } from '../../../src/shared/model/nodes/hosted.ts';
import { isDefaultCheck, keysFromDefaults } from '../../../src/shared/replicated/nodes/service-defaults.ts';
import { ScriptedEngine } from '../../harness/scripted-engine.ts';
import { type Secured, startSecured } from '../../server/security/secured.ts';
import { type Entry, HostWithDefaults, tcp } from './hosts-with-defaults.ts';

let member: Secured;

beforeAll(async () => {
  member = await startSecured();
});

afterAll(() => member.stop());

const started = (...entries: readonly Entry[]) => new HostWithDefaults(member, entries).start();

test.each([[[]], [[{ name: 'other*', check: tcp, meta: { min_up: '1' } }]]])(
  'sends a registration as the program wrote it if the defaults are %j',
  async (entries) => {
    const host = await started(...entries);
    const service = { id: 'a', name: host.name, port: 80, meta: { b: '1', a: '2' } };
    await host.put('service/register', service);
    await host.pass(2);
    const sent = host.sent.filter(({ path, body }) => path === hostedPath && Object(body).service);
    expect(sent.map(({ body }) => JSON.stringify([Object(body).service, Object(body).checks]))).toEqual([
      JSON.stringify([service, []]),
    ]);
  },
);

test("the program's values win, then an exact name, then the longest prefix, and the record marks the defaults", async () => {
  const host = await started();
  const metaOf = (text: string, ...keys: string[]) => Object.fromEntries(keys.map((key) => [key, text]));
  await host.register('a', { Name: host.name.toUpperCase(), Meta: metaOf('own', 'w') });
  const before = await host.get('service/a');
  await host.reloadWith(
    { name: host.name, meta: metaOf('exact', 'w', 'x') },
    { name: `${host.name}*`, meta: metaOf('long', 'w', 'x', 'y'), check: { ...tcp, type: 'http', path: '/up' } },
    { name: 'a*', meta: metaOf('short', 'w', 'x', 'y', 'z'), check: tcp },
  );
  await host.pass(1);
  const record = await host.recordOf('a');
  expect(record.metadata).toMatchObject({ w: 'own', x: 'exact', y: 'long', z: 'short' });
  expect(keysFromDefaults(record)).toEqual(['x', 'y', 'z']);
  expect(record.checks?.filter(isDefaultCheck)).toMatchObject([{ id: 'service_defaults:a', status: 'passing' }]);
  expect([...host.probed]).toEqual(['http://10.0.0.7/up']);
  expect(await host.get('service/a')).toEqual(before);

  await host.reloadWith();
  const plain = await host.recordOf('a');
  expect([plain.metadata.x, keysFromDefaults(plain), plain.checks?.some(isDefaultCheck)]).toEqual([
    undefined,
    [],
    false,
  ]);
});

test('a default min_up guards a maintenance, also while no member responds', async () => {
  const host = await started({ meta: { min_up: '1' } });
  await host.register('a');
  const drain = () => host.send('PUT', 'service/maintenance/a?enable=true');
  expect((await drain()).body).toContain('needs 1');
  host.member = null;
  expect((await drain()).body).toContain('declares min_up');
});

test('a service that cannot get its defaults is registered without them, with a warning', async () => {
  const host = await started({ check: { ...tcp, type: 'http' }, meta: { team: 'shop' } });
  const Meta = Object.fromEntries(Array.from({ length: 64 }, (_, at) => [`k${at}`, '']));
  await host.register('full', { Meta, Port: 0 });
  await host.register('odd', { Address: '10.0.0.9/admin?' });
  await host.pass(2);
  expect([await host.passing(), [...host.probed]]).toEqual([['full', 'odd'], []]);
  expect(host.warnings).toEqual(Array(2).fill('a service cannot get its defaults'));
});

describe('a default check', () => {
  test.each([
    [tcp, { Address: 'db.example' }, ['db.example:80']],
    [{ ...tcp, type: 'https', path: '/up?full' }, { Address: '[fd00::1]' }, ['https://[fd00::1]:80/up?full']],
    [{ ...tcp, type: 'grpc', path: '/shop.Cart' }, { Address: 'fd00::1' }, ['[fd00::1]:80/shop.Cart']],
    [{ type: 'none' }, {}, []],
    [tcp, { Port: 0 }, []],
    [tcp, { Check: { TTL: '1h', Status: 'passing' } }, []],
  ] as const)('%j of the service %j probes %j', async (check, service, targets) => {
    const host = await started({ check: tcp }, { name: 'app*', check });
    await host.register('a', service);
    await host.pass(2);
    expect([await host.passing(), [...host.probed]]).toEqual([['a'], targets]);
  });

  test('passes before its first probe, fails with its process, and keeps failing through an edit and a restart', async () => {
    const host = await started();
    await host.register('a');
    await host.reloadWith({ check: tcp });
    expect([await host.passing(), [...host.probed]]).toEqual([['a'], []]);
    host.isAlive = false;
    await host.pass(2);
    expect(await host.passing()).toEqual([]);
    expect((await host.send('GET', 'health/service/id/a')).status).toBe(503);
    await host.reloadWith({ check: { ...tcp, type: 'http' } });
    expect(await host.passing()).toEqual([]);
    await host.restart();
    expect(await host.passing()).toEqual([]);
    host.isAlive = true;
    await host.pass(2);
    expect(await host.passing()).toEqual(['a']);
  });

  test('gives way to a check that the program adds later, and cannot be deregistered', async () => {
    const host = await started({ check: tcp });
    await host.register('a');
    expect((await host.send('PUT', 'check/deregister/service_defaults:a')).body).toContain('Change that setting');
    await host.put('check/register', { Name: 'own', ServiceID: 'a', TTL: '1h' });
    expect(Object.keys(await host.statuses()).sort()).toEqual(['own', 'serfHealth']);
    await host.put('check/deregister/own');
    expect(Object.keys(await host.statuses()).sort()).toEqual(['serfHealth', 'service_defaults:a']);
  });

  test('follows the address of the node', async () => {
    const host = await started({ check: tcp });
    await host.register('a');
    host.address = '10.0.0.61';
    await host.pass(2);
    host.probed.clear();
    await host.pass(1);
    expect([...host.probed]).toEqual(['10.0.0.61:80']);
  });

  test('does not keep its service through a reboot', async () => {
    const host = await started({ check: tcp });
    await host.register('a');
    await host.register('checked', { Check: { TTL: '1h' } });
    await host.pass(1);
    host.isRebooted = true;
    await host.restart();
    expect(await host.listed()).toEqual(['checked']);
  });

  const removing = { ...tcp, type: 'grpc', interval: '10s', deregister_critical_service_after: '1m' } as const;

  test.each([0, 600])('deregisters only a service that has passed it, also after a stop of %i s', async (seconds) => {
    const host = await started({ check: removing });
    await host.register('crashed');
    await host.pass(1);
    host.isAlive = false;
    await host.register('udp', { Port: 53 });
    await host.pass(1);
    await host.services.stop();
    const stoppedAt = new Date(Date.now() - seconds * 1_000);
    utimesSync(join(host.directory.path, 'services.json'), stoppedAt, stoppedAt);
    await host.start();
    await host.pass(65);
    expect(await host.listed()).toEqual(['udp']);
  });

  test('deregisters no service after an edit that the service has never passed', async () => {
    const host = await started({ check: removing });
    await host.register('a');
    await host.pass(1);
    host.isAlive = false;
    await host.reloadWith({ check: { ...removing, grpc_use_tls: true } });
    await host.pass(65);
    expect([await host.listed(), await host.passing()]).toEqual([['a'], []]);
  });

  test('shows nothing of the response', async () => {
    const server = createServer((_, response) => response.writeHead(500).end('private'));
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void server.close());
    const host = new HostWithDefaults(member, [{ check: { ...tcp, type: 'http' } }]);
    host.probe = undefined;
    await host.start();
    await host.register('a', { Address: '127.0.0.1', Port: (server.address() as AddressInfo).port });
    await host.pass(1);
    const output = async () => (await host.get('checks'))['service_defaults:a'].Output;
    await expect.poll(output).toContain('500');
    expect(await output()).not.toContain('private');
  });
});

test('a container gets the default meta, and keeps the check of its engine', async () => {
  const [host, engine] = [new HostWithDefaults(member, [{ check: tcp, meta: { team: 'shop' } }]), new ScriptedEngine()];
  host.containers = { engine };
  engine.start(host.name);
  await host.start();
  await host.pass(2);
  const [{ Service, Checks }] = await host.atMember(`health/service/${host.name}`);
  expect([Service.Port > 0, Service.Meta.team]).toEqual([true, 'shop']);
  expect(Checks.map(({ CheckID }: { CheckID: string }) => CheckID.split(':')[0])).toEqual(['serfHealth', 'container']);
});
