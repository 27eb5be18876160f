import type { Page } from 'playwright-core';
import { expect, it } from 'vitest';
import { describeInBrowser, openUi } from './browser.ts';
import { instancesOf, startWith } from './registry.ts';

async function expectListed(page: Page, names: readonly string[]): Promise<void> {
  await expect.poll(() => page.locator('table.services td b').allTextContents()).toEqual(names);
}

describeInBrowser('the list of services', () => {
  it('filters by version and region, and has both in its URL', async () => {
    await using registry = await startWith([
      ...instancesOf('billing', 1, { version: '2.0.0', metadata: { region: 'EU' } }),
      ...instancesOf('mail', 1, { version: '2.0.0', metadata: { region: 'US' } }),
      ...instancesOf('shop', 1, { metadata: { region: 'EU' } }),
    ]);
    await using page = await openUi(registry.url, { path: '/services?region=EU' });
    await expectListed(page, ['billing', 'shop']);
    await page.getByRole('combobox', { name: 'Version' }).selectOption('2.0.0');
    await expectListed(page, ['billing']);
    await page.getByRole('searchbox', { name: 'Region' }).fill('US');
    await expectListed(page, ['mail']);
    expect(page.url()).toContain('#/services?region=US&version=2.0.0');
    await page.getByText('Each row counts all instances of its service.').waitFor();
  });

  it('requires all tags in its URL, as the API does', async () => {
    await using registry = await startWith([
      ...instancesOf('billing', 1, { metadata: { tags: ['core', 'pci'] } }),
      ...instancesOf('mail', 1, { metadata: { tags: ['pci'] } }),
    ]);
    await using page = await openUi(registry.url, { path: '/services?tag=core&tag=pci' });
    await expectListed(page, ['billing']);
    await page.getByRole('button', { name: 'Owner' }).click();
    expect(await page.locator('.request a').textContent()).toBe('GET /v1/catalog?tag=core&tag=pci');
    expect(await page.locator('.tools .warn').count()).toBe(0);
  });

  it('explains which services "Needed by" counts', async () => {
    await using registry = await startWith(instancesOf('billing', 1));
    await using page = await openUi(registry.url, { path: '/services' });
    const title = await page.getByRole('columnheader', { name: 'Needed by' }).getAttribute('title');
    expect(title).toMatch(/^Registered services that need it directly\./);
  });

  it('sorts the numbers in names by their value', async () => {
    await using registry = await startWith(['svc-10', 'svc-8', 'svc-9'].flatMap((name) => instancesOf(name, 1)));
    await using page = await openUi(registry.url, { path: '/services' });
    await expectListed(page, ['svc-8', 'svc-9', 'svc-10']);
  });
});
