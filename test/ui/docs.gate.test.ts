import { expect, it } from 'vitest';
import { startTestRegistry } from '../../src/testing/index.ts';
import { isLongRun } from '../long-run.ts';
import { describeInBrowser, expectAccessible, openUi } from './browser.ts';

describeInBrowser('the API reference', () => {
  it('has the design of the web UI, and a link back', async () => {
    await using registry = await startTestRegistry();
    for (const theme of ['light', 'dark'] as const) {
      await using page = await openUi(registry.url, { theme, size: 'phone' });
      await page.goto(`${registry.url}/docs`);
      await page.getByRole('heading', { name: 'Register an instance', exact: true }).waitFor();
      // This check takes seconds on such a long page, and the other pages check the colours of the light theme.
      if (theme === 'dark' || isLongRun) await expectAccessible(page);
      const ground = await page.evaluate('getComputedStyle(document.documentElement).backgroundColor');
      expect(ground).toBe(theme === 'light' ? 'rgb(255, 255, 255)' : 'rgb(18, 25, 27)');
      expect(await page.evaluate(`document.fonts.check('13px "Hanken Grotesk"')`)).toBe(true);
      expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(390);
      await page.getByRole('link', { name: 'Register an instance', exact: true }).first().click();
      const bar = await page.getByRole('banner').boundingBox();
      const heading = await page.getByRole('heading', { name: 'Register an instance', exact: true }).boundingBox();
      expect(heading?.y).toBeGreaterThan(bar?.height ?? 0);
      await page.getByRole('link', { name: 'Cluster', exact: true }).click();
      await page.getByText('1 member, leader node-1').waitFor();
      expect(page.errors).toEqual([]);
    }
  });

  it('has the theme that was chosen in the web UI', async () => {
    await using registry = await startTestRegistry();
    await using page = await openUi(registry.url);
    await page.getByRole('button', { name: 'Dark theme' }).click();
    await page.goto(`${registry.url}/docs`);
    const ground = await page.evaluate('getComputedStyle(document.documentElement).backgroundColor');
    expect(ground).toBe('rgb(18, 25, 27)');
    expect(page.errors).toEqual([]);
  });
});
