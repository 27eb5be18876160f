import { expect, it } from 'vitest';
import { call } from '../harness/rest.ts';
import { describeInBrowser, expectAccessible, openUi } from './browser.ts';
import { failingLease, instancesOf, startWith } from './registry.ts';

describeInBrowser('the overview during rollouts', () => {
  it('shows an abandoned restart, a bad release and a scale-out beside one line for a silence', async () => {
    const silent = ['a', 'b', 'c', 'd'].flatMap((name) => instancesOf(name, 1, { ttl: failingLease }));
    await using registry = await startWith([
      ...silent,
      ...['web', 'shop', 'cart'].flatMap((name) => instancesOf(name, 4)),
    ]);
    // Such a check is critical until its first report.
    const start = (Name: string, ID: string) =>
      call(registry.url, 'PUT', '/v1/agent/service/register', {
        Name,
        ID,
        Address: `${ID}.example`,
        Port: 80,
        Meta: { version: '2.0.0' },
        Check: { TTL: '1h' },
      });
    await registry.setMaintenance({ name: 'web', id: 'web-1', draining: true, restart: true });
    await registry.advance(780_000);
    for (const id of ['shop-1', 'shop-2', 'shop-3']) {
      await registry.deregister({ name: 'shop', id });
      await start('shop', id);
    }
    await start('cart', 'cart-5');

    await using page = await openUi(registry.url);
    await page.getByText(/^cart: .* not ready.* 4 instances are serving/).waitFor();
    expect(await page.locator('.problems li').allInnerTexts()).toEqual([
      expect.stringMatching(/^Silence: 4 instances of 4 services .*\s+Down: a, b, c, d\s/),
      expect.stringMatching(/^shop partly down: 1 of 4 instances is serving.* not ready.*2\.0\.0/s),
      expect.stringMatching(/^web .*: 3 of 4 instances are serving.*web-1/s),
    ]);
    await page.getByRole('button', { name: 'How to finish' }).click();
    await page.getByText('drain web web-1 --undo').waitFor();
    await expectAccessible(page);
  });
});
