import { expect, it, onTestFinished, vi } from 'vitest';
import { troubleText } from '../../../../src/cli/terminal/overview.ts';
import type { Overview } from '../../../../src/shared/model/overview.ts';
import { adminToken } from '../../../server/security/secured.ts';
import { startMemberWith } from '../../../ui/registry.ts';
import { run } from '../../command-line.ts';

it('status begins with a lost service, and expect ends the alarm', async () => {
  await using registry = await startMemberWith([]);
  const { client } = registry;
  // The counts of status must omit this instance.
  await expect.poll(() => client.getInstances('manifest')).toHaveLength(1);
  vi.stubEnv('MANIFEST_AUTH_TOKEN', adminToken);
  onTestFinished(() => void vi.unstubAllEnvs());
  const cli = (...words: string[]) => run([...words, '--url', registry.url]);
  const metrics = async () => (await fetch(`${registry.url}/v1/metrics/services`)).text();
  await client.register({ name: 'web', id: 'a', version: '1.0.0', interfaces: { CLI: 'x' }, metadata: { min_up: 1 } });
  await cli('expect', 'web', '2');
  expect((await cli('services')).err).toContain('web: 1 of 2 instances is serving');
  await client.deregister({ name: 'web', id: 'a', reason: 'a release' });
  const { out } = await cli('status');
  expect(out).toMatch(/^web is down\.\n0 of 2 instances up/);
  expect(await metrics()).toMatch(/^manifest_service_min_up\{service="web".* 1$/m);
  expect(await metrics()).toMatch(/^manifest_service_verdict\{service="web".*state="down"\} 1$/m);

  expect(out).not.toContain('chora-manifest expect');
  expect((await cli('expect', 'web', '0')).out).toBe('retired web in production\n');
  expect((await cli('status')).out).toContain('0 of 0 instances up, no service needs attention');
  expect((await cli('history', 'web')).out).toMatch(/expected +web +- .*127\.0\.0\.1 +web was retired in production/);
  expect((await cli('history', 'shop')).out).toBe('');
});

it.each(['staging', 'pr-12-on-staging'])(
  "expect 0 in %s releases production's name only if the command names production",
  async (own) => {
    await using registry = await startMemberWith([]);
    const { client, url } = registry;
    const web = { name: 'web', version: '1.0.0', interfaces: { CLI: 'x' } };
    for (const environment of ['staging', 'production'] as const)
      await client.register({ ...web, id: environment, metadata: { environment } });
    await client.deregister({ name: 'web', id: 'production', reason: 'exit code 7' });
    const lookUp = async () => (await fetch(`${url}/v1/services/web`)).status;
    const retire = (...flags: string[]) => {
      vi.stubEnv('MANIFEST_ENVIRONMENT', own);
      return run(['expect', 'web', '0', ...flags, '--url', url]);
    };

    const refused = await retire();
    expect(refused).toMatchObject({ code: 2, err: expect.stringContaining(`add --environment ${own}`) });
    expect(await lookUp()).toBe(404);

    const named = await retire('--environment', 'production');
    expect(named.out).toBe('retired web in production\n');
    expect(named.err).toBe('warning: Callers without an environment will get web from staging.\n');
    expect(await lookUp()).toBe(200);
    expect((await retire('--environment', 'production')).err).toBe('');
  },
);

it('expect warns if the service still needs attention', async () => {
  await using registry = await startMemberWith([]);
  vi.stubEnv('MANIFEST_AUTH_TOKEN', adminToken);
  onTestFinished(() => void vi.unstubAllEnvs());
  const retire = () => run(['expect', 'web', '0', '--url', registry.url]);
  const instance = { id: 'a', version: '1.0.0', interfaces: { CLI: 'x' } };
  await registry.client.register({ ...instance, name: 'web' });
  await registry.client.register({ ...instance, name: 'shop', metadata: { dependencies: ['web'] } });
  await registry.client.deregister({ name: 'web', id: 'a' });
  expect((await retire()).err).toContain('web still needs attention');
  await registry.client.deregister({ name: 'shop', id: 'a' });
  expect(await retire()).toMatchObject({ out: 'retired web in production\n', err: '' });
});

it('status begins with a vanished service, unless it is asked about another environment', () => {
  const vanished_services = [{ service: 'web', environment: 'staging', text: '' }];
  const overview = {
    problems: [],
    problems_total: 0,
    vanished_services,
    vanished_services_total: 1,
  } as unknown as Overview;
  expect(troubleText(overview)).toBe('web is no longer running in staging.');
});

it('expect 0 releases the name that a crashed preview keeps, and refuses another number', async () => {
  await using registry = await startMemberWith([]);
  vi.stubEnv('MANIFEST_AUTH_TOKEN', adminToken);
  onTestFinished(() => void vi.unstubAllEnvs());
  const { client } = registry;
  const preview = 'pr-12-on-staging';
  for (const environment of ['staging', preview] as const)
    await client.register({
      name: 'web',
      id: environment,
      version: '1.0.0',
      interfaces: { CLI: 'x' },
      metadata: { environment },
    });
  await client.deregister({ name: 'web', id: preview, reason: 'exit code 7' });
  const claims = async () => (await client.list({ services: ['web'], include_environment: preview }))[0]?.claims;
  const state = (count: string) => run(['expect', 'web', count, '--environment', preview, '--url', registry.url]);
  expect((await state('1')).err).toContain('Use the number 0 to release the name');
  expect(await claims()).toEqual(['staging', preview]);
  expect(await state('0')).toMatchObject({
    out: `${preview} no longer keeps the name web\n`,
    err: `warning: Callers in ${preview} will get web from staging.\n`,
  });
  expect(await claims()).toBeUndefined();
});
