import { expect, it } from 'vitest';
import { describeInBrowser, openUi } from './browser.ts';
import { instancesOf, longLease, startWith } from './registry.ts';

describeInBrowser('a service that is not among the worst 100 problems', () => {
  it('has no countdown, because the registry does not report when its instance is removed', async () => {
    const ttl = { ...longLease, heartbeat_interval: 10, unhealthy_after: 30 };
    const instances = Array.from({ length: 101 }, (_, i) => instancesOf(`s-${i}`, 1)).flat();
    await using registry = await startWith(instances.map((instance) => ({ ...instance, ttl })));
    await registry.advance(31_000);
    const lastProblem = async () => (await registry.overview()).problems[100]?.service;
    await expect.poll(lastProblem).toBeDefined();
    await using page = await openUi(registry.url, { path: `/services/${await lastProblem()}` });
    expect(await page.locator('.service-instances tbody time').last().textContent()).toMatch(/ ago$/);
  });

  it('has its gap in the strip of the overview if it is missing', async () => {
    const ttl = { ...longLease, heartbeat_interval: 10, unhealthy_after: 30 };
    const failing = Array.from({ length: 100 }, (_, i) => instancesOf(`s-${i}`, 1)).flat();
    await using registry = await startWith([
      ...failing.map((instance) => ({ ...instance, ttl })),
      ...instancesOf('billing', 1, { metadata: { dependencies: ['pdf-export'] } }),
    ]);
    await registry.advance(31_000);
    const lastProblem = async () => (await registry.overview()).problems[100]?.service;
    await expect.poll(lastProblem).toBe('pdf-export');
    await using page = await openUi(registry.url);
    await page.getByTitle('billing: 1 of 1 serving').waitFor();
    expect(await page.getByTitle('pdf-export: missing').count()).toBe(1);
  });
});
