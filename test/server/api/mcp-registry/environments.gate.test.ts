/** An editor calls the URL that the list names, so the table of docs/environments-reference.md applies to the list. */

import { beforeAll, expect, test } from 'vitest';
import { call } from '../../../harness/rest.ts';
import { bearer, type MemberApis, startMemberApis } from '../access/member-apis.ts';

type Headers = Readonly<Record<string, string>>;

const preview = 'pr-1-on-staging';
let apis: MemberApis;

const register = (name: string, id: string, environment: string | undefined, more: object = {}) =>
  apis.registry.register({
    name,
    id,
    version: '1.0.0',
    interfaces: { MCP: `http://${id}.test/mcp` },
    metadata: { environment },
    permanent: true,
    ...more,
  });

const get = (url: string, path: string, headers: Headers = {}) =>
  call(url, 'GET', `/v0.1/servers${path}`, undefined, { headers });

async function expectInEachRoute(service: string, ids: readonly string[], headers?: Headers): Promise<void> {
  const versions = `/manifest%2F${service}/versions`;
  for (const url of [apis.url, apis.gateway]) {
    for (const path of [`?search=${service}`, versions, `${versions}/latest`, `${versions}/1.0.0`]) {
      const { status, body } = await get(url, path, headers);
      expect(status, path).toBe(ids.length > 0 || path.startsWith('?') ? 200 : 404);
      expect(JSON.stringify(body).match(/[a-z]+(?=\.test\/mcp)/g) ?? [], path).toEqual(ids);
    }
  }
}

beforeAll(async () => {
  apis = await startMemberApis({}, 'read');
  await register('web', 'live', 'production');
  await register('web', 'stage', 'staging');
  await register('web', 'own', preview);
  await register('db', 'live', 'production');
  await register('mail', 'private', 'production');
  await register('mail', 'shared', 'production', { metadata: { environment: 'production', manifest_shared: true } });
  await register('tool', 'stage', 'staging');
  return () => apis.stop();
});

test.each([
  [undefined, 'web', ['live']],
  [undefined, 'tool', ['stage']],
  ['production', 'tool', []],
  ['staging', 'web', ['stage']],
  ['staging', 'db', []],
  ['staging', 'mail', ['shared']],
  [preview, 'web', ['own']],
  [preview, 'tool', ['stage']],
])('an editor on a host in %s gets for %s the servers %j', (host, service, ids) =>
  expectInEachRoute(service, ids, host ? { 'x-manifest-environment': host } : {}),
);

test('an editor stays in the environment of its token', async () => {
  const headers = bearer(await apis.secured.create('of-staging', { write: ['*'], environments: ['staging'] }));
  await expectInEachRoute('web', ['stage'], headers);
  await expectInEachRoute('db', [], headers);
  await expectInEachRoute('mail', ['shared'], headers);
});

test('staging is not listed while production drains or is down, until it releases the name', async () => {
  await register('billing', 'stage', 'staging');
  await register('billing', 'live', 'production');
  await apis.registry.setMaintenance({ name: 'billing', id: 'live', draining: true });
  await expectInEachRoute('billing', ['live']);
  await apis.registry.deregister({ name: 'billing', id: 'live', reason: 'exit code 1' });
  await expectInEachRoute('billing', []);
  expect((await get(apis.url, '/manifest%2Fbilling/versions')).body.error).toContain(
    'production has it too or keeps its name',
  );
  await apis.registry.expect({ name: 'billing', count: 0 });
  await expectInEachRoute('billing', ['stage']);
});

test('a version that only staging has is not listed beside production', async () => {
  await register('cart', 'live', 'production');
  await register('cart', 'stage', 'staging', { version: '2.0.0' });
  await expectInEachRoute('cart', ['live']);
  expect((await get(apis.url, '/manifest%2Fcart/versions/2.0.0')).status).toBe(404);
});

test('staging is not listed if production runs the service without MCP', async () => {
  await register('shop', 'live', 'production', { interfaces: { REST: 'http://live.test' } });
  await register('shop', 'stage', 'staging');
  await expectInEachRoute('shop', []);
});
