import { expect, it } from 'vitest';
import { hostGeo, reportGeo } from '../projections/views/hosted-geo.ts';
import { useVirtualTime } from '../virtual-time.ts';
import { describeInBrowser, openUi } from './browser.ts';
import { startWith } from './registry.ts';

useVirtualTime();

describeInBrowser('a program that takes a new id at each start', () => {
  it('counts as one process on each page, and keeps a row for each id on the page of its service', async () => {
    await using registry = await startWith([]);
    await hostGeo(registry);
    await using page = await openUi(registry.url);
    const expectOn = async (path: string, ...texts: readonly (string | RegExp)[]) => {
      await page.goto(`${registry.url}/ui/#/${path}`);
      for (const text of texts) await expect.poll(() => page.locator('main').textContent()).toMatch(text);
      expect(await page.locator('main').textContent()).not.toContain('service_defaults:');
    };
    await expectOn('services', /geo\D*1 of 2/);
    await expectOn('nodes/h1', '1 of 3 instances serving', 'check fails: No response within 2 s');
    await expectOn('services/geo', '1 of 2 instances is serving', '1 now, 2 at the peak');
    expect(await page.locator('.service-instances [aria-expanded]').count()).toBe(4);
    await expectOn('graph', 'partly down, 1 of 2 serving');
  });

  it('adds no earlier id to the size of its service in the timeline', async () => {
    await using registry = await startWith([]);
    for (const [start, port] of [81, 81, 82, 83].entries()) await reportGeo(registry.url, start, port, 'passing');
    for (const start of [2, 3]) await reportGeo(registry.url, start, 80 + start, 'passing', { colour: 'blue' });
    await using page = await openUi(registry.url, { path: '/timeline?service=geo' });
    await expect.poll(() => page.locator('.change .what').first().textContent()).toMatch(/^(geo )?2 instances/);
  });
});
