import { expect, it } from 'vitest';
import { describeInBrowser, headline, openUi } from './browser.ts';
import { endSharedWorker, registerOne, startProxy } from './live-pages.ts';
import { instancesOf, startWith } from './registry.ts';

describeInBrowser('what a page shows', () => {
  it('is current again after the browser has ended the shared worker, even without the member that serves its file', async () => {
    await using registry = await startWith([]);
    using proxy = await startProxy(registry.url);
    await using page = await openUi(proxy.url);
    const isLoaded = `performance.getEntriesByType('resource').some(({ name }) => /feed-.*js$/.test(name))`;
    await expect.poll(() => page.evaluate(isLoaded), { timeout: 60_000 }).toBe(true);
    proxy.failing = '/ui';
    await endSharedWorker(page, proxy.url);
    await registerOne(registry, 'billing');
    await headline(page, 'All services are up.', '1 instance of 1 service.').waitFor();
  });

  it('has its age if a part of it cannot be read, although the members respond', async () => {
    await using registry = await startWith(instancesOf('billing', 1));
    using proxy = await startProxy(registry.url);
    await using page = await openUi(proxy.url);
    await headline(page, 'All services are up.', '1 instance of 1 service.').waitFor();
    proxy.failing = '/v1/overview';
    await registerOne(registry, 'gateway');
    await page.getByText('This page gets no new data.').waitFor();
    await page.getByRole('heading', { name: /^\d+ s ago: 1 instance of 1 service\.$/ }).waitFor();
    await using late = await openUi(proxy.url);
    await late.getByText('This page appears when its data can be read again.').waitFor();
    proxy.failing = 'none';
    await headline(page, 'All services are up.', '2 instances of 2 services.').waitFor();
    await page.getByText('Live from node-1').waitFor();
  });
});
