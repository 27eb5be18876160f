import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import type { Page } from 'playwright-core';
import { expect, it } from 'vitest';
import { projectDirectory } from '../harness/python.ts';
import { describeInBrowser, expectAccessible, headline, openUi } from './browser.ts';
import { instancesOf, longLease, startWith } from './registry.ts';

const unhealthy = { ...longLease, heartbeat_interval: 10, unhealthy_after: 30 };

/** Opens an action, and returns its commands as they are copied. */
async function open(page: Page, title: string, service: string): Promise<string> {
  const button = page.getByRole('button', { name: new RegExp(`^${title} ?: ${service}$`) });
  await button.click();
  return (await page.getByRole('listitem').filter({ has: button }).locator('pre').textContent()) ?? '';
}

function run(program: string) {
  const direct = program.replaceAll('npx chora-manifest', 'node bin/chora-manifest.js');
  return promisify(execFile)('sh', ['-ec', direct], { cwd: projectDirectory });
}

describeInBrowser('the action of a problem', () => {
  it('is about production if a service is up only in staging', async () => {
    await using registry = await startWith([
      ...instancesOf('billing', 1, { metadata: { environment: 'production', dependencies: ['ledger'] } }),
      ...instancesOf('ledger', 2, { metadata: { environment: 'staging' } }),
    ]);
    await using page = await openUi(registry.url);
    expect(await open(page, 'How to start', 'ledger')).toContain('wait ledger --environment production');
    expect((await page.locator('.problems li').allInnerTexts()).join()).toMatch(
      /^ledger missing\s+The service 'ledger' has instances in staging,.*Breaks billing\./s,
    );
    expect(await page.locator('.strip .bad').textContent()).toBe('ledger');
    await page.goto(`${registry.url}/ui/#/services/billing`);
    await page.locator('.why', { hasText: /ledger.* missing/ }).waitFor();
    await page.goto(`${registry.url}/ui/#/services/ledger`);
    await page.getByRole('heading', { name: 'missing in production' }).waitFor();
    await page.goto(`${registry.url}/ui/#/graph`);
    await page
      .locator('.startup')
      .getByRole('link', { name: /ledger.*missing$/ })
      .waitFor();
    expect(await headline(page).textContent()).toContain('ledger is missing.');
    await page.goto(`${registry.url}/ui/#/services`);
    const outage = page.getByRole('row', { name: 'ledger' }).getByText('missing');
    await outage.waitFor();
    await page.getByRole('combobox', { name: 'Environment' }).selectOption('staging');
    await outage.waitFor({ state: 'detached' });
  });

  it('does not call a service in staging broken because of an outage in production', async () => {
    await using registry = await startWith([
      ...instancesOf('billing', 1, { metadata: { environment: 'production', dependencies: ['ledger'] } }),
      ...instancesOf('lab', 1, { metadata: { environment: 'staging', dependencies: ['ledger'] } }),
      ...instancesOf('ledger', 1, { metadata: { environment: 'staging' } }),
    ]);
    await using page = await openUi(registry.url, { path: '/services/lab?environment=staging' });
    await page.locator('.related').getByRole('link', { name: 'ledger' }).waitFor();
    expect(await page.locator('.why').count()).toBe(0);
  });

  it('has commands that show the history of unhealthy instances, or wait for a service', async () => {
    await using registry = await startWith([
      ...instancesOf('billing', 3, { metadata: { dependencies: ['pdf'] } }).map((each, i) =>
        i > 0 ? { ...each, ttl: unhealthy } : each,
      ),
      ...instancesOf('mail', 1).map((each) => ({ ...each, ttl: unhealthy })),
      ...instancesOf('web', 2).map((each, i) => (i > 0 ? { ...each, ttl: { ...unhealthy, remove_after: 60 } } : each)),
    ]);
    await registry.advance(60_000);
    await using page = await openUi(registry.url);
    expect((await run(await open(page, 'What to do', 'billing'))).stdout).toContain('unhealthy');
    expect(await open(page, 'How to restart', 'mail')).toContain('chora-manifest wait mail');
    expect(await open(page, 'What to do', 'web')).toContain('chora-manifest watch web');
    await page.getByText('Start new instances in the same environment').waitFor();
    const waiting = await open(page, 'How to start', 'pdf');
    await expectAccessible(page);
    for (const instance of instancesOf('pdf', 1)) await registry.register(instance);
    await run(waiting);
    expect(page.errors).toEqual([]);
  });

  it('drains a flapping instance, but none that is gone', async () => {
    await using registry = await startWith([...instancesOf('job', 4), ...instancesOf('web', 2)]);
    for (const id of ['short-1', 'short-2', 'short-3']) {
      for (const web of instancesOf('web', 1)) await registry.register(web);
      // Beside a young instance at the same address, these would be the recycled workers of a pool.
      for (const job of instancesOf('job', 5).slice(4)) await registry.register({ ...job, id });
      await registry.deregister({ name: 'job', id });
    }
    await using page = await openUi(registry.url);
    const drain = await open(page, 'How to drain', 'web');
    await page.getByText('set MANIFEST_AUTH_TOKEN').waitFor();
    await run(drain);
    const drained = (await registry.getInstances('web')).filter(({ draining }) => draining);
    expect(drained.map(({ id }) => id)).toEqual(['web-1']);
    await open(page, 'How to drain', 'job');
    await page.getByText('chora-manifest history job').waitFor();
  });

  it('drains no instance if the only other one is drained, or in another environment', async () => {
    const pay = instancesOf('pay', 2).map((each, i) => ({
      ...each,
      metadata: { environment: i === 0 ? 'production' : 'staging' } as const,
    }));
    await using registry = await startWith([...pay, ...instancesOf('web', 2)]);
    await run(`MANIFEST_URL=${registry.url} npx chora-manifest drain web web-2`);
    for (let i = 0; i < 3; i++) {
      for (const each of [...pay.slice(0, 1), ...instancesOf('web', 1)]) await registry.register(each);
    }
    await using page = await openUi(registry.url);
    expect(await open(page, 'What to do', 'pay')).toContain('chora-manifest history pay');
    expect(await open(page, 'How to drain', 'web')).toContain('chora-manifest history web');
    expect(await page.getByText('Draining does not help').count()).toBe(2);
  });

  it('does not rely on failing instances that the overview only counts', async () => {
    const failing = instancesOf('pay', 11, { metadata: { environment: 'production' } });
    const unfit = failing.slice(0, 1).map((each) => ({ ...each, id: 'only-tcp', interfaces: { TCP: '10.0.1.1:80' } }));
    await using registry = await startWith([...failing, ...unfit]);
    for (let i = 0; i < 3; i++) await Promise.all(failing.map((each) => registry.register(each)));
    await using page = await openUi(registry.url);
    expect(await open(page, 'How to drain', 'pay')).toContain('chora-manifest history pay');
  });

  it('has commands that work for an id that looks like an option', async () => {
    const failing = instancesOf('web', 1).map((each) => ({ ...each, id: '-Vx9' }));
    await using registry = await startWith([...failing, ...instancesOf('web', 1)]);
    for (let i = 0; i < 3; i++) for (const each of failing) await registry.register(each);
    await using page = await openUi(registry.url);
    await run(await open(page, 'How to drain', 'web'));
    expect(await registry.getInstances('web')).toContainEqual(expect.objectContaining({ id: '-Vx9', draining: true }));
  });

  it('drains no instance that is the only one with an interface', async () => {
    const [failing, other] = [instancesOf('web', 1), instancesOf('web', 2).slice(1)];
    await using registry = await startWith([
      ...failing,
      ...other.map((each) => ({ ...each, interfaces: { gRPC: '10.0.0.2:9001' } })),
    ]);
    for (let i = 0; i < 3; i++) for (const each of failing) await registry.register(each);
    await using page = await openUi(registry.url);
    expect(await open(page, 'How to drain', 'web')).toContain('chora-manifest history web');
  });
});
