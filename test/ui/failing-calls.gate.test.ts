import { expect, it } from 'vitest';
import { call } from '../harness/rest.ts';
import { describeInBrowser, expectAccessible, headline, openUi } from './browser.ts';
import { instancesOf, startWith } from './registry.ts';

describeInBrowser('a service that fails its callers', () => {
  it('is red if all calls of all its dependents fail, and amber otherwise, and no page repeats the numbers', async () => {
    await using registry = await startWith([
      ...instancesOf('shop', 2, { metadata: { dependencies: ['stock'] } }),
      ...instancesOf('stock', 2),
    ]);
    const report = async (caller: string, name: string, calls: number, failing: number) => {
      const instances = (await registry.getInstances(name))
        .slice(0, failing)
        .map(({ id, lease_id }) => ({ name, id, lease_id, calls, failures: calls, failure: '503' }));
      await call(registry.url, 'POST', '/v1/call-reports', { caller: { name: caller, id: `${caller}-1` }, instances });
    };
    await using page = await openUi(registry.url);
    /** An alarm ends soon after the last report, so each page gets new reports. */
    const open = async (path: string, text: string) => {
      for (let i = 0; i < 2; i++) {
        await registry.advance(10_000);
        await report('shop', 'stock', 617, 2);
        await report('edge', 'shop', 77, 1);
      }
      await page.goto(`${registry.url}/ui/#${path}`);
      await page.reload();
      await headline(page, text).waitFor();
    };
    const expectIcons = (where: string, colours: readonly string[]) =>
      expect
        .poll(() => page.locator(`${where} .icon`).evaluateAll((all) => all.map(({ classList }) => classList[1])))
        .toEqual(colours);
    const countOf = async (text: RegExp) => (await page.locator('main').textContent())?.match(text)?.length;

    await open('/', 'stock is failing calls');
    await expectIcons('.problems li', ['bad', 'warn']);
    expect(await countOf(/1234 of 1234/g)).toBe(1);
    expect(await page.locator('.strip a[title^=stock] path.up').count()).toBe(0);
    await expectAccessible(page);

    await open('/services', 'stock is failing calls');
    await expectIcons('table.services tbody', ['bad', 'warn']);

    await open('/services/stock', '2 of 2 instances fail calls from shop.');
    await expectIcons('.service-instances tbody', ['bad', 'bad']);
    await page.getByText('2 now, 2 at the peak').waitFor();
    await page.locator('.why.severe').waitFor();
    expect(await countOf(/1234 of 1234/g)).toBe(1);
    await expectAccessible(page);

    await open('/services/shop', '1 of 2 instances fails calls from edge.');
    await expectIcons('.service-instances tbody', ['warn', 'live']);
    expect(page.errors).toEqual([]);
  });
});
