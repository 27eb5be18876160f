import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pino } from 'pino';
import { expect, onTestFinished, vi } from 'vitest';
import { readConfiguration } from '../../../../../src/agent/config/read-configuration.ts';
import { HostAgent } from '../../../../../src/agent/host-agent.ts';
import type { HostedResult } from '../../../../../src/shared/model/nodes/hosted.ts';
import { temporaryDirectory } from '../../../../agent/forward/bench.ts';
import { freePorts } from '../../../../harness/cluster.ts';
import { patienceMs } from '../../../../harness/wait-for.ts';
import { type HttpAnswer, send } from '../../http.ts';
import { bearer, type MemberApis } from '../member-apis.ts';

export type Request = readonly [method: string, path: string, json?: object];

export function ask(
  url: string,
  token: string | undefined,
  [method, path, json]: Request,
  headers = {},
): Promise<HttpAnswer> {
  return send(url, { method, path: `/v1${path}`, json, headers: { ...(token && bearer(token)), ...headers } });
}

export async function succeed<T>(...request: Parameters<typeof ask>): Promise<T> {
  const { status, text, body } = await ask(...request);
  expect(status, `${request[2][1]}: ${text}`).toBeLessThan(300);
  return body as T;
}

/** Starts a real agent, waits until its node is listed, and returns its URL. */
export async function startAgent(member: string, node: string, token?: string): Promise<string> {
  const [port] = await freePorts(1);
  const directory = temporaryDirectory();
  const settings = `node_name = "${node}", advertise_addr = "127.0.0.1", ports { http = ${port}, dns = -1 }`;
  writeFileSync(join(directory, 'agent.hcl'), settings);
  const readConfig = () => readConfiguration({ directories: [directory] });
  const [config, dataDirectory, log] = [await readConfig(), temporaryDirectory(), pino({ level: 'silent' })];
  const agent = new HostAgent({ urls: [member], token: () => token, config, readConfig, dataDirectory, log });
  await agent.start();
  onTestFinished(() => agent.stop());
  const isListed = async () =>
    expect((await ask(member, token, ['GET', `/health/node/${node}`])).text).toContain('passing');
  await vi.waitFor(isListed, { timeout: patienceMs, interval: 10 });
  return `http://127.0.0.1:${port}`;
}

export function hosting(name: string, service: object | null = null, more: object = {}): Request {
  return [
    'PUT',
    '/agent/hosted',
    { node: { name, address: '127.0.0.1', meta: {}, version: '1.0.0' }, service, checks: [], ...more },
  ];
}

export const program = (name: string, id = 'program') => ({ name, id, version: '1.0.0', interfaces: { CLI: name } });
export const claimId = 'a-claim-id-that-has-leaked';

/** A node with one thing of each kind. Its service, its lock and its locked key all have the name of the node. */
export interface Machine {
  readonly name: string;
  readonly token: string;
  /** The URL of its agent, or else that of the member. */
  readonly url: string;
  readonly nodeId: string;
  readonly hostedId: string;
  readonly session: string;
  readonly leaderToken: number | undefined;
}

let machines = 0;

/** Without a running agent, nothing renews or repairs the machine's state, so every change of that state shows. */
export async function furnish(apis: MemberApis, runsAgent = false): Promise<Machine> {
  const name = `host-${++machines}`;
  const token = await apis.secured.create(name, { node: name, write: ['host-*'], write_keys: [''] });
  const url = runsAgent ? await startAgent(apis.url, name, token) : apis.url;
  const write = <T>(...request: Request) => succeed<T>(url, token, request);
  const service = { ID: 'hosted', Name: name, Port: 80 };
  if (runsAgent) await write('PUT', '/agent/service/register', service);
  else for (const each of [null, service]) await write<HostedResult>(...hosting(name, each));
  await write('PUT', '/agent/service/register', {
    ID: 'consul',
    Name: name,
    Port: 81,
    Check: { CheckID: 'ttl', TTL: '60s', Status: 'passing' },
  });
  await write('POST', '/services', { ...program(name), candidate: true });
  await write('PUT', `/locks/${name}/claims/${claimId}`, { ttl: 60 });
  const { ID: session } = await write<{ ID: string }>('PUT', '/session/create', { TTL: '60s' });
  expect(await write('PUT', `/kv/${name}/leader?acquire=${session}`, {})).toBe(true);
  const records = await recordsOf(apis, name);
  const find = (prefix: string) => records.find(({ id }) => id.startsWith(prefix));
  const [nodeId = '', hostedId = ''] = [find(name)?.id, find('hosted')?.id];
  return { name, token, url, nodeId, hostedId, session, leaderToken: find('program')?.leader_token };
}

async function recordsOf({ registry }: MemberApis, name: string) {
  const [nodes, services] = [await registry.getInstances('manifest-agent', {}), await registry.getInstances(name, {})];
  return [...nodes.value.filter(({ metadata }) => metadata.manifest_node === name), ...services.value];
}

export async function stateOf(apis: MemberApis, { name, token }: Machine): Promise<unknown[]> {
  const paths = [`/session/node/${name}`, `/kv/${name}/?recurse`, `/locks?name=${name}`, `/health/node/${name}`];
  return Promise.all([recordsOf(apis, name), ...paths.map((path) => succeed(apis.url, token, ['GET', path]))]);
}
