import { expect, it } from 'vitest';
import { isLongRun } from '../long-run.ts';
import { describeInBrowser, headline, openUi } from './browser.ts';
import { instancesOf, longLease, startWith } from './registry.ts';

const billing = instancesOf('billing', 1, { metadata: { dependencies: ['database'] } });

/** Unhealthy after a minute. */
const silent = instancesOf('database', 2).map((each) => ({
  ...each,
  ttl: { ...longLease, heartbeat_interval: 10, unhealthy_after: 60 },
}));

describeInBrowser('an incident on all pages', () => {
  it('shows removed instances in the graph, the dependencies and the search, as in the list of services', async () => {
    const ttl = { heartbeat_interval: 10, unhealthy_after: 30, remove_after: 60 };
    const database = instancesOf('database', 3).map((each, i) => (i > 0 ? { ...each, ttl } : each));
    await using registry = await startWith([...billing, ...database]);
    await registry.advance(120_000);
    await using page = await openUi(registry.url, { path: '/services' });
    await page.getByRole('row', { name: 'partly down database 1 of 3' }).waitFor();
    await page.getByRole('link', { name: 'billing' }).click();
    await page.locator('.related').getByRole('img', { name: 'partly down' }).waitFor();
    await page.getByRole('link', { name: 'Graph' }).first().click();
    await page.locator('.startup').getByRole('link', { name: '1 of 3 serving' }).waitFor();
    await page.getByRole('combobox', { name: 'Search' }).fill('database');
    await page.getByRole('option', { name: 'partly down database 1 of 3 serving' }).waitFor();
    expect(page.errors).toEqual([]);
  });

  it('names a service without a healthy instance in the headline of the graph, and marks its lines', async () => {
    await using registry = await startWith([...billing, ...silent]);
    await registry.advance(120_000);
    await using page = await openUi(registry.url, { path: '/graph' });
    await page.getByRole('heading', { name: 'database is down.' }).waitFor();
    await page.locator('.sheet path.down[d^=M]').waitFor({ state: 'attached' });
  });

  it('reports that a needed service has crashed, and not only that it is missing', async () => {
    const ttl = { heartbeat_interval: 10, unhealthy_after: 30, remove_after: 60 };
    await using registry = await startWith([...billing, ...silent.map((each) => ({ ...each, ttl }))]);
    await registry.advance(120_000);
    await using page = await openUi(registry.url);
    await page.getByText(/^down: 0 of \d instances are serving/).waitFor();
  });

  it('reports on the page of a service that its dependency is down, as the overview does', async () => {
    await using registry = await startWith([...billing, ...silent]);
    await registry.advance(120_000);
    await using page = await openUi(registry.url);
    await page.getByText('Breaks billing.').getByRole('link', { name: 'billing' }).click();
    const fact = page.locator('.why', { hasText: /database is down/ });
    await fact.waitFor();
    await registry.heartbeat({ name: 'database', id: 'database-1' });
    await fact.waitFor({ state: 'detached' });
  });

  // In the gate, the previous test checks that this page agrees with the overview.
  it.runIf(isLongRun)(
    'reports that a failed service is needed by one that has expired, as the overview does',
    async () => {
      const ttl = { heartbeat_interval: 10, unhealthy_after: 30, remove_after: 90 };
      await using registry = await startWith([...billing.map((each) => ({ ...each, ttl })), ...silent]);
      await registry.advance(120_000);
      await using page = await openUi(registry.url, { path: '/services' });
      const database = page.getByRole('row', { name: 'database' });
      expect(await database.getByRole('cell').nth(6).textContent()).toBe('1');
      await database.getByRole('link').click();
      await headline(page, /^database .*Needed by 1 service\.$/).waitFor();
      await page.locator('.related').getByRole('link', { name: 'billing' }).waitFor();
    },
  );

  // In the gate, the tests above check that the pages agree about a needed service.
  it.runIf(isLongRun)(
    'reports that a healthy service is needed by one that has expired, as the graph does',
    async () => {
      const ttl = { heartbeat_interval: 10, unhealthy_after: 30, remove_after: 90 };
      const shop = instancesOf('shop', 1, { metadata: { dependencies: ['billing'] } });
      const crashed = billing.map((each) => ({ ...each, ttl }));
      await using registry = await startWith([...instancesOf('database', 1), ...crashed, ...shop]);
      await registry.advance(120_000);
      await using page = await openUi(registry.url, { path: '/services/database' });
      await headline(page, /^database .*Needed by 1 service\.$/).waitFor();
      await page.locator('.related').getByRole('link', { name: 'billing' }).waitFor();
      await page.locator('.related').getByRole('link', { name: 'and 1 indirectly' }).waitFor();
    },
  );

  it('announces a new problem and the recovery to screen readers', async () => {
    await using registry = await startWith([...billing, ...silent]);
    await using page = await openUi(registry.url);
    const announced = page.locator('.problems').getByRole('status');
    await announced.getByText('No service has a problem.').waitFor();
    await registry.advance(120_000);
    await announced.getByText('Services with problems: 1. Worst: database.').waitFor();
    for (const { name, id = '' } of silent) await registry.heartbeat({ name, id });
    await announced.getByText('No service has a problem.').waitFor();
  });

  it('draws no line for the time before the history begins', async () => {
    await using registry = await startWith(silent);
    await registry.advance(600_000);
    await using page = await openUi(registry.url);
    const line = await page.locator('.problems path.earlier').getAttribute('d');
    expect(Number(/^M(\d+)/.exec(line ?? '')?.[1])).toBeCloseTo((112 * 2) / 3, -1);
  });

  it('sorts instances by the numbers in their ids', async () => {
    const instances = instancesOf('web', 11);
    await using registry = await startWith(instances);
    await using page = await openUi(registry.url, { path: '/services/web' });
    await page.getByRole('button', { name: 'web-11' }).waitFor();
    expect(await page.locator('.service-instances button b').allTextContents()).toEqual(instances.map(({ id }) => id));
  });

  it('keeps the time until a removal on one line', async () => {
    await using registry = await startWith(silent);
    await registry.advance(120_000);
    await using page = await openUi(registry.url);
    const time = page.locator('.problems').getByText(/^in \d+ min$/);
    const lines = await time.evaluate((element) => {
      element.closest('p')?.style.setProperty('width', '1px');
      return new Set([...element.getClientRects()].map(({ top }) => top)).size;
    });
    expect(lines).toBe(1);
  });

  it.each(['/', '/services?status=attention'])(
    'does not strike through a service that has recovered: %s',
    async (path) => {
      await using registry = await startWith([...silent, ...silent.map((each) => ({ ...each, name: 'mail' }))]);
      await registry.advance(120_000);
      await using page = await openUi(registry.url, { path });
      const name = page.locator('.problems, .services').getByRole('link', { name: 'database', exact: true });
      await name.focus();
      for (const { name, id = '' } of silent) await registry.heartbeat({ name, id });
      const row = page.locator('.removed', { hasText: 'database' });
      await row.waitFor();
      expect(await name.evaluate((link) => getComputedStyle(link).textDecorationLine)).toBe('none');
      expect(await row.getByText('No longer needs attention.').isVisible()).toBe(path === '/');
    },
  );

  it('does not hide a new problem behind those that have ended while the focus is in the list', async () => {
    const dependencies = Array.from({ length: 12 }, (_, i) => `store-${i}`);
    await using registry = await startWith(instancesOf('web', 1, { metadata: { dependencies } }));
    await using page = await openUi(registry.url);
    const problems = page.locator('.problems');
    await problems.getByRole('link', { name: 'store-0', exact: true }).focus();
    await registry.deregister({ name: 'web', id: 'web-1' });
    for (const instance of billing) await registry.register(instance);
    await problems.getByText('Worst: database.').waitFor();
    expect(await problems.getByRole('link', { name: 'database', exact: true }).count()).toBe(1);
  });

  // In the gate, `problem-actions.gate.test.ts` checks the same promise.
  it.runIf(isLongRun)('does not hide a failure in production behind instances in staging', async () => {
    const ttl = { heartbeat_interval: 10, unhealthy_after: 30, remove_after: 600 };
    await using registry = await startWith([
      ...instancesOf('pay', 2, { metadata: { environment: 'staging' } }).slice(1),
      ...instancesOf('pay', 1, { metadata: { environment: 'production' } }).map((each) => ({ ...each, ttl })),
    ]);
    await registry.advance(60_000);
    await using page = await openUi(registry.url, { path: '/services?environment=production' });
    await page.getByRole('row', { name: /^down pay 0 of 1 / }).waitFor();
    await page.locator('tbody').getByRole('link', { name: 'pay' }).click();
    await page.getByRole('row', { name: /^unhealthy pay-1 / }).waitFor();
    await page.goBack();
    await registry.advance(600_000);
    await page.getByRole('row', { name: /pay 0 down/ }).waitFor();
    expect(await page.getByText('may match').count()).toBe(0);
  });

  it('finds by its owner a service that has left production, although its other instances have none', async () => {
    const ttl = { heartbeat_interval: 10, unhealthy_after: 30, remove_after: 60 };
    const owned = { environment: 'production', owner: 'finance' } as const;
    await using registry = await startWith([
      ...instancesOf('pay', 2, { metadata: { environment: 'staging' } }).slice(1),
      ...instancesOf('pay', 1, { metadata: owned }).map((each) => ({ ...each, ttl })),
    ]);
    await registry.advance(120_000);
    await using page = await openUi(registry.url, { path: '/services?owner=finance' });
    await page.getByRole('row', { name: /pay 0 down/ }).waitFor();
    expect(await page.getByText('may match').count()).toBe(0);
  });

  it('lists a service that production needs and that runs only in staging among the problems of production', async () => {
    await using registry = await startWith([
      ...instancesOf('pay', 1, { metadata: { environment: 'staging' } }),
      ...instancesOf('web', 1, { metadata: { environment: 'production', dependencies: ['pay'] } }),
    ]);
    await using page = await openUi(registry.url, { path: '/services?environment=production&status=attention' });
    await page.getByRole('row', { name: /pay 0 missing/ }).waitFor();
    expect(await page.getByText('No matching services.').count()).toBe(0);
  });

  it('draws a gap for each removed instance of a service that has none left', async () => {
    const ttl = { heartbeat_interval: 10, unhealthy_after: 30, remove_after: 60 };
    await using registry = await startWith(instancesOf('database', 5).map((each) => ({ ...each, ttl })));
    await registry.advance(120_000);
    await using page = await openUi(registry.url);
    expect((await page.locator('.strip path.missing').getAttribute('d'))?.match(/M/g)).toHaveLength(5);
  });

  it('does not take the region of the last instance for that of the service', async () => {
    await using registry = await startWith(instancesOf('web', 1, { metadata: { region: 'eu-2' } }));
    await registry.deregister({ name: 'web', id: 'web-1' });
    await using page = await openUi(registry.url, { path: '/services/web' });
    await page.getByText('Last seen: web-1 at 10.0.0.1:9000 in eu-2,').waitFor();
    expect(await page.getByText('region eu-2').count()).toBe(0);
  });

  it('announces no change to screen readers in a chart that has none', async () => {
    await using registry = await startWith(billing);
    await using page = await openUi(registry.url, { path: '/timeline?name=other' });
    expect(await page.locator('.history-chart .spoken').textContent()).toContain('At most 0 changes');
  });

  it('finds the problems of a team even if 100 others are worse', async () => {
    const ttl = { heartbeat_interval: 10, unhealthy_after: 30, remove_after: 60 };
    const metadata = { owner: 'shop' };
    await using registry = await startWith([
      ...Array.from({ length: 100 }, (_, i) => instancesOf(`job-${i}`, 1).map((each) => ({ ...each, ttl }))).flat(),
      ...instancesOf('shop-db', 1, { metadata }).map((each) => ({ ...each, ttl: { ...ttl, remove_after: 600 } })),
      ...instancesOf('shop-mail', 1, { metadata }).map((each) => ({ ...each, ttl })),
      ...instancesOf('shop-web', 1, { metadata }),
    ]);
    await registry.advance(120_000);
    await using page = await openUi(registry.url, { path: '/services?status=attention&owner=shop' });
    const names = () => page.locator('table.services td a').allTextContents();
    await expect.poll(names).toEqual(['shop-db']);
    await page.getByText('1 service', { exact: true }).waitFor();
    await page.goto(`${registry.url}/ui/#/services?name=shop`);
    await expect.poll(names).toEqual(['shop-db', 'shop-mail', 'shop-web']);
  });

  it('labels a large service where its failed instance is', async () => {
    const ttl = { heartbeat_interval: 10, unhealthy_after: 30, remove_after: 600 };
    await using registry = await startWith(instancesOf('mail', 60).map((each, i) => (i ? each : { ...each, ttl })));
    await registry.advance(60_000);
    await using page = await openUi(registry.url);
    const label = await page.locator('.strip span.warn').boundingBox();
    const stroke = await page.locator('.strip path.unhealthy[d^="M"]').boundingBox();
    expect(Math.abs(Number(label?.x) - Number(stroke?.x))).toBeLessThan(30);
  });
});
