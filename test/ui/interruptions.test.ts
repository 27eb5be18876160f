import { expect, it } from 'vitest';
import { describeInBrowser, openUi } from './browser.ts';
import { instancesOf, startWith } from './registry.ts';

/** The machine can be busy. */
const patience = { timeout: 20_000 };

describeInBrowser('a page that stays open', () => {
  it('adds new changes after the mouse has opened the menu of a link', async () => {
    await using registry = await startWith(instancesOf('billing', 1));
    await using page = await openUi(registry.url);
    await page.locator('.change a.mono').first().click({ button: 'right' });
    await page.getByRole('heading', { level: 1 }).hover();
    for (const instance of instancesOf('mail', 1)) await registry.register(instance);
    await expect.poll(() => page.locator('.change').first().textContent(), patience).toContain('mail-1');
  });
});
