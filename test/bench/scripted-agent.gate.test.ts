import { expect, test } from 'vitest';
import { instancesOf, nodeOf } from '../../scripts/bench/consul/simulated-agent.ts';
import { ScriptedAgent, type Send } from '../../scripts/bench/scripted-agent.ts';
import { confirmationPath } from '../../src/shared/model/nodes/confirmations.ts';
import type { HostedInstance } from '../../src/shared/model/nodes/hosted.ts';
import { RestartingMember } from '../agent/services/restarting-member.ts';
import { inFile, TestHost } from '../agent/services/test-host.ts';
import { call, type RestAnswer } from '../harness/rest.ts';
import { useVirtualTime } from '../virtual-time.ts';

useVirtualTime();

const node = nodeOf(7);
const names = ['api', 'db', 'web'];

/** Replaces what differs between any two agents: the leases, the claim, and the order of the instances in a batch. */
function comparable(key: string, value: unknown): unknown {
  if (key === 'lease_id') return typeof value;
  if (key === 'claim') return Object(value).id.length;
  return key === 'instances' ? [...(value as { id: string }[])].sort((a, b) => a.id.localeCompare(b.id)) : value;
}

/** Returns a member, and a function that records each request and sends it to that member. */
async function startRecorded(isOlder: boolean) {
  const member = await RestartingMember.start();
  const requests: unknown[] = [];
  const send: Send = async (method, path, body): Promise<RestAnswer> => {
    requests.push({ method, path, body: body && JSON.parse(JSON.stringify(body, comparable)) });
    if (isOlder && path === confirmationPath) return { status: 501, headers: {}, body: 'Not supported.' };
    return call(member.current.url, method, path, body);
  };
  return { member, requests, send };
}

async function recordRealAgent(isOlder: boolean): Promise<unknown[]> {
  const { member, requests, send } = await startRecorded(isOlder);
  const services = names.map((name, at) => {
    const Check = { HTTP: `http://localhost:${9_000 + at}/health`, Interval: '10s' };
    return inFile({ ID: name, Name: name, Port: 9_000 + at, Tags: ['production'], Check });
  });
  const host = new TestHost(null, {
    nodeName: node.name,
    address: node.address,
    nodeMeta: node.meta,
    services,
    tokens: {},
  });
  host.relay = ({ method, path, body }) => send(method as 'PUT', path, body as object);
  host.probe = async ({ options }) => ({ status: 'passing', output: `HTTP GET ${options.target}: 200 OK Output: ok` });
  await host.start();
  // The first results have arrived by then, and the next heartbeat is less than 5 s away.
  await host.pass(20);
  await member.restart();
  requests.length = 0;
  await host.pass(5);
  return requests;
}

async function recordScriptedAgent(isOlder: boolean): Promise<unknown[]> {
  const { member, requests, send } = await startRecorded(isOlder);
  const [ofNode, ...services] = instancesOf(names, node).values();
  const agent = new ScriptedAgent(send, ofNode as HostedInstance, services);
  await agent.register();
  await member.restart();
  requests.length = 0;
  await agent.recover();
  return requests;
}

test.each([
  { members: 'current', isOlder: false, count: 4 },
  { members: 'older', isOlder: true, count: 7 },
])("after a restart of $members members, the benchmark's agent sends what the real one sends", async (each) => {
  const real = await recordRealAgent(each.isOlder);
  expect(await recordScriptedAgent(each.isOlder)).toEqual(real);
  expect(real).toHaveLength(each.count);
});
