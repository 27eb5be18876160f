import { expect, onTestFinished, test, vi } from 'vitest';
import { nameChecks } from '../../../../src/cli/cluster/name-checks.ts';
import { MemoryFiles } from '../../../../src/consensus/storage/memory-files.ts';
import type { InstanceRecord } from '../../../../src/shared/replicated/records.ts';
import { ConsulApi } from '../../../../src/sync/consul/consul-api.ts';
import { call } from '../../../harness/rest.ts';
import { useVirtualTime } from '../../../virtual-time.ts';
import { startSecured } from '../../security/secured.ts';
import { startMember } from '../dns/dns-member.ts';

useVirtualTime();

const [orders, payments] = ['订单服务', '支付服务'];
const hashed = expect.stringMatching(/^-----[\da-f]{12}$/);
const node = { name: 'host', address: '127.0.0.60', meta: {}, version: '1.0.0' };

async function start(files = new MemoryFiles()) {
  const started = await startMember(async () => ({ status: 'passing', output: '' }), files);
  let stopping: Promise<unknown> | undefined;
  const stop = async () => {
    stopping ??= started.stop();
    await stopping;
  };
  onTestFinished(stop);
  const read = async (path: string) => (await call(started.url, 'GET', `/v1/${path}`)).body;
  const put = async (path: string, body?: object) =>
    expect((await call(started.url, 'PUT', `/v1/${path}`, body)).status).toBe(200);
  const add = (Name: string, ID: string, Status = 'passing') =>
    put('agent/service/register', { Name, ID, Address: '127.0.0.1', Port: 9, Check: { TTL: '10m', Status } });
  const namesOf = async (consulName: string) => {
    const listed: InstanceRecord[] = await read('services');
    return [...new Set(listed.filter((each) => each.consul_name === consulName).map(({ name }) => name))];
  };
  const found = async (name: string) =>
    (await read(`catalog/service/${encodeURIComponent(name)}`)).map(
      ({ ServiceID }: { ServiceID: string }) => ServiceID,
    );
  return { ...started, stop, read, put, add, namesOf, found };
}

test('names without Latin letters are different services, with their own verdicts', async () => {
  const { add, put, read, namesOf, found, url } = await start();
  expect(await found(orders)).toEqual([]);
  await add(orders, 'o', 'critical');
  await add(payments, 'p');
  await put('agent/hosted', { node, service: { Name: payments, ID: 'hosted', Port: 9 }, checks: [] });
  const [ofOrders, ofPayments] = [await namesOf(orders), await namesOf(payments)];
  expect([ofOrders, ofPayments]).toEqual([['----'], [hashed]]);
  expect([await found(orders), (await found(payments)).sort()]).toEqual([['o'], ['hosted', 'p']]);
  await put('agent/check/fail/service:p');
  await put('agent/check/pass/service:o');
  expect(await read(`services/${ofOrders}/instances`)).toMatchObject([{ status: 'up' }]);
  expect((await read('overview')).problems.map(({ service }: { service: string }) => service)).toEqual(ofPayments);
  expect(await nameChecks(new ConsulApi([url], {}, ''))).toEqual([]);
});

test('services that register at the same time get different names, and their instances get the same', async () => {
  const { add, namesOf } = await start();
  await Promise.all([add(orders, 'o1'), add(payments, 'p1'), add(orders, 'o2'), add(payments, 'p2')]);
  const names = [await namesOf(orders), await namesOf(payments)];
  expect(names.sort((one, other) => one.join().length - other.join().length)).toEqual([['----'], [hashed]]);
});

test('a dependency on the only service without Latin letters is found', async () => {
  const { add, put, read } = await start();
  await add(orders, 'o');
  await put('agent/service/register', { Name: 'front', Port: 9, Meta: { dependencies: orders } });
  expect((await read('overview')).problems).toEqual([]);
});

test('a name with Latin letters gets a hash only if another service has its native name', async () => {
  const { add, namesOf, found } = await start();
  await add('订单-api', 'o');
  await add('支付-api', 'p');
  await add('订单-API', 'o2');
  expect(await namesOf('订单-api')).toEqual(['---api']);
  expect(await namesOf('支付-api')).toEqual([expect.stringMatching(/^---api-[\da-f]{12}$/)]);
  expect(await found('支付-api')).toEqual(['p']);
});

test('a stored service keeps its name, even for new instances and through a restart of its only one', async () => {
  const files = new MemoryFiles();
  const old = await start(files);
  // Old data has such a service under its usual native name.
  vi.spyOn(old.member.registry.compat, 'listedNameOf').mockReturnValue('----');
  await old.add(orders, 'o');
  expect(await old.namesOf(orders)).toEqual(['----']);
  await old.stop();

  const { add, put, namesOf, found, clock } = await start(files);
  await add(orders, 'o');
  await put('agent/service/deregister/o');
  await clock.advance(30_000);
  await add(orders, 'o2');
  await add(payments, 'p');
  await add(orders, 'o3');
  expect([await namesOf(orders), await namesOf(payments)]).toEqual([['----'], [hashed]]);
  expect([await found(orders), await found(payments)]).toEqual([['o2', 'o3'], ['p']]);
});

test('a token for only the name without a hash still registers its service', async () => {
  const member = await startSecured({});
  onTestFinished(() => member.stop());
  const register = async (right: string) => {
    const token = await member.create(`of-${right}`, { write: [right] });
    return (await member.ask(token, 'PUT', '/v1/agent/service/register', { Name: orders, Port: 9 })).status;
  };
  expect([await register('web'), await register('----')]).toEqual([403, 200]);
});
