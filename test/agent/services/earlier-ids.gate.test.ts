import { afterAll, beforeAll, expect, test } from 'vitest';
import { adminToken, type Secured, startSecured } from '../../server/security/secured.ts';
import { type Entry, HostWithDefaults, tcp } from './hosts-with-defaults.ts';
import { inFile } from './test-host.ts';

let member: Secured;

beforeAll(async () => {
  member = await startSecured();
});

afterAll(() => member.stop());

const oneId: Entry = { check: tcp, oneIdPerAddress: true };

/** Starts a host on which the id `first` is registered. */
async function started(entries: readonly Entry[] = [oneId], first: object = {}): Promise<HostWithDefaults> {
  const host = await new HostWithDefaults(member, entries).start();
  await host.register('first', first);
  return host;
}

async function setDrain(host: HostWithDefaults, id: string, body: object): Promise<void> {
  const path = `/v1/services/${host.name}/${(await host.recordOf(id)).id}/maintenance`;
  expect((await member.ask(adminToken, 'PATCH', path, body)).status).toBe(200);
}

const worker = { Meta: { manifest_server: 'web-1' } };

test.each([
  ['the setting is absent', [{ check: tcp }], {}, {}],
  ['a longer prefix turns the setting off', [oneId, { name: 'app*', oneIdPerAddress: false }], {}, {}],
  ['the ports differ', [oneId], {}, { Port: 81 }],
  ['the addresses differ', [oneId], {}, { Address: '10.0.0.8' }],
  ['the names differ', [oneId], {}, { Name: 'other' }],
  ['the environments differ', [oneId], {}, { Meta: { environment: 'staging' } }],
  ['they have no port', [oneId], { Port: 0 }, { Port: 0 }],
  ['they are workers of one server', [oneId], worker, worker],
])('two ids stay if %s', async (_, entries, first, second) => {
  const host = await started(entries, first);
  await host.register('second', second);
  expect(await host.listed()).toEqual(['first', 'second']);
});

test('a new id replaces no service from a file', async () => {
  const host = new HostWithDefaults(member, [oneId]);
  host.config = { ...host.config, services: [inFile({ ID: 'file', Name: host.name, Port: 80 })] };
  await host.start();
  await host.register('second');
  expect(await host.listed()).toEqual(['file', 'second']);
});

test('a new id replaces all earlier ids before its response, and takes over the id of their check', async () => {
  const Check = { CheckID: 'alive', TTL: '1h', Status: 'passing' };
  const host = await started([], { Check });
  await host.register('second', { Address: host.config.address });
  await host.reloadWith(oneId);
  expect(await host.listed()).toEqual(['first', 'second']);
  expect(await host.register('third', { Check })).toBe(200);
  expect([await host.listed(), await host.passing()]).toEqual([['third'], ['third']]);
  const { changes } = await host.atMember(`history?service=${host.name}&type=deregistered`);
  expect(changes).toMatchObject(Array(2).fill({ reason: 'a new id has taken its address' }));
});

test.each(['respond', 'are down'])('a token without the right replaces no id while the members %s', async (state) => {
  const host = await started();
  if (state === 'are down') host.member = null;
  await host.register('second', {}, 'an-unknown-token');
  host.member = member;
  await host.pass(35);
  expect(await host.passing()).toEqual(['first']);
});

test('a new id inherits the maintenance, even of the last process that min_up would protect', async () => {
  const host = await started();
  await host.put('service/maintenance/first?enable=true&reason=repair');
  await host.reloadWith({ ...oneId, meta: { min_up: '1' } });
  await host.register('second');
  expect([await host.listed(), await host.passing()]).toEqual([['second'], []]);
  expect(await host.get('checks')).toMatchObject({ '_service_maintenance:second': { Notes: 'repair' } });
  await host.put('service/maintenance/second?enable=false');
  expect(await host.passing()).toEqual(['second']);
});

test('a new id does not inherit the maintenance with which an operator has hidden an older id', async () => {
  const host = await started([]);
  await host.put('service/maintenance/first?enable=true');
  await host.register('second');
  await host.reloadWith(oneId);
  await host.register('third');
  expect(await host.passing()).toEqual(['third']);
});

test("a new id inherits an operator's drain, until the operator undoes it", async () => {
  const host = await started([{ ...oneId, meta: { min_up: '1' } }]);
  await setDrain(host, 'first', { draining: true, force: true });
  await host.register('second');
  expect([await host.listed(), await host.passing()]).toEqual([['second'], []]);
  await setDrain(host, 'second', { draining: false });
  expect(await host.passing()).toEqual(['second']);
});

test("an operator's drain reaches the last of several ids that arrive in an outage, through a restart of the agent", async () => {
  const host = await started();
  await setDrain(host, 'first', { draining: true });
  host.member = null;
  await host.register('second');
  await host.register('third');
  await host.restart();
  host.member = member;
  await host.pass(10);
  expect([await host.listed(), await host.passing()]).toEqual([['third'], []]);
});

test('the end of a restart returns the new id to traffic', async () => {
  const host = await started();
  await setDrain(host, 'first', { draining: true, restart: true, run: { id: 'one' } });
  await host.register('second');
  expect([await host.listed(), await host.passing()]).toEqual([['second'], []]);
  await setDrain(host, 'second', { draining: false, restart: true, run: { id: 'one' } });
  expect(await host.passing()).toEqual(['second']);
});
