import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { servedAs } from '../../../src/shared/model/served-as.ts';
import { markOf, servedAsKey } from '../../../src/shared/replicated/drains/served-mark.ts';
import type { Environment } from '../../../src/shared/replicated/records.ts';
import { call } from '../../harness/rest.ts';
import { startMember } from '../../server/api/dns/dns-member.ts';

const preview = 'pr-12-on-staging';
let running: Awaited<ReturnType<typeof startMember>>;

beforeAll(async () => {
  running = await startMember();
});

afterAll(() => running.stop());

const register = (name: string, id: string, environment: Environment) =>
  running.register(name, id, '127.0.0.1:80', { metadata: { environment } });

test("a preview with the id of staging's instance is told to use another id", async () => {
  await register('billing', 'a', 'staging');
  await expect(register('billing', 'a', preview)).rejects.toMatchObject({
    code: 'validation_error',
    field: 'id',
    message: expect.stringMatching(/is listed in staging.*another id/),
  });
});

test("a new name in Consul's API moves an id only as a registration with the same name does", async () => {
  const put = (Name: string, environment: string) =>
    running.putToConsul('service/register', { Name, ID: 'web', Meta: { manifest_environment: environment } });
  const listed = async () => (await call(running.url, 'GET', '/v1/agent/service/web')).body.Service;
  await put('web-pr', preview);
  await put('web-old', 'staging');
  await put('web', 'staging');
  await expect(put('web-pr', preview)).rejects.toThrow('is listed in staging');
  expect(await listed()).toBe('web');
});

test('a source lists an instance of a preview beside the others', async () => {
  const { member, stop } = await startMember();
  onTestFinished(stop);
  const { lease_id } = await member.sources.open({ name: 'k8s', kind: 'kubernetes', holder_id: '0123456789abcdef' });
  const put = Object.entries({ 'k8s-a': 'staging', 'k8s-b': preview }).map(([id, environment]) => ({
    ...{ name: 'web', id, version: '1.0.0', interfaces: { CLI: 'x' }, metadata: { environment } },
  }));
  expect(await member.sources.change({ name: 'k8s', lease_id, put })).toMatchObject({ refused: [] });
  expect((await member.registry.getInstances('web', {})).value).toHaveLength(2);
});

test('simultaneous registrations cannot pass the limit of further environments', async () => {
  const all = Array.from({ length: 103 }, (_, at) => register('many', `i${at}`, `pr-${at}-on-staging`));
  const refused = (await Promise.allSettled(all)).flatMap((each) => ('reason' in each ? each.reason.code : []));
  expect(refused).toEqual(Array(3).fill('rate_limit_exceeded'));
});

test('expect works in a separate environment, and is refused in a preview', async () => {
  const { registry } = running.member;
  for (const environment of ['staging-qa', preview] as const) await register('mail', environment, environment);
  const stated = { name: 'mail', environment: 'staging-qa', count: 2 };
  expect(await registry.expect(stated, { environments: ['staging-*'] })).toEqual({ ...stated, serving: 1 });
  await expect(registry.expect(stated, { environments: ['staging'] })).rejects.toMatchObject({ code: 'forbidden' });
  await expect(registry.expect({ ...stated, environment: preview })).rejects.toThrow('is a preview');
});

test.each([
  ['staging', 'staging', true],
  ['staging-qa', 'staging-qa', true],
  [preview, preview, true],
  [preview, 'staging', false],
  [undefined, preview, false],
] as const)(
  'the failed calls of a caller in %s to an instance in %s count against that instance: %s',
  async (environment, called, counts) => {
    const { registry } = running.member;
    const name = `in-${called}`;
    const { lease_id } = await register(name, 'a', called);
    const caller = { name: 'shop', id: `${environment}-to-${called}`, environment };
    await registry.reportCalls({
      caller,
      instances: [{ name, id: 'a', lease_id, calls: 9, failures: 9, failure: '503' }],
    });
    expect(registry.callReports.about(name).filter((each) => each.caller.id === caller.id)).toHaveLength(
      Number(counts),
    );
  },
);

test.each([false, true])(
  'the failed calls of staging to an instance of production count against it if it is shared: %s',
  async (isShared) => {
    const { registry } = running.member;
    const name = `shared-${isShared}`;
    const { lease_id } = await running.register(name, 'a', '127.0.0.1:80', { metadata: { manifest_shared: isShared } });
    const caller = { name: 'shop', id: `to-${name}`, environment: 'staging' } as const;
    await registry.reportCalls({
      caller,
      instances: [{ name, id: 'a', lease_id, calls: 9, failures: 9, failure: '503' }],
    });
    expect(registry.callReports.about(name).filter((each) => each.caller.id === caller.id)).toHaveLength(
      Number(isShared),
    );
  },
);

test('the mark of serve can have the longest name of an environment', () => {
  const mark = servedAs('billing', `${'1'.repeat(52)}-on-staging`);
  expect(markOf({ [servedAsKey]: mark })).toBe(mark);
});
