import { expect, it } from 'vitest';
import { describeInBrowser, openUi } from './browser.ts';
import { instancesOf, startWith } from './registry.ts';

/** Counts how often the page compares two texts: it blocks input meanwhile. */
const countComparisons = `{
  window.comparisons = 0;
  const { compare } = new Intl.Collator('en', { numeric: true });
  Object.defineProperty(Intl.Collator.prototype, 'compare', { value: (a, b) => (comparisons++, compare(a, b)) });
}`;

describeInBrowser('the page of a large service', () => {
  it('does not sort all instances again when one of them changes', async () => {
    const instances = instancesOf('web', 200).map((each, i) => ({ ...each, id: `web-${(i * 7_919) % 10_007}` }));
    await using registry = await startWith(instances);
    await using page = await openUi(registry.url, { path: '/services/web' });
    await page.addInitScript(countComparisons);
    await page.reload();
    await page.getByRole('button', { name: 'web-0', exact: true }).waitFor();
    const first = Number(await page.evaluate('comparisons'));
    await registry.update({ name: 'web', id: 'web-0', interfaces: { REST: 'http://10.9.9.9:9000' } });
    await page.getByRole('cell', { name: '10.9.9.9:9000' }).waitFor();
    expect(Number(await page.evaluate('comparisons')) - first).toBeLessThan(first / 2);
  });
});
