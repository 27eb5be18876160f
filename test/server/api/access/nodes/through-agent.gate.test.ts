import { beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import type { HostedResult } from '../../../../../src/shared/model/nodes/hosted.ts';
import { run } from '../../../../cli/command-line.ts';
import { patienceMs } from '../../../../harness/wait-for.ts';
import { useVirtualTime } from '../../../../virtual-time.ts';
import { startMember } from '../../dns/dns-member.ts';
import { bearer, type MemberApis, startMemberApis } from '../member-apis.ts';
import { ask, furnish, hosting, program, type Request, startAgent, stateOf, succeed } from './hosts.ts';

useVirtualTime();

let apis: MemberApis;

beforeAll(async () => {
  apis = await startMemberApis({ operator: { admin: true } }, 'write');
  return () => apis.stop();
});

test.each(['unlimited', 'open'])('an agent keeps its programs from other live nodes: %s', async (name) => {
  const token = name === 'open' ? undefined : await apis.secured.create(name, { write: ['*'] });
  const [agent, victim] = [await startAgent(apis.url, name, token), await furnish(apis)];
  const before = await stateOf(apis, victim);
  const removal: Request = ['DELETE', `/services/manifest-agent/${victim.nodeId}`];
  const requests: Request[] = [
    removal,
    ['DELETE', `/services/${victim.name}/program`],
    ['PUT', '/catalog/register', { Node: victim.name, Address: '127.0.0.1', Service: { Service: 'added' } }],
    ['DELETE', `/services/${victim.name}/${victim.hostedId}`],
    ['POST', '/services', program('manifest-agent', victim.nodeId)],
    ['POST', '/services', { ...program('manifest-agent'), metadata: { manifest_node: victim.name } }],
    ['PUT', '/catalog/deregister', { Node: victim.name }],
    hosting(victim.name, null, { claim: { id: 'other' } }),
    hosting(victim.name, { Name: victim.name, Port: 1 }),
  ];
  for (const headers of [
    {},
    { 'x-manifest-node': victim.name },
    { connection: 'x-manifest-node' },
    bearer('any-text'),
  ]) {
    for (const request of requests) {
      const answer = await ask(agent, undefined, request, headers);
      expect(answer, request[1]).toMatchObject({ status: 403, text: expect.stringContaining('is alive') });
    }
  }
  expect(await stateOf(apis, victim)).toEqual(before);
  for (const node of [name, victim.name])
    await succeed(agent, undefined, ['PATCH', `/nodes/${node}/maintenance`, { draining: true }]);
  await succeed(apis.url, token, removal);
});

test('a program removes another node only once it is silent', async () => {
  const { url, clock, stop } = await startMember();
  onTestFinished(stop);
  const { name, id } = await succeed<HostedResult>(url, undefined, hosting('db-1'));
  const agent = await startAgent(url, 'web-1');
  expect((await ask(agent, undefined, ['DELETE', `/services/${name}/${id}`])).status).toBe(403);
  await clock.advance(20_000);
  await vi.waitFor(() => succeed(agent, undefined, ['PUT', '/agent/force-leave/db-1']), patienceMs);
  expect((await ask(url, undefined, ['GET', '/catalog/nodes'])).text).not.toContain('db-1');
});

test('the commands of a host work with its token', async () => {
  const { name, url, hostedId } = await furnish(apis, true);
  const command = async (line: string) => {
    const { code, out, err } = await run(line.split(' '), { environment: { MANIFEST_URL: url } });
    expect(code, `${line}: ${err}`).toBe(0);
    return out;
  };
  expect(await command('whoami')).toContain(`node ${name}; write host-*`);
  for (const target of [`${name}/program`, `${name}/${hostedId}`, `--node ${name}`]) {
    await command(`drain ${target}`);
    expect((await ask(url, undefined, ['GET', `/services/${name}`])).text).toContain('"draining":true');
    await command(`drain ${target} --undo`);
  }
});

test('a contender for a key that another node has locked gets false, and later the lock', async () => {
  const [own, other] = [await furnish(apis, true), await furnish(apis)];
  const put = (query: string) => succeed(own.url, undefined, ['PUT', `/kv/${other.name}/leader?${query}`, {}]);
  expect([await put(`acquire=${own.session}`), await put('cas=0')]).toEqual([false, false]);
  await succeed(apis.url, other.token, ['PUT', `/kv/${other.name}/leader?release=${other.session}`]);
  expect(await put(`acquire=${own.session}`)).toBe(true);
});

test("an agent's own endpoints refuse the token of another node", async () => {
  const [own, other] = [await furnish(apis, true), await furnish(apis)];
  for (const path of ['check/fail/ttl', 'reload', 'leave'])
    expect((await ask(own.url, other.token, ['PUT', `/agent/${path}`])).status, path).toBe(403);
});

test('a program stays on its node through an update and a restart, and no other node ends its drain', async () => {
  const [{ name, token }, other] = [await furnish(apis), await furnish(apis)];
  const own = (...request: Request) => succeed(apis.url, token, request);
  const path = `/services/${name}/program`;
  const restart = { restart: true, run: { id: 'run-1' } };
  await own('PATCH', path, { metadata: null });
  await own('PATCH', `${path}/maintenance`, { draining: true, ...restart });
  await own('DELETE', path);
  const requests: Request[] = [
    ['PATCH', `${path}/maintenance`, { draining: false }],
    ['PATCH', `/services/${name}/any/maintenance`, { draining: false, ...restart }],
    ['POST', '/services', program(name)],
  ];
  for (const request of requests) expect((await ask(apis.url, other.token, request)).status, request[1]).toBe(403);
  await own('POST', '/services', program(name));
  expect(await own('GET', path)).toMatchObject({ draining: true, metadata: { manifest_owner_node: name } });
});

test('a token keeps its node alive in any letter case, and its patterns and environments still apply', async () => {
  const request = { name: 'staged', node: 'STAGED', write_on_node: ['pg'], environments: ['staging'] };
  const answer = await apis.client.call('manifest.v1.Admin/CreateToken', request, bearer('operator'));
  const token = 'response' in answer ? String(answer.response.token) : expect.unreachable(answer.details);
  const { name, id } = await succeed<HostedResult>(apis.url, token, hosting('Staged'));
  expect(await succeed(apis.url, token, ['POST', '/heartbeats', { instances: [{ name, id }] }])).toMatchObject({
    renewed: 1,
  });
  const statusOf = async (Name: string, environment: string) =>
    (await ask(apis.url, token, hosting('Staged', { Name, Port: 1, Meta: { environment } }))).status;
  expect([
    await statusOf('pg', 'production'),
    await statusOf('web', 'staging'),
    await statusOf('pg', 'staging'),
  ]).toEqual([403, 403, 200]);
});
