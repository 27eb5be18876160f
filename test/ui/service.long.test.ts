import { expect, it } from 'vitest';
import { describeInBrowser, openUi } from './browser.ts';
import { expectReadable } from './readable-table.ts';
import { longLease, startWith } from './registry.ts';

describeInBrowser('the page of a service', () => {
  it('shows long IDs and addresses whole, on windows of all widths', async () => {
    const ids = ['p9zzt', 'x2k4q'].map((end) => `payment-gateway-production-eu-central-7d9f8c6b5d-${end}`);
    await using registry = await startWith(
      ids.map((id) => ({
        name: 'payment-gateway',
        id,
        version: '2.14.0-rc.1',
        interfaces: { REST: `http://${id}.payments.svc.cluster.local:8080` },
        metadata: { region: 'eu-central-1' },
        ttl: longLease,
      })),
    );
    await using page = await openUi(registry.url, { path: `/services/payment-gateway?instance=${ids[0]}` });
    await page.locator('dd', { hasText: 'payments.svc' }).waitFor();
    for (const width of [1440, 1280, 1024, 800, 390]) {
      await page.setViewportSize({ width, height: 800 });
      await expectReadable(
        page,
        ids.flatMap((id) => [id, `${id}.payments.svc.cluster.local:8080`]),
      );
    }
    await page.goto(`${registry.url}/ui/#/timeline`);
    const [name = ''] = ids;
    await registry.deregister({ name: 'payment-gateway', id: name });
    await page.getByRole('link', { name, exact: true }).waitFor();
  });

  it('shows the end of each ID, which distinguishes instances, on windows of all widths', async () => {
    const ids = ['a1b2c3d4', 'a1b2c3e5'].map((end) => `orchestrator-${end}`);
    const interfaces = { REST: 'http://10.0.0.1:9000' };
    await using registry = await startWith(
      ids.map((id) => ({ name: 'orchestrator', id, version: '1.0.0', interfaces, ttl: longLease })),
    );
    await using page = await openUi(registry.url, { path: '/services/orchestrator' });
    for (const width of [1440, 1130, 390, 360]) {
      await page.setViewportSize({ width, height: 800 });
      for (const id of ids) {
        const button = page.getByRole('button', { name: id, exact: true });
        const isCut = await button.evaluate(({ scrollWidth, clientWidth }) => scrollWidth > clientWidth + 1);
        expect(isCut, `${id} at ${width} px`).toBe(false);
      }
    }
  });
});
