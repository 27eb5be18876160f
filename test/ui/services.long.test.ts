import { it } from 'vitest';
import { describeInBrowser, openUi } from './browser.ts';
import { instancesOf, startWith } from './registry.ts';
import { expectNames } from './services-table.ts';

describeInBrowser('the services page', () => {
  it('lets services that need attention stay where they are while others fail', async () => {
    const needing = (name: string, dependency: string) =>
      instancesOf(name, 1, { metadata: { dependencies: [dependency] } });
    await using registry = await startWith(needing('web', 'mail'));
    await using page = await openUi(registry.url, { path: '/services?status=attention' });
    await expectNames(page, 'mail');
    await page.getByRole('link', { name: 'mail', exact: true }).hover();
    for (const instance of needing('shop', 'billing')) await registry.register(instance);
    await expectNames(page, 'mail', 'billing');
    await page.getByRole('heading', { level: 1 }).hover();
    await expectNames(page, 'billing', 'mail');
  });
});
