import { expect, it } from 'vitest';
import { startTestRegistry } from '../../src/testing/index.ts';
import { describeInBrowser, expectAccessible, openUi } from './browser.ts';

describeInBrowser('the manual', () => {
  it('finds a section and shows its diagram, at a member and from a disk', async () => {
    await using registry = await startTestRegistry();
    await using page = await openUi(registry.url);
    await page.getByRole('link', { name: 'Manual' }).click();
    for (const isOnDisk of [false, true]) {
      if (isOnDisk) await page.goto(new URL('../../dist/manual/internals/testing.html', import.meta.url).href);
      await page.getByRole('searchbox', { name: 'Search the manual' }).fill('concept lease');
      await page
        .getByRole('search')
        .getByRole('link', { name: /^Concepts › / })
        .first()
        .click();
      await page.waitForURL(/\/manual\/concepts\.html#./);
      expect(await page.getByRole('navigation').locator('[aria-current]').textContent()).toBe('Concepts');
      expect(
        await page
          .locator('main img')
          .first()
          .evaluate((image: HTMLImageElement) => image.naturalWidth),
      ).toBe(840);
      if (!isOnDisk) await expectAccessible(page);
    }
    expect(page.errors).toEqual([]);
  });
});
