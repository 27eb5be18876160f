import { expect, test } from 'vitest';
import { NoMemberError } from '../../../src/agent/member-link.ts';
import { type HostedCheck, hostedPath } from '../../../src/shared/model/nodes/hosted.ts';
import { call } from '../../harness/rest.ts';
import { useVirtualTime } from '../../virtual-time.ts';
import { RestartingMember } from './restarting-member.ts';
import { ScriptedHost, type ServiceState } from './scripted-host.ts';

useVirtualTime();

const node = { name: 'host-1', address: '10.0.0.7', meta: {}, version: '1.0.0' };

function webWith(result: Partial<HostedCheck> = {}, maintenance: string | null = null): ServiceState {
  const check: HostedCheck = {
    ...{ id: 'ready', name: 'ready', notes: '', kind: 'script' },
    ...{ status: 'passing', output: 'ok', of_node: false },
  };
  return { service: { ID: 'web', Name: 'web', Port: 80 }, checks: [{ ...check, ...result }], maintenance };
}

/** Lets the write of `first` go unanswered, and reach the member only after the member has accepted `second`. */
async function overtake(first: ServiceState, second: ServiceState) {
  const member = await RestartingMember.start();
  const host = new ScriptedHost(member, node);
  await host.set('web', webWith());
  host.intercept = ({ path }) => {
    if (path === hostedPath) throw new NoMemberError('No member has responded in time.');
    return undefined;
  };
  await host.set('web', first);
  const late = host.sentTo(hostedPath).at(-1)?.body;
  host.intercept = () => undefined;
  await host.set('web', second);
  await host.pass(2);
  await call(member.current.url, 'PUT', hostedPath, late);
  host.sent.length = 0;
  const listed = async () => {
    const { value } = await member.current.member.registry.getInstances('web', {});
    return value.map(({ status, draining }) => (draining ? 'draining' : status));
  };
  return { host, listed };
}

test.each([
  ['the end of a maintenance', webWith({}, 'disk'), webWith(), 'draining', 'up'],
  ['a maintenance', webWith(), webWith({}, 'disk'), 'up', 'draining'],
  ['a failure', webWith(), webWith({ status: 'critical' }), 'up', 'unhealthy'],
  ['a recovery', webWith({ status: 'critical' }), webWith(), 'unhealthy', 'up'],
])('the agent repeats %s that a late write has undone, and only once', async (_title, first, second, undone, right) => {
  const { host, listed } = await overtake(first, second);
  expect(await listed()).toEqual([undone]);
  await host.pass(10);
  expect(await listed()).toEqual([right]);
  await host.pass(30);
  expect(host.sentTo(hostedPath)).toHaveLength(1);
});

test('a further write does not cancel the repetition', async () => {
  const { host } = await overtake(webWith({}, 'disk'), webWith());
  await host.set('web', webWith({ status: 'warning' }));
  await host.pass(10);
  expect(host.sentTo(hostedPath)).toHaveLength(2);
});

test('the agent repeats no write that differs from the late one only in an output', async () => {
  const { host } = await overtake(webWith({ output: 'fine' }), webWith());
  await host.pass(30);
  expect(host.sentTo(hostedPath)).toEqual([]);
});
