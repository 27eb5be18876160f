import { expect, onTestFinished, test } from 'vitest';
import { startTestRegistry } from '../../../../src/testing/index.ts';
import { adminToken, startSecured } from '../../security/secured.ts';
import { sendRaw } from './key-requests.ts';

async function started() {
  const registry = await startTestRegistry();
  onTestFinished(() => registry.close());
  const read = async (path: string) => JSON.parse((await sendRaw(registry.url, 'GET', path)).text);
  const register = (Name: string, query = '') => {
    const body = JSON.stringify({ Name, Address: `${Name}.test`, Check: { TTL: '10m' } });
    return sendRaw(registry.url, 'PUT', `agent/service/register${query}`, body);
  };
  return { read, register };
}

test('the node that agent/self names has the services and checks of the caller', async () => {
  const { read, register } = await started();
  const Node = (await read('agent/self')).Config.NodeName;
  const alive = { Node, CheckID: 'serfHealth', Status: 'passing' };
  expect(await read(`health/node/${Node}`)).toMatchObject([alive]);
  expect(await read(`catalog/node/${Node}`)).toMatchObject({ Node: { Node }, Services: {} });
  await Promise.all([register('db'), register('web'), register('mail', '?agent=10.0.0.7')]);
  const checkOf = (name: string) => ({ Node, CheckID: `service:${name}` });
  expect(await read(`health/node/${Node}`)).toMatchObject([alive, checkOf('db'), checkOf('web')]);
  expect(await read(`health/node/${Node}?agent=10.0.0.7`)).toMatchObject([alive, checkOf('mail')]);
  expect(Object.keys((await read(`catalog/node/${Node}`)).Services)).toEqual(['db', 'web']);
  expect(await read('health/node/absent')).toEqual([]);
});

test('agent/self has the address of the leader', async () => {
  const member = await startSecured();
  onTestFinished(() => member.stop());
  const read = async (path: string) => (await member.ask(adminToken, 'GET', `/v1/${path}`)).body;
  const leader_addr = await read('status/leader');
  expect(leader_addr).toMatch(/:\d+$/);
  expect((await read('agent/self')).Stats.consul).toMatchObject({ leader: 'true', leader_addr });
});
