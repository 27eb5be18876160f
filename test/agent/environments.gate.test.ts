import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { readHostEnvironment } from '../../src/agent/host-environment.ts';
import { ManifestClient } from '../../src/client/index.ts';
import type { InstanceRecord } from '../../src/shared/replicated/records.ts';
import { queryOf, startMember } from '../server/api/dns/dns-member.ts';
import { askDns, scriptedMember, send, startForwarder } from './forward/bench.ts';

const preview = 'pr-12-on-staging';
const header = 'x-manifest-environment';
let member: Awaited<ReturnType<typeof startMember>>;

beforeAll(async () => {
  member = await startMember();
  await member.register('web', 'a', '10.0.0.1:80');
  for (const [at, environment] of ['production', 'staging', preview].entries())
    await member.register('web', environment, `10.0.0.${at + 2}:80`, { metadata: { environment } });
});

afterAll(() => member.stop());

const startIn = (MANIFEST_ENVIRONMENT?: string, MANIFEST_DEFAULT_ENVIRONMENT?: string, to: { url: string } = member) =>
  startForwarder([to], {
    environment: readHostEnvironment({ MANIFEST_ENVIRONMENT, MANIFEST_DEFAULT_ENVIRONMENT }, () => {}),
  });

const digitsIn = (text: string) => [...new Set(text.match(/(?<=10\.0\.0\.)\d/g))].sort().join('');

test.each([
  [undefined, undefined, '12'],
  ['production', undefined, '12'],
  ['staging', undefined, '3'],
  [preview, undefined, '4'],
  ['pr-13-on-staging', undefined, '3'],
  ['development', undefined, ''],
  [undefined, 'all', '123'],
])('a host in %s with the default %s finds the instances "%s"', async (own, byDefault, expected) => {
  const { send, dnsPort } = await startIn(own, byDefault);
  const texts = [JSON.stringify(await askDns(dnsPort, queryOf('web.service.consul')))];
  for (const path of ['health/service/web', 'health/service/web?index=1', 'query/web/execute', 'services/web'])
    texts.push((await send(`/v1/${path}`)).text);
  expect(texts.map(digitsIn)).toEqual(texts.map(() => expected));
  expect(digitsIn((await send('/v1/health/service/web?tag=production')).text)).toContain('2');
});

test("each read for a caller names the host's environment, and the agent's own reads do not", async () => {
  const scripted = await scriptedMember();
  const { send, link, time } = await startIn('staging', undefined, scripted);
  await send('/v1/health/service/web');
  await time.pass(90_000, () => scripted.requests.length === 2);
  await send('/v1/health/service/web', { method: 'HEAD', headers: { [header]: 'production' } });
  await send('/mcp', { method: 'POST', body: '{}' });
  await link.call({ method: 'GET', path: '/v1/services/web/a' });
  expect(scripted.requests.map(({ headers }) => headers[header])).toEqual([...Array(4).fill('staging'), undefined]);
});

test.each([
  [undefined, undefined],
  ['production', undefined],
  ['staging', 'staging'],
])('a host in %s tells the clients that discover members the environment %s', async (own, expected) => {
  const { send } = await startIn(own);
  const { agent_environment, members } = JSON.parse((await send('/v1/cluster')).text);
  expect([agent_environment, members.length]).toEqual([expected, 1]);
});

const json = (method: string, body: object, prefix = '') => ({
  method,
  headers: { 'content-type': 'application/json' },
  body: prefix + JSON.stringify(body),
});

async function environmentsOf(name: string) {
  const { text } = await send(Number(new URL(member.url).port), `/v1/services?name=${name}&include_environment=*`);
  return (JSON.parse(text) as InstanceRecord[]).map(({ metadata }) => metadata.environment);
}

let names = 0;
const registrationOf = (name: string) => ({ name, version: '1.0.0', interfaces: { REST: 'http://10.0.1.1:80' } });

test.each([
  [undefined, { permanent: true }, [undefined]],
  ['production', { candidate: true }, [undefined]],
  ['staging', { permanent: true, metadata: { environment: 'production' } }, ['production']],
  ['staging', {}, ['staging']],
  ['staging', { candidate: true }, []],
  ['staging', { permanent: true }, []],
  [preview, { permanent: true }, [preview]],
])('a host in %s forwards a registration with %j as %j', async (own, more, expected) => {
  const agent = await startIn(own);
  for (const [path, prefix] of [['/v1/services'], ['/services/', '\ufeff']] as const) {
    const name = `app${++names}x`;
    const { status, text } = await agent.send(path, json('POST', { ...registrationOf(name), ...more }, prefix));
    expect([status, await environmentsOf(name)]).toEqual([expected.length > 0 ? 201 : 400, expected]);
    if (status === 400)
      expect(JSON.parse(text)).toMatchObject({ error: 'validation_error', field: 'metadata.environment' });
  }
});

test.each([
  [undefined, {}, [undefined]],
  ['staging', { environment: 'production' }, ['production']],
  ['staging', {}, []],
  [preview, { team: 'a' }, [preview]],
])('a host in %s forwards an external service with the meta %j as %j', async (own, meta, expected) => {
  const [agent, name] = [await startIn(own), `app${++names}x`];
  const body = { Node: name, Address: '10.0.1.1', service: { Service: name, Port: 80, meta } };
  const { status, text } = await agent.send('/v1/catalog/register', json('PUT', body));
  expect([status, await environmentsOf(name)]).toEqual([expected.length > 0 ? 200 : 400, expected]);
  if (status === 400) expect(text).toContain('Set Meta.manifest_environment');
});

test.each(['{"name":', '[]', '{"metadata":7}'])('the members explain the invalid registration %s', async (body) => {
  const agent = await startIn('staging');
  const { status, text } = await agent.send('/v1/services', { ...json('POST', {}), body });
  expect([status, JSON.parse(text).error]).toEqual([400, 'validation_error']);
});

test.each([
  [undefined, undefined, undefined],
  ['staging', undefined, 'staging'],
  ['staging', 'production', 'production'],
])('a host in %s forwards the call report of a caller in %s for %s', async (own, environment, expected) => {
  const scripted = await scriptedMember((request, response) => request.pipe(response));
  const agent = await startIn(own, undefined, scripted);
  const report = { caller: { name: 'web', id: 'a', environment }, instances: [] };
  const { text } = await agent.send('/v1/call-reports', json('POST', report));
  expect(JSON.parse(text)).toEqual({ ...report, caller: { name: 'web', id: 'a', environment: expected } });
});

test('a client with the environment of its host discovers members, and one without a setting stays with the agent', async () => {
  const first = await scriptedMember();
  const direct = Object.assign(await scriptedMember(), { node: 'two' });
  for (const each of [first, direct])
    each.members = [first, direct].map(({ node, url }) => ({ id: node, rest_address: url }));
  const agent = await startIn('staging', undefined, first);
  const [unset, set] = [undefined, 'staging' as const].map(
    (environment) => new ManifestClient(`http://127.0.0.1:${agent.port}`, { environment }),
  ) as [ManifestClient, ManifestClient];
  onTestFinished(() => {
    for (const client of [unset, set]) client.close();
  });
  const addressesOf = ({ calls }: ManifestClient) => calls.workingMembers.map(({ address }) => address);
  for (const client of [unset, set]) client.calls.discover();
  await expect.poll(() => addressesOf(set)).toHaveLength(2);
  expect(addressesOf(unset)).toEqual([`http://127.0.0.1:${agent.port}`]);
});
