import { expect, it } from 'vitest';
import { describeInBrowser, headline, openUi } from './browser.ts';
import { instancesOf, startWith } from './registry.ts';

const interfaces = { REST: 'http://10.0.0.1' };
/** Nothing expires while a slow machine runs a test. */
const patient = { heartbeat_interval: 10, unhealthy_after: 3_000, remove_after: 6_000 };

describeInBrowser('the overview', () => {
  it('still marks services of a large registry after their failed instances are removed', async () => {
    const short = { heartbeat_interval: 10, unhealthy_after: 30, remove_after: 60 };
    await using registry = await startWith([
      ...['billing', 'shop', 'web'].flatMap((name) => instancesOf(name, 201)),
      { name: 'web', id: 'failed', version: '1.0.0', interfaces, ttl: short },
    ]);
    await registry.advance(60_000);
    await using page = await openUi(registry.url);
    await page.getByText('201 of 202 instances are serving').waitFor();
    expect(await page.locator('.strip span.warn').allTextContents()).toEqual(['web']);
  });

  it('shows a removed instance as a problem for an hour, even if nothing else changes', async () => {
    const ttl = { heartbeat_interval: 10, unhealthy_after: 30, remove_after: 60 };
    await using registry = await startWith(instancesOf('web', 2).map((web, i) => ({ ...web, ttl: i ? ttl : patient })));
    await registry.advance(60_000);
    await using page = await openUi(registry.url);
    await page.getByText('1 of 2 instances is serving').waitFor();
    for (let i = 0; i < 2; i++) {
      await registry.advance(2_000_000);
      await registry.heartbeat({ name: 'web', id: 'web-1' });
    }
    // Ends the long poll of the page.
    await registry.advance(30_000);
    await headline(page, 'All services are up.', '1 instance of 1 service.').waitFor();
  });

  it('reports that a service breaks others if it fails after each start and none of its instances is left', async () => {
    await using registry = await startWith(instancesOf('web', 1, { metadata: { dependencies: ['jobs'] } }));
    for (let i = 0; i < 3; i++) {
      await registry.advance(20_000);
      await registry.register({ name: 'jobs', id: `worker-${i}`, version: '1.0.0', interfaces });
      await registry.deregister({ name: 'jobs', id: `worker-${i}` });
    }
    await using page = await openUi(registry.url);
    const problem = page.locator('.problems li', { hasText: 'jobs flapping' });
    await problem.getByText('Breaks web.').waitFor();
    expect(await problem.getByRole('link', { name: 'Show impact' }).getAttribute('href')).toMatch(/^#\/graph\/./);
  });
});
