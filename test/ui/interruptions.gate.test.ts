import { expect, it } from 'vitest';
import { describeInBrowser, openUi } from './browser.ts';
import { instancesOf, startWith } from './registry.ts';

describeInBrowser('a page that stays open', () => {
  it('adds new changes after the mouse has opened the menu of a link', async () => {
    await using registry = await startWith(instancesOf('billing', 1));
    await using page = await openUi(registry.url);
    await page.locator('.change .when').first().click({ button: 'right' });
    await page.getByRole('heading', { level: 1 }).hover();
    for (const instance of instancesOf('mail', 1)) await registry.register(instance);
    await expect.poll(() => page.locator('.change').first().textContent()).toContain('mail-1');
  });

  it('keeps the part of the diagram that somebody has scrolled to', async () => {
    const services = Array.from({ length: 60 }, (_, i) => instancesOf(`s-${i}`, 1));
    await using registry = await startWith(services.flat());
    await using page = await openUi(registry.url, { path: '/graph/s-0' });
    const area = page.getByRole('region', { name: 'Diagram' });
    const selected = area.locator('.node.selected');
    const distance = async () => Math.abs(((await selected.boundingBox())?.y ?? 0) - 450);
    await selected.waitFor();
    const isAtTop = await area.evaluate(({ scrollTop }) => scrollTop < 100);
    await page.mouse.move(900, 500);
    await page.mouse.wheel(0, isAtTop ? 5_000 : -5_000);
    await expect.poll(distance).toBeGreaterThan(500);
    for (const instance of instancesOf('mail', 1)) await registry.register(instance);
    await area.getByText('mail').waitFor();
    expect(await distance()).toBeGreaterThan(500);
  });

  it('does not announce each second that an instance is gone', async () => {
    await using registry = await startWith(instancesOf('billing', 2));
    await registry.deregister({ name: 'billing', id: 'billing-2' });
    await using page = await openUi(registry.url, { path: '/services/billing?instance=billing-2' });
    const status = page.getByRole('status').filter({ hasText: 'billing-2 is not registered.' });
    const announced = await status.textContent();
    const age = page.locator('.gone time');
    await expect.poll(() => age.textContent()).not.toBe(await age.textContent());
    expect(await status.textContent()).toBe(announced);
  });
});
