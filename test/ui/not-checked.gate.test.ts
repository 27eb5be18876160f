import { expect, it } from 'vitest';
import { call } from '../harness/rest.ts';
import { describeInBrowser, expectAccessible, openUi } from './browser.ts';
import { startWith } from './registry.ts';

describeInBrowser('a service that nothing checks', () => {
  it('is not vouched for on any page', async () => {
    await using registry = await startWith([]);
    const node = { name: 'host-1', address: '10.0.0.1', meta: {}, version: '0.7.0' };
    for (const service of [null, { Name: 'rate', Port: 80 }])
      await call(registry.url, 'PUT', '/v1/agent/hosted', { node, service, checks: [] });
    await using page = await openUi(registry.url);
    await page.getByRole('heading', { name: 'No problem is known, but 1 service is not checked.' }).waitFor();

    await page.getByRole('list', { name: 'Notes' }).getByRole('link', { name: 'rate' }).click();
    await page.getByRole('heading', { name: 'rate is up (not checked).' }).waitFor();
    const instances = page.locator('.service-instances');
    await instances.getByRole('cell', { name: 'not checked', exact: true }).waitFor();
    expect(await instances.textContent()).not.toMatch(/Heartbeat|ttl/);
    await page.getByText('No service declares that it needs it.').waitFor();
    await page.locator('.related').getByText('none declared').first().waitFor();
    await expectAccessible(page);

    await page.getByRole('navigation').getByRole('link', { name: 'Services' }).click();
    await page.getByRole('heading', { name: 'No problem is known, but 1 service is not checked.' }).waitFor();
    await page.getByRole('navigation').getByRole('link', { name: 'Graph' }).first().click();
    await page.getByRole('heading', { name: /services declare no dependencies/ }).waitFor();
  });
});
