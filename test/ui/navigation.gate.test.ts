import { expect, it } from 'vitest';
import { describeInBrowser, openUi } from './browser.ts';
import { instancesOf, startWith } from './registry.ts';

describeInBrowser('another URL of the same page', () => {
  it('leaves the focus in a filter of older changes', async () => {
    await using registry = await startWith(instancesOf('billing', 1));
    await using page = await openUi(registry.url, { path: '/timeline?before=999999999999999' });
    await page.locator('.change').first().waitFor();
    const field = page.getByRole('searchbox', { name: 'Name starts with' });
    await field.focus();
    await page.keyboard.type('bill');
    expect(await field.inputValue()).toBe('bill');
  });

  it('shows the beginning of the list that a link leads to, and "Back" returns to the earlier position', async () => {
    const services = Array.from({ length: 80 }, (_, i) => instancesOf(`s-${i}`, 1, { metadata: { tags: ['core'] } }));
    await using registry = await startWith(services.flat());
    await using page = await openUi(registry.url, { path: '/services' });
    await page.getByRole('link', { name: 's-9', exact: true }).waitFor();
    await page.evaluate(`new Promise((resolve) => {
      addEventListener('scroll', resolve);
      scrollTo(0, 1000);
    })`);
    // As a result of the search does, which is visible at each position.
    await page.evaluate(`location.hash = '#/services?tag=core'`);
    await page.getByText('80 of 8').waitFor();
    await expect.poll(() => page.evaluate('scrollY')).toBe(0);
    await page.goBack();
    await expect.poll(() => page.evaluate('scrollY')).toBe(1000);
  });

  it('names the filter that the page of a revision keeps', async () => {
    await using registry = await startWith(instancesOf('billing', 1));
    await using page = await openUi(registry.url, { path: '/timeline?service=billing' });
    await page.locator('.change .when').first().click();
    await page.getByRole('heading', { name: /^Revision .* ago, among the changes of billing$/ }).waitFor();
  });
});
