/** Sends the same requests to a member and to the test registry for Python, and compares all responses. */

import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startTestRegistry, type TestRegistry } from '../../../src/testing/index.ts';
import { projectDirectory, startPython } from '../../harness/python.ts';
import { send } from '../../server/api/http.ts';

const program = `
import sys
from chora_manifest_client.testing import TestRegistry

with TestRegistry() as registry:
    print(registry.url, flush=True)
    sys.stdin.read()
`;

let member: TestRegistry;
let python: ReturnType<typeof startPython>;
let pythonUrl: string;
beforeAll(async () => {
  python = startPython(['-c', program], { PYTHONPATH: `${projectDirectory}clients/python/src` });
  python.stderr.pipe(process.stderr);
  [[pythonUrl], member] = await Promise.all([once(createInterface(python.stdout), 'line'), startTestRegistry()]);
});
afterAll(async () => {
  python.stdin.end();
  await member.close();
});

type Call = (method: string, path: string, json?: unknown) => Promise<Record<string, unknown>>;

/** These values are times, counters or wording, in which two registries may differ. */
const incidental = /^(message|value|details|request_id|since|revision|lease_id|last_heartbeat|registered_at)$/;

/** Returns the responses to a scenario. A token is replaced by its rank, so that the comparison covers their order. */
async function transcriptOf(url: string, scenario: (call: Call) => Promise<void>): Promise<unknown> {
  const responses: unknown[] = [];
  await scenario(async (method, path, json) => {
    const { status, body } = await send(url, { method, path: `/v1${path}`, json });
    const { changes } = Object(body);
    const shown = changes?.map(({ type, reason, record }: Record<string, unknown>) => ({ type, reason, record }));
    responses.push({ request: `${method} ${path}`, status, body: shown ?? body });
    return Object(body);
  });
  const tokens = [...new Set(JSON.stringify(responses).match(/(?<=_token":)\d+/g))].map(Number).sort((a, b) => a - b);
  return JSON.parse(JSON.stringify(responses), (key, value) => {
    if (incidental.test(key)) return undefined;
    return key.endsWith('_token') ? tokens.indexOf(value) : value;
  });
}

async function compare(scenario: (call: Call) => Promise<void>): Promise<void> {
  expect(await transcriptOf(pythonUrl, scenario)).toEqual(await transcriptOf(member.url, scenario));
}

const claim = (letter: string, name = 'job') => `/locks/${name}/claims/${letter.repeat(16)}`;

test('claims are queued, renewed, revoked, listed and released in the same way', async () => {
  await compare(async (call) => {
    await call('PUT', claim('a'), { owner: 'a', ttl: 600 });
    await call('PUT', claim('b'), { owner: 'b' });
    await call('PUT', claim('b'), { owner: 'b' });
    await call('PUT', claim('b'), { environment: 'staging' });
    await call('PUT', claim('c'), { owner: 'c', queue: false });
    await call('PUT', claim('d'), { owner: 'd', environment: 'staging' });
    await call('PUT', claim('e', 'job-2'), { owner: 'e' });
    for (const query of ['', 'name=job', 'environment=staging']) await call('GET', `/locks?${query}`);
    const { next } = await call('GET', '/locks?limit=1');
    await call('GET', `/locks?limit=1&cursor=${next}`);
    for (const name of ['job', 'job', 'free']) await call('POST', `/locks/${name}/revoke`);
    for (const letter of ['a', 'b', 'c']) {
      await call('GET', `${claim(letter)}?wait=0`);
      await call('PUT', `${claim(letter)}/heartbeat`);
      await call('DELETE', claim(letter));
    }
  });
});

test('wrong requests about locks get the same errors', async () => {
  await compare(async (call) => {
    const bodies = [
      { ttl: 1 },
      { ttl: '5' },
      { owner: '' },
      { owner: 'a\n' },
      { queue: 0 },
      { environment: 'x' },
      { x: 1 },
    ];
    for (const body of bodies) await call('PUT', claim('f'), body);
    for (const path of ['/locks/job/claims/short', claim('f', 'Job')]) await call('PUT', path);
    for (const query of ['wait=301', 'wait=x', 'state=revoked', 'x=1']) await call('GET', `${claim('f')}?${query}`);
    for (const query of ['limit=0', 'cursor=X', 'name=Job', 'environment=x']) await call('GET', `/locks?${query}`);
  });
});

test.each([false, true])(
  'leaders are elected in the same way with confirms_handover: %s',
  async (confirms_handover) => {
    const name = `billing-${confirms_handover}`;
    await compare(async (call) => {
      const body = { name, version: '1.0.0', interfaces: { CLI: 'billing' }, candidate: true, confirms_handover };
      const leases = new Map<string, unknown>();
      const register = async (id: string, more = {}) => {
        leases.set(id, (await call('POST', '/services', { ...body, id, ...more })).lease_id);
      };
      const instance = (id: string) => `/services/${name}/${id}`;
      /** Makes a leader lose its place, resigns without `stopped`, and then confirms the handover twice. */
      const depose = async (id: string, cause: () => Promise<unknown>) => {
        const { leader_token } = await call('PUT', `${instance(id)}/heartbeat`, { lease_id: leases.get(id) });
        await cause();
        await call('GET', `/services/${name}/instances?leader=true`);
        for (const stopped of [false, true, true])
          await call('POST', `${instance(id)}/resign`, { leader_token, stopped });
      };
      for (const id of ['a', 'b', 'c']) await register(id);
      await call('PUT', `${instance('b')}/heartbeat`);
      await depose('a', async () => {});
      await depose('b', () => call('PATCH', `${instance('b')}/maintenance`, { draining: true }));
      await depose('a', () => register('a'));
      await depose('c', () => call('PATCH', instance('c'), { metadata: { environment: 'staging' } }));
      await depose('a', () => call('DELETE', instance('a')).then(() => register('d')));
      await depose('c', async () => {});
      await call('GET', `/services/${name}/instances?leader=false`);
      await call('GET', `/history?service=${name}`);
      await call('POST', `${instance('c')}/resign`, {});
      for (const stopped of [false, true])
        await call('POST', `${instance('c')}/resign`, { lease_id: leases.get('c'), stopped });
      await call('GET', '/services?leader=maybe');
      for (const wrong of [{ candidate: false }, { permanent: true }, { candidate: 1 }]) {
        await register('e', { confirms_handover: true, ...wrong });
      }
    });
  },
);
