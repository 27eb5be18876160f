/** What the tokens of previews and of other environments can do to each other, at a real member. */

import { beforeAll, describe, expect, test } from 'vitest';
import { run } from '../cli/command-line.ts';
import { type MemberApis, startMemberApis } from '../server/api/access/member-apis.ts';
import { ask, hosting, type Request, succeed } from '../server/api/access/nodes/hosts.ts';

const preview = 'pr-12-on-staging';
let apis: MemberApis;
const tokens = { production: '', preview: '', otherPreview: '', otherService: '' };

beforeAll(async () => {
  apis = await startMemberApis({ operator: { admin: true } });
  const create = (name: string, environment: string, write = '*') =>
    apis.secured.create(name, { write: [write], read_services: [write], environments: [environment] });
  tokens.production = await create('production', 'production');
  tokens.preview = await create('preview', preview);
  tokens.otherPreview = await create('other-preview', 'pr-13-on-staging');
  tokens.otherService = await create('other-service', 'production', 'other');
  return () => apis.stop();
});

const native = (name: string, environment?: string, id = 'one'): Request => [
  'POST',
  '/services',
  { name, id, version: '1.0.0', interfaces: { TCP: '10.0.0.7:80' }, metadata: environment ? { environment } : {} },
];
const service = (Name: string, environment: string, ID = `${Name}-1`) => ({
  Name,
  ID,
  Meta: { manifest_environment: environment },
});
const send = (token: string, request: Request) => ask(apis.url, token, request);
const listed = async (name: string) => (await apis.registry.getInstances(name, { include_environment: '*' })).value;
const environmentsOf = async (name: string) => (await listed(name)).map(({ metadata }) => metadata.environment);

const ways: Record<string, (name: string, environment: string) => Request> = {
  native,
  consul: (name, environment) => [
    'PUT',
    '/agent/service/register',
    { ...service(name, environment), Check: { TTL: '60s' } },
  ],
  hosted: (name, environment) => hosting('shared', service(name, environment)),
};

describe.each(Object.entries(ways))('a %s registration', (name, registering) => {
  test('takes its id from a preview that its token can neither see nor change, and keeps the id', async () => {
    await succeed(apis.url, 'operator', hosting('shared'));
    await succeed(apis.url, tokens.preview, registering(name, preview));
    const before = await listed(name);
    const refused = [
      await send(tokens.otherPreview, registering(name, 'pr-13-on-staging')),
      await send(tokens.otherPreview, registering(name, 'production')),
      await send(tokens.otherService, registering(name, 'production')),
      await send(tokens.production, registering(name, 'staging')),
    ];
    expect(refused.map(({ status }) => status)).toEqual([403, 403, 403, 403]);
    expect(await listed(name)).toEqual(before);

    const response = await send(tokens.production, registering(name, 'production'));
    expect(response.status).toBe(name === 'native' ? 201 : 200);
    expect(response.text).not.toContain(preview);
    expect((await send(tokens.preview, registering(name, preview))).status).toBe(403);
    expect(await environmentsOf(name)).toEqual(['production']);
  });
});

test("production's token changes a preview in no other way", async () => {
  await succeed(apis.url, tokens.preview, native('kept', preview));
  await succeed(apis.url, tokens.preview, ['PUT', '/agent/service/register', service('kept', preview)]);
  const before = await listed('kept');
  const requests: Request[] = [
    ['DELETE', '/services/kept/one'],
    ['PATCH', '/services/kept/one', { metadata: { environment: 'production' } }],
    ['PATCH', '/services/kept/one/maintenance', { draining: true }],
    ['PUT', '/agent/service/deregister/kept-1'],
    ['PUT', '/agent/service/register', service('renamed', 'production', 'kept-1')],
  ];
  for (const request of requests) expect((await send(tokens.production, request)).status, request[1]).toBe(403);
  // A registration that fails for another reason removes nothing.
  const [method, path, body] = native('kept', 'production');
  expect((await send(tokens.production, [method, path, { ...body, version: '' }])).status).toBe(422);
  expect(await listed('kept')).toEqual(before);
});

test.each(['limited', 'unlimited'])(
  'a process whose token is %s is told to register again if a preview has taken its id',
  async (kind) => {
    const [name, token] = [`late-${kind}`, kind === 'limited' ? tokens.production : 'all-services'];
    const { lease_id } = await succeed<{ lease_id: number }>(apis.url, token, native(name, 'production'));
    await apis.registry.deregister({ name, id: 'one' });
    await succeed(apis.url, tokens.preview, native(name, preview));
    const heartbeat = await send(token, ['PUT', `/services/${name}/one/heartbeat`, { lease_id }]);
    expect(heartbeat).toMatchObject({ status: 404, text: expect.not.stringContaining(preview) });
    const [method, path, body] = native(name, 'production');
    await succeed(apis.url, token, [method, path, { ...body, lease_id }]);
    expect(await environmentsOf(name)).toEqual(['production']);
  },
);

test('a preview cannot take the id of an instance that restarts, even with an unlimited token', async () => {
  await apis.registry.register(native('restarts', 'production')[2]);
  await apis.registry.setMaintenance({ name: 'restarts', id: 'one', draining: true, restart: true });
  await apis.registry.deregister({ name: 'restarts', id: 'one' });
  const response = await send('all-services', native('restarts', preview));
  expect(response).toMatchObject({ status: 400, text: expect.stringContaining('another id') });
  await succeed(apis.url, tokens.production, native('restarts', 'production'));
  expect(await listed('restarts')).toMatchObject([{ draining: true }]);
});

test('the drain of a host omits the previews that its token may not change, and no other instance', async () => {
  const rights = { node: 'h1', write: ['site'], read_services: ['site'], environments: ['staging'] };
  const ofHost = await apis.secured.create('h1', rights);
  const services = [service('site', 'staging'), service('site', preview, 'site-pr'), service('extra', preview)];
  for (const each of [null, ...services]) await succeed(apis.url, 'operator', hosting('h1', each));
  const drain = (token: string, draining: boolean) => send(token, ['PATCH', '/nodes/h1/maintenance', { draining }]);
  const drained = async () =>
    [...(await listed('site')), ...(await listed('extra'))].flatMap((each) =>
      each.draining ? each.metadata.environment : [],
    );

  expect(await drain(ofHost, true)).toMatchObject({ status: 200, text: expect.not.stringMatching(/site-pr|extra/) });
  await succeed(apis.url, tokens.preview, hosting('h1', service('site', preview, 'site-pr-new')));
  // A preview that starts on a drained node takes that drain, and loses it with the node, whatever the token is.
  expect((await drained()).sort()).toEqual([preview, 'staging']);
  expect(await drain(ofHost, false)).toMatchObject({ status: 200, text: expect.not.stringMatching(/site-pr|extra/) });
  expect(await drained()).toEqual([]);
  await drain('operator', true);
  await succeed(apis.url, tokens.preview, hosting('h1', service('site', preview, 'site-pr-later')));
  expect(await drained()).toHaveLength(5);
  await drain('operator', false);
  expect(await drained()).toEqual([]);

  expect((await drain(tokens.preview, true)).status).toBe(403);
  await succeed(apis.url, 'operator', hosting('h1', service('site', 'staging-qa', 'site-qa')));
  expect((await drain(ofHost, true)).status).toBe(403);
});

test("a preview's token finds the preview, or else its base, but no instance without an environment", async () => {
  const places = { own: [undefined, 'staging', preview], borrowed: [undefined, 'staging'], shared: [undefined] };
  for (const [name, environments] of Object.entries(places))
    for (const environment of environments)
      await apis.registry.register(native(name, environment, environment ?? 'none')[2]);
  const found = async (query: string, token = tokens.preview) => {
    const entries = await succeed<{ Service: { ID: string } }[]>(apis.url, token, ['GET', `/health/service/${query}`]);
    return entries.map(({ Service }) => Service.ID.replace(/^(own|borrowed|shared)./, ''));
  };
  expect([await found('own'), await found('borrowed'), await found('shared')]).toEqual([[preview], ['staging'], []]);
  await apis.registry.setMaintenance({ name: 'own', id: preview, draining: true });
  expect(await found('own?passing')).toEqual([]);
  // The token of a separate environment stays in that environment too.
  await apis.registry.register(native('own', 'staging-qa', 'qa')[2]);
  const ofSeparate = await apis.secured.create('qa', { write: ['*'], environments: ['staging-qa'] });
  expect(await found('own', ofSeparate)).toEqual(['qa']);
});

test("the end of a host's drain warns exactly if it leaves the instance of a preview drained", async () => {
  const ofHost = await apis.secured.create('h2', { node: 'h2', write: ['*'], environments: ['staging'] });
  for (const each of [null, service('shop', 'staging'), service('shop', preview, 'shop-pr')])
    await succeed(apis.url, 'operator', hosting('h2', each));
  const ofAdmin = await apis.secured.create('h2-admin', { admin: true });
  const drain = (MANIFEST_AUTH_TOKEN: string, ...words: string[]) =>
    run(['drain', '--node', 'h2', ...words, '--url', apis.url], { environment: { MANIFEST_AUTH_TOKEN } });
  expect((await drain(ofAdmin)).code).toBe(0);
  expect(await drain(ofHost, '--undo')).toMatchObject({
    code: 0,
    err: expect.stringMatching(/^warning: .*shop\/shop-pr/),
  });
  expect((await listed('shop')).filter(({ draining }) => draining)).toHaveLength(1);
  expect(await drain(ofAdmin, '--undo')).toMatchObject({ code: 0, err: '' });
});
