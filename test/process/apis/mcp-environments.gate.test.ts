/** `chora-manifest mcp` follows the table and the order of settings in docs/environments-reference.md. */

import { StdioClientTransport } from '@modelcontextprotocol/client/stdio';
import { beforeAll, expect, test } from 'vitest';
import { readHostEnvironment } from '../../../src/agent/host-environment.ts';
import { startForwarder } from '../../agent/forward/bench.ts';
import { fastProgram } from '../../harness/cluster.ts';
import { type MemberApis, startMemberApis } from '../../server/api/access/member-apis.ts';
import { connectAgent } from '../../server/api/mcp/agent.ts';

const preview = 'pr-1-on-staging';
let apis: MemberApis;

const register = (name: string, environment: string, metadata: object = {}) =>
  apis.registry.register({
    name,
    id: environment,
    version: '1.0.0',
    interfaces: { REST: 'http://10.0.0.1:80' },
    metadata: { environment, ...metadata },
    permanent: true,
  });

beforeAll(async () => {
  apis = await startMemberApis({}, 'read');
  for (const environment of ['production', 'staging', preview]) await register('web', environment);
  await register('db', 'production');
  await register('mail', 'production', { manifest_shared: true });
  await register('tool', 'staging', { dependencies: ['web'] });
  return () => apis.stop();
});

/** Each text is an environment. */
interface Settings {
  readonly variable?: string;
  readonly token?: string;
  readonly host?: string;
  readonly hasGateway?: boolean;
}

let tokens = 0;

async function startCommand({ variable, token, host, hasGateway }: Settings, revision?: string) {
  const url = hasGateway ? apis.gateway : apis.url;
  const environment = readHostEnvironment({ MANIFEST_ENVIRONMENT: host }, () => {});
  const rights = { write: ['*'], environments: [token] };
  const env = {
    MANIFEST_URL: host ? `http://127.0.0.1:${(await startForwarder([{ url }], { environment })).port}` : url,
    ...(variable && { MANIFEST_ENVIRONMENT: variable }),
    ...(token && { MANIFEST_AUTH_TOKEN: await apis.secured.create(`token-${++tokens}`, rights) }),
  };
  const args = [fastProgram(), 'mcp'];
  return connectAgent(new StdioClientTransport({ command: process.execPath, args, env }), revision);
}

const inStaging = { web: 'staging', db: undefined, mail: 'production', tool: 'staging' };
const inPreview = { ...inStaging, web: preview };
const inProduction = { web: 'production', db: 'production', mail: 'production', tool: undefined };

test.each<[Settings, Record<string, string | undefined>]>([
  [{}, { ...inProduction, tool: 'staging' }],
  [{ variable: 'staging' }, inStaging],
  [{ variable: 'production' }, inProduction],
  [{ variable: preview }, inPreview],
  [{ host: 'staging' }, inStaging],
  [{ host: 'production' }, inProduction],
  [{ token: preview }, inPreview],
  [{ token: 'staging' }, inStaging],
  [{ variable: preview, host: 'staging' }, inPreview],
  [{ variable: 'staging', host: 'production' }, inStaging],
  [{ variable: 'staging', token: preview }, inStaging],
  [{ variable: 'staging', token: preview, hasGateway: true }, inStaging],
])('with %j, an agent gets the instances %j', async (settings, expected) => {
  const { ask } = await startCommand(settings);
  for (const [service, id] of Object.entries(expected)) {
    const awaited = await ask('wait_for', { service, timeout_seconds: 0 });
    const { services } = await ask('find_capability', { task: service, version: '1.0.0' });
    const found = services.find((each: { service: string }) => each.service === service);
    expect([awaited.ready, awaited.id, found?.id], service).toEqual([id !== undefined, id, id]);
  }
});

test('the argument of a tool replaces the variable', async () => {
  const { ask } = await startCommand({ variable: 'staging' });
  expect(await ask('wait_for', { service: 'db', environment: 'production' })).toMatchObject({ id: 'production' });
});

test.each(['staging', preview])('in %s, the tools give the same results as those of a member', async (variable) => {
  const overHttp = await connectAgent(`${apis.url}/mcp`, undefined, { 'x-manifest-environment': variable });
  const { ask } = await startCommand({ variable });
  for (const [tool, input] of [
    ['find_capability', { task: 'db' }],
    ['wait_for', { service: 'db', timeout_seconds: 0 }],
    ['list_services', {}],
    ['get_service', { service: 'web' }],
    ['what_breaks', { service: 'web' }],
    ['list_changes', { service: 'web' }],
    ['why', { service: 'web' }],
  ] as const)
    expect(await ask(tool, input), tool).toEqual(await overHttp.ask(tool, input));
});

test('an agent in a preview is notified of changes in that preview', async () => {
  const { client, updates } = await startCommand({ variable: preview }, '2025-11-25');
  const uri = 'manifest://services/late';
  await client.subscribeResource({ uri });
  // The beginning of the watch can cause one notification, so a second one shows a change.
  let count = 0;
  const change = async () => {
    await register('late', preview, { description: `Change ${++count}` });
    return updates.filter((each) => each.uri === uri).length;
  };
  await expect.poll(change, { interval: 200 }).toBeGreaterThan(1);
});

test('the command does not start with a misspelled environment', async () => {
  await expect(startCommand({ variable: 'stagging' })).rejects.toThrow();
});
