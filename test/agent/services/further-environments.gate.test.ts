import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Secured, startSecured } from '../../server/security/secured.ts';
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
  }
  expect(await host.atMember('health/service/web?tag=staging')).toHaveLength(1);
});

test('a service in a preview is not sent to members that would ignore its environment', async () => {
  const services = [inFile(serviceIn(preview)), inFile({ Name: 'db', Meta: { environment: 'staging' } })];
  const host = new TestHost(member, { services });
  host.featureLevel = 13;
  await host.start();
  expect(await host.listed()).toEqual(['db']);
  expect(host.warnings).toContain('the members refuse a service, and the agent keeps trying');
  const response = await host.send('PUT', 'service/register', { ...serviceIn(preview), ID: 'other' });
  expect(response.body).toContain('Upgrade all members');
  host.featureLevel = undefined;
  await host.pass(5);
  expect(await host.listed()).toEqual(['db', 'web']);
});

test.each([
  [{ environment: 'runs-on-metal' }, 500],
  [{ manifest_environment: preview }, 200],
])('without a member, the maintenance of a node whose service has min_up and %j gets %s', async (meta, status) => {
  const services = [inFile({ Name: 'mail', Meta: { ...meta, min_up: '1' } })];
  const host = await new TestHost(null, { services }).start();
  expect(await host.put('maintenance?enable=true')).toBe(status);
});
