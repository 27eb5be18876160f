import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { call } from '../../harness/rest.ts';
import { type AgentAndMember, startAgentAndMember } from './agent-and-member.ts';

let manifest: AgentAndMember;

beforeAll(async () => {
  manifest = await startAgentAndMember();
});

afterAll(() => manifest?.stop());

describe.each(['member', 'agent'] as const)('a long filter at the %s', (kind) => {
  /** The names have the greatest length that Manifest's own API allows. */
  const names = Array.from({ length: 1_000 }, (_, count) => `${kind}-${count}-`.padEnd(64, 'x'));
  const listed = names.map((name) => `ServiceName == "${name}"`).join(' or ');
  const read = (path: string, filter: string, more = '') =>
    call(manifest[kind], 'GET', `/v1/${path}?filter=${encodeURIComponent(filter)}${more}`);
  const register = (Name = '') =>
    call(manifest[kind], 'PUT', '/v1/agent/service/register', { Name, Check: { TTL: '5m', Status: 'passing' } });
  const namesIn = ({ body }: { readonly body: object }) =>
    Object.values(body)
      .map(({ ServiceName }) => ServiceName)
      .sort();

  test('selects 1,000 services, also in a blocking query', async () => {
    for (const name of [names[0], `${kind}-unlisted`]) await register(name);
    await expect.poll(async () => namesIn(await read('health/state/any', listed))).toEqual([names[0]]);
    expect(namesIn(await read('agent/checks', listed))).toEqual([names[0]]);
    let response = await read('health/state/any', listed);
    const registered = register(names[999]);
    while (response.body.length < 2)
      response = await read('health/state/any', listed, `&index=${response.headers['x-consul-index']}`);
    await registered;
    expect(namesIn(response)).toEqual([names[0], names[999]]);
    expect(namesIn(await read('health/state/any', listed.replace(`${kind}-0-`, `${kind}-x-`)))).toEqual([names[999]]);
  });

  test('is refused before a blocking query waits if it has too many comparisons', async () => {
    const { headers } = await read('health/state/any', listed);
    const searching = listed.replaceAll('==', 'contains');
    const { status, body } = await read('health/state/any', searching, `&index=${headers['x-consul-index']}&wait=10m`);
    expect([status, body]).toEqual([400, expect.stringContaining('It has 1000 comparisons, and the limit is 500')]);
  });

  test('leaves the limit for the rest of the request as it is', async () => {
    const { status, body } = await read('health/state/any', listed, `&tag=${'x'.repeat(17_000)}`);
    expect([status, JSON.stringify(body)]).toEqual([431, expect.stringContaining('may add up to 128 KB')]);
  });

  test('is refused if it is longer than its limit', async () => {
    expect((await read('health/state/any', `ServiceName == ${'x'.repeat(148_000)}`)).status).toBe(431);
  });
});
