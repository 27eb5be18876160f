/** Writes that read an instance and write it back lose nothing that another write has done in between. */

import { expect, onTestFinished, test } from 'vitest';
import { call } from '../../../harness/rest.ts';
import { startMember, storedAt } from '../dns/dns-member.ts';

const rounds = 8;

async function start() {
  const { url, stop } = await startMember();
  onTestFinished(stop);
  const send = async (method: Parameters<typeof call>[1], path: string, body?: object) => {
    const response = await call(url, method, `/v1/${path}`, body);
    expect(response.status, `${method} ${path}`).toBeLessThan(300);
    return response.body;
  };
  return {
    url,
    send,
    records: async (name: string) => (await call(url, 'GET', `/v1/services/${name}/instances`)).body,
  };
}

const probe = { TCP: '127.0.0.1:1', Interval: '1h' };
const ttl = (CheckID: string) => ({ CheckID, Name: CheckID, TTL: '60s' });
const tcp = (CheckID: string) => ({ CheckID, Name: CheckID, ...probe });

test.each<[string, (name: string) => [string, object?]]>([
  ['a new check', (name) => ['agent/check/register', { ...ttl(`new-${name}`), ServiceID: name }]],
  ['the removal of a check', (name) => [`agent/check/deregister/old-${name}`]],
])('an update survives %s at the same moment', async (_, change) => {
  const { send, records } = await start();
  for (let round = 0; round < rounds; round++) {
    const name = `web-${round}`;
    await send('PUT', 'agent/service/register', { Name: name, Port: 80, Check: tcp(`old-${name}`) });
    const [{ id }] = await records(name);
    await Promise.all([send('PATCH', `services/${name}/${id}`, { version: '2.0.0' }), send('PUT', ...change(name))]);
    const [{ version, checks = [] }] = await records(name);
    expect([version, checks.length === 1]).toEqual(['2.0.0', false]);
  }
});

test('a new check does not bring back an instance that is deregistered at the same moment', async () => {
  const { url, send } = await start();
  for (let round = 0; round < rounds; round++) {
    const name = `web-${round}`;
    const { id } = await send('PUT', 'agent/service/register', { Name: name, Port: 80 }).then(async () =>
      (await send('GET', `services/${name}/instances`)).at(0),
    );
    const addCheck = () => call(url, 'PUT', '/v1/agent/check/register', { ...ttl(name), ServiceID: name });
    await Promise.all([send('DELETE', `services/${name}/${id}`), addCheck()]);
    expect(await send('GET', `catalog/service/${name}`)).toEqual([]);
  }
});

test('the first registrations of a service and of a node keep the checks of each other', async () => {
  const { send, records } = await start();
  for (let round = 0; round < rounds; round++) {
    const [name, Node] = [`web-${round}`, `node-${round}`];
    await Promise.all(
      ['a', 'b'].flatMap((id) => [
        send('PUT', 'agent/service/register', { Name: name, Port: 80, Check: tcp(id + round) }),
        send('PUT', 'catalog/register', {
          Node,
          Address: '10.0.0.1',
          Check: { CheckID: id, Name: id, Definition: probe },
        }),
      ]),
    );
    expect((await records(name))[0].checks).toHaveLength(2);
    const ofNode = (await send('GET', `health/node/${Node}`)).map(({ CheckID }: { CheckID: string }) => CheckID);
    expect(ofNode).toEqual(expect.arrayContaining(['a', 'b']));
  }
});

test('a record that is sent back does not undo a change of its hidden password', async () => {
  const { member, url, stop } = await startMember();
  onTestFinished(stop);
  const at = (password: string) => ({ interfaces: { SQL: `postgres://app:${password}@10.0.0.1/shop` } });
  for (let round = 0; round < rounds; round++) {
    const body = { name: 'db', id: `db-${round}`, version: '1.0.0', permanent: true };
    await call(url, 'POST', '/v1/services', { ...body, ...at('old') });
    const responses = await Promise.all([
      call(url, 'PATCH', `/v1/services/db/${body.id}`, at('new')),
      call(url, 'POST', '/v1/services', { ...body, ...at('(hidden)') }),
    ]);
    expect(responses.map(({ status }) => status)).toEqual([200, 200]);
    expect((await storedAt(member, 'db')).at(-1)).toMatchObject(at('new'));
  }
});

test('all workers of a server can register its service at the same moment', async () => {
  const { send, records } = await start();
  const register = (pid: number) => send('PUT', 'agent/service/register', { Name: 'web', Meta: { pid: `${pid}` } });
  await Promise.all(Array.from({ length: 32 }, (_, pid) => register(pid)));
  expect(await records('web')).toHaveLength(1);
});
