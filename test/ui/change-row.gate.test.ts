import { expect, it } from 'vitest';
import { describeInBrowser, openUi } from './browser.ts';
import { instancesOf, startWith } from './registry.ts';

describeInBrowser('a row of the changes', () => {
  it('shows a rollback with another icon than an upgrade', async () => {
    await using registry = await startWith(instancesOf('mail', 1, { version: '1.9.0' }));
    for (const version of ['1.10.0-rc.1', '1.10.0', '1.9.0']) {
      await registry.update({ name: 'mail', id: 'mail-1', version });
    }
    await using page = await openUi(registry.url, { path: '/timeline' });
    const shapeOf = (hasText: string) => page.locator('.change', { hasText }).locator('path').getAttribute('d');
    const upgrade = await shapeOf('1.9.0 → 1.10.0-rc.1');
    expect(await shapeOf('1.10.0-rc.1 → 1.10.0')).toBe(upgrade);
    expect(await shapeOf('1.10.0 → 1.9.0')).not.toBe(upgrade);
  });

  it('has the whole text as its title if the new value does not fit', async () => {
    const owner = 'a team with a long name, '.repeat(5).trim();
    await using registry = await startWith(instancesOf('mail', 1, { metadata: { owner } }));
    await registry.update({ name: 'mail', id: 'mail-1', metadata: { owner: 'finance' } });
    await using page = await openUi(registry.url, { path: '/timeline' });
    const text = page.locator('.change .what').first();
    await text.hover();
    expect(await text.getAttribute('title')).toBe(`mail-1 owner ${owner} → finance`);
  });

  it('names the address of an instance, not its command', async () => {
    await using registry = await startWith([]);
    const interfaces = { MCP: 'python server.py', gRPC: '10.0.0.1:9001' };
    await registry.register({ name: 'mail', id: 'mail-1', version: '1.0.0', interfaces });
    await using page = await openUi(registry.url, { path: '/timeline' });
    expect(await page.locator('.change .what').first().textContent()).toBe('mail-1 registered 1.0.0 at 10.0.0.1:9001');
  });

  it('shows a value that is empty', async () => {
    await using registry = await startWith(instancesOf('mail', 1, { metadata: { owner: 'shop', tags: ['core'] } }));
    await registry.update({ name: 'mail', id: 'mail-1', metadata: { owner: '', tags: [] } });
    await using page = await openUi(registry.url, { path: '/timeline' });
    expect(await page.locator('.change .what').first().textContent()).toBe('mail-1 owner shop → ""; tags core → []');
  });
});
