import { expect, it } from 'vitest';
import { describeInBrowser, expectAccessible, headline, openUi } from './browser.ts';
import { instancesOf, startWith } from './registry.ts';

const ttl = { heartbeat_interval: 10, unhealthy_after: 30, remove_after: 3_600 };
const metadata = { environment: 'production' } as const;

const fleet = [
  ...instancesOf('checkout', 1, { metadata: { ...metadata, dependencies: ['ledger', 'search', 'stripe-proxy'] } }),
  ...instancesOf('auth', 1),
  ...instancesOf('ledger', 3, { metadata }).map((each) => ({ ...each, ttl })),
  ...instancesOf('search', 3, { metadata }).map((each, i) => (i === 0 ? { ...each, ttl } : each)),
];

describeInBrowser('a service with no instance up', () => {
  it('is down, red and first on every page', async () => {
    await using registry = await startWith(fleet);
    await registry.advance(600_000);
    await using page = await openUi(registry.url);
    const icons = (rows: string) => page.locator(`${rows} .icon`);
    const open = async (name: string, text: RegExp) => {
      await page.getByRole('link', { name, exact: true }).first().click();
      await headline(page, text).waitFor();
    };

    await open(
      'Overview',
      /^ledger is down, search is partly down, and stripe-proxy is missing\. .* of 5 services\. 3 services need attention\.$/,
    );
    expect(await icons('.problems li').evaluateAll((all) => all.map((icon) => icon.ariaLabel))).toEqual([
      'silent',
      'down',
      'partly down',
      'missing',
    ]);
    expect(await icons('.problems li').nth(1).getAttribute('class')).toContain('bad');
    expect(await page.locator('.strip span', { hasText: 'ledger' }).getAttribute('class')).toContain('bad');
    await page.getByText(/^Times in \S+$/).waitFor();
    await expectAccessible(page);

    await open('Services', /^ledger is down\. 5 services/);
    await expect
      .poll(() => page.locator('tbody tr td:first-child').allTextContents())
      .toEqual(['ledger', 'stripe-proxy', 'auth', 'checkout', 'search']);
    expect(await icons('tbody').first().getAttribute('aria-label')).toBe('down');

    await open('Graph', /^ledger is down\. 5 services start in 2 steps\. stripe-proxy is missing\.$/);
    expect(await page.locator('.startup .node').first().getAttribute('title')).toBe('ledger: down, 0 of 3 serving');
    await page.locator('.sheet .node.down').waitFor();
    await expectAccessible(page);

    await open('Services', /^ledger is down\. 5 services, /);
    await open('ledger', /^ledger is down\. 0 of 3 instances are serving\. Version 1\.0\.0/);
    expect(await page.locator('.service-instances td:last-child time').first().textContent()).toMatch(/^1\d min ago$/);
  });
});
