import { beforeAll, expect, it } from 'vitest';
import { ManifestClient } from '../../src/client/index.ts';
import type { RelatedService } from '../../src/shared/model/dependencies.ts';
import { startTestRegistry, type TestRegistry } from '../../src/testing/index.ts';
import { isLongRun } from '../long-run.ts';
import { describeInBrowser, expectAccessible, headline, openUi } from './browser.ts';
import { failingLease, instancesOf, startWith } from './registry.ts';

/** Each service with its dependencies. `mail` is missing, and two services depend on each other. */
const services: Readonly<Record<string, readonly string[]>> = {
  database: [],
  accounts: ['database'],
  billing: ['accounts', 'mail'],
  planner: ['database', 'reviewer'],
  reviewer: ['planner'],
  shop: ['billing'],
};

async function register(url: string, all: Readonly<Record<string, readonly string[]>>): Promise<void> {
  const client = new ManifestClient([url], { timeoutMs: 60_000 });
  for (const [name, dependencies] of Object.entries(all)) {
    await client.register({
      name,
      id: `${name}-1`,
      version: '1.0.0',
      interfaces: { REST: 'http://10.0.0.1' },
      metadata: { dependencies },
      // Nobody sends heartbeats.
      ttl: { heartbeat_interval: 600, unhealthy_after: 1_800, remove_after: 3_600 },
    });
  }
  client.close();
}

describeInBrowser('the graph', () => {
  let registry: TestRegistry;
  beforeAll(async () => {
    registry = await startTestRegistry();
    await register(registry.url, services);
    return registry.close;
  });

  it('shows the steps, the missing service and the cycle', async () => {
    await using page = await openUi(registry.url, { path: '/graph' });
    await headline(
      page,
      '7 services start in 4 steps. mail is missing. planner and reviewer depend on each other.',
    ).waitFor();
    await expect.poll(() => page.locator('.sheet [data-name]').count()).toBe(7);
    expect(await page.locator('dt:text-is("Step 4") + dd').textContent()).toBe('shop');
    await expectAccessible(page);
    expect(page.errors).toEqual([]);
  });

  it('names the services of each cycle if there are several', async () => {
    await using own = await startTestRegistry();
    await register(own.url, { ...services, cache: ['cache'] });
    await using page = await openUi(own.url, { path: '/graph', size: 'phone' });
    await page.getByRole('heading', { name: 'Start-up order' }).waitFor();
    expect(await page.locator('.cycles li').allTextContents()).toEqual([
      'cache depends on itself.',
      'planner and reviewer depend on each other.',
    ]);
    await expectAccessible(page);
  });

  it('lists svc-8 before svc-10 in a step', async () => {
    await using own = await startTestRegistry();
    await register(own.url, { base: [], 'svc-10': ['base'], 'svc-8': ['base'] });
    await using page = await openUi(own.url, { path: '/graph', size: 'phone' });
    await page.getByRole('heading', { name: 'Start-up order' }).waitFor();
    expect(await page.locator('dt:text-is("Step 2") ~ dd').allTextContents()).toEqual(['svc-8', 'svc-10']);
  });

  it('still shows only related services after another one is selected', async () => {
    await using page = await openUi(registry.url, { path: '/graph/billing?show=related' });
    await page.locator('.outage').getByRole('link', { name: 'accounts' }).click();
    expect(page.url()).toContain('#/graph/accounts?show=related');
    await page.getByText('Without accounts: ').waitFor();
    const field = page.getByLabel('Service', { exact: true });
    await expect.poll(() => field.inputValue()).toBe('accounts');
    await field.fill('shop');
    await field.press('Enter');
    await expect.poll(() => page.url()).toContain('#/graph/shop?show=related');
  });

  it('draws services in their final places at once', async () => {
    await using page = await openUi(registry.url, { path: '/graph' });
    await page.locator('.sheet [data-name]').first().waitFor();
    const moved = await page.evaluate(`(async () => {
      for (let frame = 0; frame < 3; frame++) await new Promise(requestAnimationFrame);
      const observer = new PerformanceObserver(() => {});
      observer.observe({ type: 'layout-shift', buffered: true });
      const sources = observer.takeRecords().flatMap(({ sources }) => sources);
      return sources.filter(({ node }) => node?.closest?.('.sheet')).map(({ node }) => node.textContent);
    })()`);
    expect(moved).toEqual([]);
  });

  // The gate checks on the list of services that rows stay in their place under the pointer.
  it.runIf(isLongRun)(
    'keeps services where they are while the pointer is on one, so that a click opens the right one',
    async () => {
      await using own = await startTestRegistry();
      await register(own.url, { gateway: ['billing'], web: ['gateway'], shop: ['billing'] });
      await using page = await openUi(own.url, { path: '/graph' });
      const gateway = page.locator('.sheet [data-name=gateway]');
      const names = page.locator('.sheet [data-name]');
      await gateway.hover();
      const before = await gateway.boundingBox();
      await register(own.url, { 'a-first': ['billing'], 'billing-db': [], billing: ['billing-db'] });
      await page.getByRole('heading', { name: '6 services start in 4 steps.' }).waitFor();
      // The time that a layout takes.
      await page.waitForTimeout(1_000);
      expect(await gateway.boundingBox()).toEqual(before);
      await page.getByRole('heading', { level: 1 }).hover();
      await expect.poll(() => names.count()).toBe(6);
      expect(await gateway.boundingBox()).not.toEqual(before);
    },
  );

  it('shows which services break without the selected one, as the API returns them', async () => {
    await using page = await openUi(registry.url, { path: '/graph', theme: 'dark' });
    await page.locator('.sheet [data-name=database]').click();
    await page.getByText('Without database: accounts and planner break, and 3 others indirectly.').waitFor();
    expect(page.url()).toContain('#/graph/database');
    const response = await fetch(`${registry.url}/v1/services/database/dependents?transitive=true`);
    const { dependents } = (await response.json()) as { dependents: readonly RelatedService[] };
    const affected = await page.locator('.startup .affected > span:not(.spoken)').allTextContents();
    expect(affected.sort()).toEqual(dependents.map(({ name }) => name));
    await expectAccessible(page);
    expect(page.errors).toEqual([]);
  });

  // In the gate, the previous test checks which services break without the selected one.
  it.runIf(isLongRun)('counts all dependents that are gone, although the overview names only ten', async () => {
    const dependents = Array.from({ length: 15 }, (_, i) => instancesOf(`gone-${i}`, 1, { ttl: failingLease })).flat();
    const metadata = { dependencies: ['ledger'] };
    await using registry = await startWith(dependents.map((each) => ({ ...each, metadata })));
    await registry.advance(failingLease.remove_after * 1_000);
    await using page = await openUi(registry.url, { path: '/graph/ledger' });
    await page.getByText(/^Without ledger: gone-0, .* and 7 more break\./).waitFor();
  });

  // The gate checks long names only on a phone, which has the least room.
  it.runIf(isLongRun)('shows long names in the last column', async () => {
    const name = 'a-service-with-a-long-name-for-monthly-reports';
    await using other = await startTestRegistry();
    const others = Array.from({ length: 9 }, (_, i) => [`${name}-${i}`, ['database']] as const);
    await register(other.url, { database: [], [name]: ['database'], ...Object.fromEntries(others) });
    for (const path of ['/graph', '/graph/database', `/graph/${name}`]) {
      await using page = await openUi(other.url, { path });
      const text = page.locator(`.sheet [data-name="${name}"] > span:not(.spoken)`);
      const hidden = () => text.evaluate(({ scrollWidth, clientWidth }) => scrollWidth - clientWidth);
      await expect.poll(hidden).toBe(0);
      const { y = 0, height = 0 } = (await text.boundingBox()) ?? {};
      const buttons = await page.locator('.diagram .zoom').boundingBox();
      expect(y + height).toBeLessThanOrEqual(buttons?.y ?? 0);
      // The text above the diagram gets longer, and nothing moves.
      await page.locator('.sheet [data-name=database]').hover();
      await page.getByText('Without database: ').waitFor();
      expect((await text.boundingBox())?.y).toBe(y);
    }
    // Selecting a service adds buttons.
    await using page = await openUi(other.url, { path: '/graph' });
    await page.setViewportSize({ width: 820, height: 900 });
    const database = page.locator('.sheet [data-name=database]');
    const { y } = (await database.boundingBox()) ?? {};
    await database.click();
    await page.getByRole('link', { name: 'All services' }).waitFor();
    expect((await database.boundingBox())?.y).toBe(y);
    // Now the names are in a column that is too narrow for them. Their ends differ, and stay visible.
    await register(other.url, { shop: [`${name}-0`] });
    const shortened = page.locator(`.sheet [data-name="${name}-0"] .name`);
    const hiddenOf = async (selector: string) =>
      shortened.locator(selector).evaluate(({ scrollWidth, clientWidth }) => scrollWidth - clientWidth);
    await expect.poll(() => hiddenOf('span')).toBeGreaterThan(0);
    expect(await hiddenOf('xpath=.')).toBe(0);
  });

  // The gate checks long names only on a phone, which has the least room.
  it.runIf(isLongRun)('begins lines at the visible end of a long name', async () => {
    await using other = await startTestRegistry();
    const names = [
      'a-service-with-a-long-name-for-monthly-reports',
      ...Array.from({ length: 9 }, (_, i) => `step-${i}`),
    ];
    await register(other.url, Object.fromEntries(names.map((name, i) => [name, names.slice(i - 1, i)])));
    await using page = await openUi(other.url, { path: '/graph' });
    const name = await page.locator(`.sheet [data-name="${names[0]}"]`).boundingBox();
    const line = await page.locator('.sheet path').first().boundingBox();
    expect(line?.x).toBeCloseTo((name?.x ?? 0) + (name?.width ?? 0), -1);
  });

  it('works with the keyboard alone', async () => {
    await using page = await openUi(registry.url, { path: '/graph' });
    await page.getByRole('combobox', { name: 'Service' }).focus();
    await page.keyboard.type('mail');
    await page.keyboard.press('Enter');
    await page.getByText('Without mail: billing breaks, and 1 other indirectly.').waitFor();
    // The field keeps the focus, so the next key leads to what is behind it.
    await page.keyboard.press('Control+a');
    await page.keyboard.type('shop');
    await page.keyboard.press('Tab');
    await page.getByText('No service declares that it needs shop.').waitFor();
    expect(await page.evaluate('document.activeElement.textContent')).toBe('All services');
    await page.getByRole('definition').getByRole('link', { name: 'billing' }).focus();
    await page.keyboard.press('Enter');
    await page.getByText('Without billing:').waitFor();
    await page.getByRole('definition').getByRole('link', { name: 'shop' }).focus();
    await page.keyboard.press('Enter');
    await page.getByText('No service declares that it needs shop.').waitFor();
    const field = page.getByRole('combobox', { name: 'Service' });
    await field.fill('bil');
    await field.press('Enter');
    await page.getByText('There is no service bil, and no other service needs it. Similar: billing.').waitFor();
    // Phones begin with a capital letter.
    await field.fill('Billing');
    await field.press('Enter');
    await page.getByText('Without billing:').waitFor();
  });

  it('shows the whole text beside the buttons, and the focus in the list below', async () => {
    await using other = await startTestRegistry();
    const dependents = [
      'checkout-api',
      'payment-gateway',
      'order-history',
      'user-profile',
      'fraud-detection',
      'customer-notification-preferences-and-delivery-scheduling',
    ];
    const needing = Object.fromEntries(dependents.map((name) => [name, ['customer-database']]));
    await register(other.url, { 'customer-database': [], ...needing, 'shop-frontend': ['checkout-api'] });
    await using page = await openUi(other.url, { path: '/graph/customer-database' });
    const text = page.locator('.outage > p', {
      hasText: 'and 1 other indirectly. customer-database declares no dependencies.',
    });
    await text.waitFor();
    for (const width of [961, 1_024, 1_200, 1_380, 1_381, 1_440]) {
      await page.setViewportSize({ width, height: 500 });
      expect(await text.evaluate(({ scrollHeight, clientHeight }) => scrollHeight - clientHeight)).toBe(0);
    }
    await page.locator('.sheet [data-name=shop-frontend]').waitFor();
    await page.setViewportSize({ width: 1_024, height: 300 });
    const link = page.getByRole('definition').getByRole('link', { name: 'shop-frontend' });
    await link.focus();
    await page.keyboard.press('Enter');
    await page.getByText('No service declares that it needs shop-frontend.').waitFor();
    const { y = 0, height = 0 } = (await link.boundingBox()) ?? {};
    expect(y).toBeGreaterThan(0);
    expect(y + height).toBeLessThan(300);
  });

  it('shows a removed service after those that it needed', async () => {
    await using other = await startTestRegistry();
    using client = new ManifestClient(other.url);
    await register(other.url, { database: [], payments: ['database'], orders: ['payments', 'gone'], shop: ['orders'] });
    await client.deregister({ name: 'orders', id: 'orders-1' });
    await using page = await openUi(other.url, { path: '/graph' });
    await headline(page, '4 services start in 4 steps. orders is missing.').waitFor();
    expect(await page.locator('dt:text-is("Step 3") + dd .name').textContent()).toBe('orders');
  });

  it('shows services whose last instances expired, even if no other one needs them', async () => {
    await using other = await startWith(instancesOf('billing', 1));
    const ttl = { heartbeat_interval: 10, unhealthy_after: 30, remove_after: 60 };
    const gone = [...instancesOf('pdf', 1), ...instancesOf('web', 1, { metadata: { dependencies: ['billing'] } })];
    for (const instance of gone) await other.register({ ...instance, ttl });
    await other.advance(61_000);
    await using page = await openUi(other.url, { path: '/graph/web' });
    await page.locator('.startup').waitFor();
    expect(await headline(page).textContent()).toContain('pdf and web are down.');
    expect(await page.locator('.outage > p').textContent()).toContain('No service declares that it needs web.');
    await page.locator('dt:text-is("Step 2") + dd [data-name=web]').waitFor();
  });

  it('does not fade the icon of a problem while another service is selected', async () => {
    await using page = await openUi(registry.url, { path: '/graph/shop' });
    const icon = page.locator('.startup .shows-outage [data-name=mail] .icon');
    expect(await icon.evaluate((element) => getComputedStyle(element).opacity)).toBe('1');
  });

  it('is a list of steps on a phone', async () => {
    await using page = await openUi(registry.url, { path: '/graph/billing', size: 'phone' });
    await page.locator('dt:text-is("Step 4")').waitFor();
    expect(await page.locator('.diagram').isVisible()).toBe(false);
    // Smaller text makes phones zoom in.
    for (const field of await page.locator('input').all()) {
      expect(await field.evaluate((input) => getComputedStyle(input).fontSize)).toBe('16px');
    }
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(390);
    await expectAccessible(page);
  });

  it('fits on a phone with names of any length', async () => {
    await using other = await startTestRegistry();
    await register(other.url, { ['long-'.repeat(12)]: ['missing-'.repeat(7)] });
    await using page = await openUi(other.url, { path: '/graph', size: 'phone' });
    await page.locator('dt:text-is("Step 1")').waitFor();
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(390);
  });

  it('does not divide short names in the headline of a phone', async () => {
    await using other = await startTestRegistry();
    await register(other.url, { web: ['pdf-export', 'search-index'] });
    await using page = await openUi(other.url, { path: '/graph', size: 'phone' });
    await headline(page, 'pdf-export and search-index are missing.').waitFor();
    for (let width = 300; width <= 400; width += 10) {
      await page.setViewportSize({ width, height: 800 });
      const lines = await page
        .locator('hgroup a')
        .evaluateAll((names) => names.map((name) => name.getClientRects().length));
      expect(lines).toEqual([1, 1]);
    }
  });

  // In the gate, the last test checks a graph of hundreds of services.
  it.runIf(isLongRun)('shows the first services of a large step, and all that are not up', async () => {
    await using large = await startTestRegistry();
    const names = Array.from({ length: 150 }, (_, i) => `service-${i + 100}`);
    await register(large.url, { ...Object.fromEntries(names.map((name) => [name, []])), web: ['zz-missing'] });
    await using page = await openUi(large.url, { path: '/graph' });
    const links = page.locator('.startup a');
    await page.getByRole('button', { name: 'Show 50 more' }).waitFor();
    expect(await links.count()).toBe(102);
    await links.getByText('zz-missing').waitFor();
    await page.getByRole('button', { name: 'Show 50 more' }).focus();
    await page.keyboard.press('Enter');
    await expect.poll(() => links.count()).toBe(152);
    expect(await page.evaluate('document.activeElement.dataset.name')).toBe('service-200');
  });

  it('neither waits for the diagram of the service before, nor keeps showing it', async () => {
    await using small = await startTestRegistry();
    await register(small.url, { billing: [], mail: [], shop: [] });
    await using page = await openUi(small.url, { path: '/graph/billing?show=related' });
    await page.locator('.sheet [data-name=billing]').waitFor();
    // The next layout never ends.
    await page.evaluate(
      'Worker.prototype.postMessage = ((post) => () => { Worker.prototype.postMessage = post; })(Worker.prototype.postMessage); 0',
    );
    await page.goto(`${small.url}/ui/#/graph/shop?show=related`);
    await page.locator('.diagram').getByText('Loading').waitFor();
    await page.goto(`${small.url}/ui/#/graph/mail?show=related`);
    await page.locator('.sheet [data-name=mail]').waitFor();
  });

  it('shows only what is related to the selected service if there are hundreds', async () => {
    await using large = await startTestRegistry();
    const names = Array.from({ length: 300 }, (_, i) => `service-${i}`);
    // Ten chains of thirty services.
    const chains = Object.fromEntries(names.map((name, i) => [name, i < 10 ? [] : [`service-${i - 10}`]]));
    await register(large.url, { ...chains, 'service-299': ['service-107'] });
    await using page = await openUi(large.url, { path: '/graph' });
    const start = page.getByText('Select a service to see what breaks without it. Most needed: service-107, ');
    await start.waitFor();
    expect(await page.locator('.diagram').count()).toBe(0);
    await start.getByRole('link', { name: 'service-107' }).click();
    await page.getByText('Without service-107: service-117 and service-299 break, and 18 others indirectly.').waitFor();
    await expect.poll(() => page.locator('.sheet [data-name]').count()).toBe(31);
    // "Back" changes what is below the pointer.
    await page.locator('.sheet [data-name=service-117]').click();
    await page.getByText('Without service-117: service-127 breaks').waitFor();
    await expect.poll(() => page.locator('.sheet [data-name]').count()).toBe(30);
    await page.goBack();
    await page.getByText('Without service-107: ').waitFor();
    await expect.poll(() => page.locator('.sheet [data-name]').count()).toBe(31);
    await page.locator('.sheet [data-name=service-117]').hover();
    await page.getByText('Without service-117: ').waitFor();
    await page.goBack();
    await start.waitFor();
    await page.goForward();
    await page.getByRole('link', { name: 'All services' }).click();
    await expect.poll(() => page.locator('.sheet [data-name]').count()).toBe(300);
    expect(page.errors).toEqual([]);
  });
});
