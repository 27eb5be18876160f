import { beforeAll, expect, test, vi } from 'vitest';
import { TestHost } from '../../../../agent/services/test-host.ts';
import { patienceMs } from '../../../../harness/wait-for.ts';
import { adminToken } from '../../../security/secured.ts';
import { type MemberApis, startMemberApis } from '../member-apis.ts';
import { ask, furnish, type Request, startAgent, succeed } from './hosts.ts';

let apis: MemberApis;

beforeAll(async () => {
  apis = await startMemberApis({ operator: { admin: true } });
  return () => apis.stop();
});

test("only a caller's own token creates or ends the sessions of another live node through an agent", async () => {
  const agent = await startAgent(
    apis.url,
    'lender',
    await apis.secured.create('lent', { write: ['*'], write_keys: [''] }),
  );
  const { name, session } = await furnish(apis);
  const requests: Request[] = [
    ['PUT', '/session/create', { Node: name }],
    ['PUT', `/session/destroy/${session}`],
  ];
  for (const request of requests) {
    expect(await ask(agent, undefined, request)).toMatchObject({
      status: 403,
      text: expect.stringContaining('is alive'),
    });
    await succeed(agent, 'operator', request);
  }
  const { ID } = await succeed<{ ID: string }>(agent, undefined, ['PUT', '/session/create']);
  await succeed(agent, undefined, ['PUT', `/session/destroy/${ID}`]);
});

test('an agent whose token has moved to its new name explains how to remove the old node', async () => {
  const token = await apis.secured.create('moved', { node: 'db-2' });
  const host = await new TestHost(apis.secured, { nodeName: 'db-2', tokens: { agent: token, default: token } }).start();
  await apis.secured.ask(adminToken, 'PATCH', '/v1/tokens/moved', { node: 'db-3' });
  host.config = { ...host.config, nodeName: 'db-3' };
  await host.restart();
  await host.pass(5);
  await vi.waitFor(() => expect(host.warnings.join()).toContain('chora-manifest nodes remove db-2'), patienceMs);
});
