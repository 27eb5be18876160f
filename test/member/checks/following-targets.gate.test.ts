import { expect, onTestFinished, test } from 'vitest';
import { ManifestClient } from '../../../src/client/index.ts';
import type { ServedOptions } from '../../../src/shared/model/service.ts';
import { TargetRule } from '../../../src/shared/probes/target-rule.ts';
import type { Check, CheckBody } from '../../../src/shared/replicated/checks/checks.ts';
import { endpointOf } from '../../../src/shared/replicated/endpoints.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { startMember } from '../../server/api/dns/dns-member.ts';

const key = { name: 'web', id: 'web' };
const at = (host: string) => ({
  REST: `http://${host}:81/api`,
  gRPC: `${host}:82`,
  MCP: `http://${host}:83/mcp?v=2`,
});
const from = (address: string, hasToken = false) => ({ source: { address, hasToken, isProxy: false } });
const operator = from('10.0.9.9', true);

/** The probes apply the real target rule, and connect to nothing. Only the host 10.0.0.3 is dead. */
async function start() {
  const rule = new TargetRule([]);
  const judge = ({ target }: Check, registrant: Parameters<TargetRule['judge']>[1]) => {
    const host = endpointOf(target)?.host ?? '';
    return rule.judge({ host, address: host, membersOnPort: [] }, registrant);
  };
  const running = await startMember(async (check, registrant) => {
    if (typeof judge(check, registrant) !== 'string') return { status: 'critical', output: 'not allowed' };
    return {
      status: check.target.includes('10.0.0.3') ? 'critical' : 'passing',
      output: endpointOf(check.target)?.host ?? '',
    };
  });
  running.probes.vet = async (check, registrant) => judge(check, registrant);
  onTestFinished(running.stop);
  const { registry } = running.member;
  const instance = async () => (await registry.getInstances('web', {}, {})).value[0];
  return {
    ...running,
    add(checks: readonly CheckBody[], options: ServedOptions = operator, host = '10.0.0.1') {
      const rare = checks.map((check) => ({ ...check, interval: 86_400 }));
      return registry.register(
        { ...key, version: '1.0.0', interfaces: at(host), permanent: true, checks: rare },
        options,
      );
    },
    update: (interfaces: object, options: ServedOptions = operator) => registry.update({ ...key, interfaces }, options),
    targets: async () => (await instance())?.checks?.map(({ target }) => target),
    untilOutputs: (...outputs: string[]) =>
      expect.poll(async () => (await instance())?.checks?.map(({ output }) => output)).toEqual(outputs),
    instance,
  };
}

test('healthy: explicit targets stay, and are still probed', async () => {
  const { add, update, targets, untilOutputs } = await start();
  await add([
    { type: 'tcp', target: '10.0.0.1:99' },
    { type: 'http', target: 'http://10.0.0.1:81/up' },
    { type: 'grpc', target: '10.0.0.1:82' },
  ]);
  await update(at('10.0.0.2'));
  expect(await targets()).toEqual(['10.0.0.1:99', 'http://10.0.0.1:81/up', '10.0.0.1:82']);
  await untilOutputs('10.0.0.1', '10.0.0.1', '10.0.0.1');
});

test('healthy: a check stays if its interface is removed, and anybody can update another interface', async () => {
  const { add, update, targets } = await start();
  await add([{ type: 'http', target: '/up' }]);
  await update({ gRPC: '10.0.0.2:82' }, from('10.0.0.7'));
  await update({ REST: null });
  expect(await targets()).toEqual(['http://10.0.0.1:81/up']);
});

test('derived targets follow, and are probed at once', async () => {
  const { add, update, targets, untilOutputs, instance, member } = await start();
  const derived: CheckBody[] = [
    { type: 'http' },
    { type: 'http', target: '/up?a=1' },
    { type: 'tcp' },
    { type: 'grpc' },
    { type: 'mcp' },
  ];
  const { lease_id } = await add([...derived, { type: 'tcp', target: '10.0.0.1:99' }]);
  await untilOutputs(...Array(6).fill('10.0.0.1'));
  const { revision } = await update(at('10.0.0.3'));
  expect(await targets()).toEqual([
    ...['http://10.0.0.3:81/api', 'http://10.0.0.3:81/up?a=1', '10.0.0.3:81', '10.0.0.3:82'],
    ...['http://10.0.0.3:83/mcp?v=2', '10.0.0.1:99'],
  ]);
  await untilOutputs(...Array(5).fill('10.0.0.3'), '10.0.0.1');
  expect(await instance()).toMatchObject({ status: 'unhealthy', lease_id });
  for await (const event of member.registry.watch({ from: revision - 1 })) {
    if (event.type !== 'updated') continue;
    expect(event.record.changed).toEqual(['interfaces', 'checks']);
    break;
  }
  await update(at('10.0.0.2'));
  await untilOutputs(...Array(5).fill('10.0.0.2'), '10.0.0.1');
  expect((await instance())?.status).toBe('up');
});

test('without a token, an update can move a target only to its sender', async () => {
  const { add, update, untilOutputs } = await start();
  await add([{ type: 'http' }, { type: 'grpc' }], from('10.0.0.1'));
  for (const host of ['10.0.0.5', '10.0.0.1']) {
    const refused = update({ REST: `http://${host}:22` }, from('10.0.0.2'));
    await expect(refused).rejects.toMatchObject({ code: 'validation_error', field: 'checks.0.target' });
  }
  await update({ REST: 'http://10.0.0.2:81' }, from('10.0.0.2'));
  await untilOutputs('10.0.0.2', '10.0.0.1');
});

test.each<CheckBody>([
  { type: 'http', target: '/up', headers: { Authorization: 'Bearer s3cret' } },
  { type: 'http', method: 'POST', body: 'password=s3cret' },
  { type: 'http', target: '/up?token=s3cret' },
  { type: 'mcp', headers: { 'X-Key': 's3cret' } },
])('secrets follow another port, but neither another host nor a loss of TLS: %j', async (check) => {
  const { add, update, targets, untilOutputs } = await start();
  const origins = async () => (await targets())?.map((target) => new URL(target).origin);
  const moveTo = (origin: string) => update({ REST: origin, MCP: origin });
  await add([check]);
  await moveTo('https://10.0.0.1:91');
  for (const origin of ['https://10.0.0.2:91', 'http://10.0.0.1:91']) {
    await expect(moveTo(origin)).rejects.toMatchObject({ code: 'validation_error', field: 'checks.0.target' });
  }
  expect(await origins()).toEqual(['https://10.0.0.1:91']);
  await add([check], operator, '10.0.0.2');
  await untilOutputs('10.0.0.2');
});

test("a token in the interface's query stays behind when the interface moves", async () => {
  const { add, update, targets } = await start();
  await add([{ type: 'http' }]);
  await update({ REST: 'http://10.0.0.1:81/?token=s3cret' });
  await update({ REST: 'http://10.0.0.2:81/' });
  expect(await targets()).toEqual(['http://10.0.0.2:81/']);
});

test('a loopback interface keeps meaning the machine that has registered it', async () => {
  const { add, update, targets } = await start();
  await add([{ type: 'http', target: '/up' }], from('10.0.0.1'), '127.0.0.1');
  await update({ REST: 'http://127.0.0.1:91' }, from('10.0.0.1'));
  expect(await targets()).toEqual(['http://10.0.0.1:91/up']);
});

test('a kept instance registers again with the targets that it had', async () => {
  const { url, member, probes, targets } = await start();
  probes.vet = async () => 'allowed';
  const client = new ManifestClient(url);
  onTestFinished(() => client.close());
  const checks: CheckBody[] = [{ type: 'http', target: '/up' }, { type: 'mcp' }, { type: 'ttl' }];
  const kept = await client.keepRegistered(
    { ...key, version: '1.0.0', interfaces: at('10.0.0.1'), checks },
    { intervalMs: 20 },
  );
  await kept.update({ interfaces: { REST: 'http://10.0.0.2:81', MCP: null } });
  await member.registry.deregister(key);
  await waitFor(() => kept.reregistrations || undefined, { what: 'the registration' });
  await kept.update({ interfaces: { REST: 'http://10.0.0.4:81' } });
  expect(await targets()).toEqual(['http://10.0.0.4:81/up', 'http://10.0.0.1:83/mcp?v=2', '']);
  await kept.stop();
});
