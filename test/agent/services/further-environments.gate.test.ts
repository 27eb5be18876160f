import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Secured, startSecured } from '../../server/security/secured.ts';
import { configOf } from '../config/directories.ts';
import { inFile, TestHost } from './test-host.ts';

const preview = 'pr-12-on-staging';
let member: Secured;

beforeAll(async () => {
  member = await startSecured();
});

afterAll(() => member.stop());

const serviceIn = (environment: string, Name = 'web') => ({
  Name,
  ID: 'web',
  Meta: { manifest_environment: environment },
});

test("a program in a preview gives way to staging's service, and cannot replace it", async () => {
  const host = await new TestHost(member).start();
  for (const environment of [preview, preview, 'staging', 'staging'])
    expect(await host.put('service/register', serviceIn(environment))).toBe(200);
  for (const name of ['web', 'web-pr']) {
    const response = await host.send('PUT', 'service/register', serviceIn(preview, name));
    expect(response).toMatchObject({ status: 400, body: expect.stringContaining('is listed in staging') });
    expect(response.body).not.toContain('deregister');
  }
  expect(await host.atMember('health/service/web?tag=staging')).toHaveLength(1);
});

test("a token for staging takes an id from a preview's token, but only if a member allows its registration", async () => {
  const tokenFor = (environment: string) =>
    member.create(environment, { write: ['site'], environments: [environment] });
  const [ofPreview, ofStaging] = [await tokenFor(preview), await tokenFor('staging')];
  const host = await new TestHost(member).start();
  const register = (environment: string, token: string) =>
    host.put('service/register', serviceIn(environment, 'site'), token);
  const environments = async () => [
    (await host.get('service/web')).Meta.manifest_environment,
    (await host.atMember(`agent/services?hosted=${host.config.nodeName}`)).web.Meta.manifest_environment,
  ];
  expect(await register(preview, ofPreview)).toBe(200);
  expect([await register('production', ofStaging), await register(preview, ofStaging)]).toEqual([403, 403]);
  expect(await host.put('service/deregister/web', undefined, ofStaging)).toBe(403);
  host.member = null;
  expect(await register('staging', ofStaging)).toBeGreaterThan(400);
  host.member = member;
  await host.pass(10);
  expect(await environments()).toEqual([preview, preview]);
  expect([await register('staging', ofStaging), await register(preview, ofPreview)]).toEqual([200, 403]);
  await host.pass(10);
  expect(await environments()).toEqual(['staging', 'staging']);
});

test('a refusal does not tell a limited reader that a hidden id belongs to a preview', async () => {
  const ofPreview = await member.create('hidden-preview', { write: ['secret'], environments: [preview] });
  const reader = await member.create('reader', { read_services: ['billing'] });
  const host = await new TestHost(member).start();
  expect(await host.put('service/register', serviceIn(preview, 'secret'), ofPreview)).toBe(200);
  const guess = async (name: string) =>
    (await host.send('PUT', 'service/register', serviceIn('staging', name), reader)).body;
  expect(await guess('secret')).toEqual(await guess('wrong'));
});

test('a nearly right key of the environment is logged once, and is accepted', async () => {
  const host = await new TestHost(member).start();
  for (const Meta of [
    { manifest_environment: 'staging' },
    { MANIFEST_ENVIRONMENT: preview },
    { MANIFEST_ENVIRONMENT: preview },
  ])
    expect(await host.put('service/register', { Name: 'keys', Meta })).toBe(200);
  expect(host.warnings).toEqual(['a service has a mistake in its meta']);
  const { warnings } = await configOf({ 'a.hcl': `node_meta { rack = "a", manifest_environment = "${preview}" }` });
  expect(warnings).toMatchObject([{ text: expect.stringContaining('in the meta of each service') }]);
});

test.each([
  [{ environment: 'runs-on-metal' }, 500],
  [{ manifest_environment: preview }, 200],
])('without a member, the maintenance of a node whose service has min_up and %j gets %s', async (meta, status) => {
  const services = [inFile({ Name: 'mail', Meta: { ...meta, min_up: '1' } })];
  const host = await new TestHost(null, { services }).start();
  expect(await host.put('maintenance?enable=true')).toBe(status);
});
