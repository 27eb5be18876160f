import { afterAll, beforeAll, expect, it } from 'vitest';
import { ManifestClient } from '../../src/client/index.ts';
import type { HistoryPage } from '../../src/shared/model/history.ts';
import { startTestRegistry, type TestRegistry } from '../../src/testing/index.ts';
import { isLongRun } from '../long-run.ts';
import { describeInBrowser, expectAccessible, openUi } from './browser.ts';
import { instancesOf, startWith } from './registry.ts';

function instanceOf(name: string, number: number, unhealthy_after = 1_800) {
  return {
    name,
    id: `${name}-${number}`,
    version: '1.0.0',
    interfaces: { REST: `http://10.0.0.${number}` },
    metadata: { region: 'eu-1' },
    // Nobody sends heartbeats.
    ttl: { heartbeat_interval: 10, unhealthy_after, remove_after: 3_600 },
  };
}

describeInBrowser('the timeline', () => {
  it('reports that a revision after the latest one does not exist', async () => {
    await using registry = await startWith(instancesOf('billing', 2));
    await using page = await openUi(registry.url, { path: '/timeline/999999999999999' });
    await page.getByRole('heading', { name: 'Revision 999999999999999 does not exist' }).waitFor();
  });

  it('still marks the row of the details when an equal change joins it', async () => {
    await using registry = await startWith([instanceOf('billing', 1)]);
    await using page = await openUi(registry.url, { path: '/timeline?service=billing' });
    await page.locator('.change.selected').waitFor();
    await registry.register(instanceOf('billing', 2));
    await page.getByText('2 instances').waitFor();
    expect(await page.locator('.change.selected').count()).toBe(1);
  });

  it('shows how many of the instances of a service changed, even after it has grown', async () => {
    await using registry = await startWith(instancesOf('gateway', 8));
    for (const instance of instancesOf('gateway', 5, { version: '2.0.0' })) await registry.register(instance);
    await registry.register(instanceOf('gateway', 9));
    await using page = await openUi(registry.url, { path: '/timeline' });
    await page.locator('.change', { hasText: 'gateway 5 of 8 instances 1.0.0 → 2.0.0' }).waitFor();
  });

  it('shows the details of the first change that arrives in an empty list', async () => {
    await using registry = await startWith([]);
    await using page = await openUi(registry.url, { path: '/timeline?service=billing' });
    await page.getByText(/^No matching changes in the last \d+ \w+\.\s*$/).waitFor();
    await registry.register(instanceOf('billing', 1));
    await page.locator('.change').waitFor();
    expect(await page.locator('.change-details').count()).toBe(1);
  });

  it('shows the changes between two times', async () => {
    await using registry = await startWith([instanceOf('early', 1)]);
    for (const name of ['wanted', 'late']) {
      await registry.advance(600_000);
      await registry.register(instanceOf(name, 1));
    }
    const { changes } = (await (await fetch(`${registry.url}/v1/history?service=wanted`)).json()) as HistoryPage;
    const after = (minutes: number) => new Date(Date.parse(changes[0]?.at ?? '') + minutes * 60_000);
    await using page = await openUi(registry.url, { path: `/timeline?since=${after(-5).toISOString()}` });
    const rows = () => page.locator('.change').allTextContents();
    await expect.poll(rows).toEqual([expect.stringContaining('late'), expect.stringContaining('wanted')]);
    // The fields have the time zone of the browser.
    const local = (time: Date) =>
      page.evaluate((ms) => new Date(ms).toLocaleString('sv').slice(0, 16).replace(' ', 'T'), +time);
    expect(await page.getByLabel('From', { exact: true }).inputValue()).toBe(await local(after(-5)));
    await page.getByLabel('Until').fill(await local(after(5)));
    await expect.poll(rows).toEqual([expect.stringContaining('wanted')]);
    await page.getByRole('heading', { name: 'Changes at the chosen times' }).waitFor();
    expect(await page.locator('.history-chart').count()).toBe(0);
    await expectAccessible(page);
    await page.getByLabel('Until').fill(await local(after(-2)));
    await page.getByText('No matching changes at these times in the last').waitFor();
  });

  let registry: TestRegistry;
  let client: ManifestClient;
  const history = async (query = '') => {
    const response = await fetch(`${registry.url}/v1/history${query}`);
    return (await response.json()) as HistoryPage;
  };

  beforeAll(async () => {
    registry = await startTestRegistry();
    client = new ManifestClient([registry.url], { timeoutMs: 60_000 });
    for (const number of [1, 2, 3]) await client.register(instanceOf('billing', number, 30));
    await client.register(instanceOf('shop', 1, 30));
    await client.update({ name: 'shop', id: 'shop-1', metadata: { region: 'eu-2' } });
    // All of them turn unhealthy.
    await registry.advance(31_000);
  });
  afterAll(async () => {
    client.close();
    await registry.close();
  });

  it('shows the time of day of changes from earlier days as well', async () => {
    await using page = await openUi(registry.url, { path: '/timeline', size: 'phone' });
    await page.clock.setFixedTime(Date.now() + 2 * 86_400_000);
    const dated = page.locator('.change time', { hasText: /^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d$/ });
    await dated.first().waitFor();
    expect(await page.evaluate(() => document.documentElement.scrollWidth <= window.innerWidth)).toBe(true);
  });

  it('shows the numbers of the API, and equal changes as one row', async () => {
    await using page = await openUi(registry.url, { path: '/timeline' });
    const { total, failures, changes } = await history('?grouped=true');
    await page.getByRole('heading', { name: `${total} changes`, exact: false }).waitFor();
    expect(await page.getByRole('heading', { level: 1 }).textContent()).toContain(`, ${failures} failures`);
    // As screen readers get it from the browser.
    const { nodes } = await (await page.context().newCDPSession(page)).send('Accessibility.getFullAXTree');
    const headline = nodes.find(({ role }) => role?.value === 'heading');
    expect(headline?.name?.value).toContain(`${total} changes in `);
    expect(await page.locator('.change').count()).toBe(changes.length);
    const rows = await page.locator('.change .what').allTextContents();
    expect(rows).toContain('billing 3 instances up → unhealthy (no heartbeat)');
    expect(rows).toContain('billing 3 instances registered 1.0.0');
    expect(rows).toContain('shop-1 region eu-1 → eu-2');
    const bars = await page.locator('.history-chart title').allTextContents();
    const counts = bars.map((title) => Number(/(\d+) changes?/.exec(title)?.[1]));
    expect(counts.reduce((sum, each) => sum + each, 0)).toBe(total);
    await expectAccessible(page);
    expect(page.errors).toEqual([]);
  });

  it('shows what has changed without scrolling on a phone', async () => {
    const [{ revision } = { revision: 0 }] = (await history('?type=updated')).changes;
    await using page = await openUi(registry.url, { path: `/timeline/${revision}`, size: 'phone' });
    await page.locator('.change-details ins').waitFor();
    expect(await page.locator('.change-details h2').textContent()).toContain(', by 127.0.0.1');
    expect(await page.locator('.change-details dt').nth(1).textContent()).toBe('metadata.region');
  });

  it('has room for the longest choice of a filter', async () => {
    await using page = await openUi(registry.url, { path: '/timeline?type=expired' });
    const cutPx = await page.getByLabel('Change', { exact: true }).evaluate((select) => {
      const { offsetWidth } = select as HTMLElement;
      select.style.maxWidth = 'none';
      return (select as HTMLElement).offsetWidth - offsetWidth;
    });
    expect(cutPx).toBe(0);
  });

  it('shortens a long name, so that the change of several instances is visible', async () => {
    await using own = await startWith(instancesOf('customer-notification-preferences-and-delivery-scheduling', 3));
    await using page = await openUi(own.url, { path: '/timeline', size: 'phone' });
    const row = page.locator('.change .what', { hasText: 'scheduling 3 instances registered 1.0.0' });
    await row.waitFor();
    expect(await row.evaluate(({ scrollWidth, clientWidth }) => scrollWidth - clientWidth)).toBeLessThanOrEqual(0);
  });

  it('does not show the address of one instance as that of several', async () => {
    await using restarted = await startTestRegistry();
    using own = new ManifestClient(restarted.url);
    for (const subnet of [0, 1]) {
      for (const number of [1, 2]) {
        await own.register({
          ...instanceOf('orders', number),
          interfaces: { REST: `http://10.0.${subnet}.${number}` },
        });
      }
    }
    await using page = await openUi(restarted.url, { path: '/timeline' });
    await page.getByText('orders 2 instances registered again', { exact: true }).waitFor();
    await page.locator('.change-details').getByText('http://10.0.0.2').waitFor();
  });

  it('has a page for each revision, with the earlier and the new value', async () => {
    const [update] = (await history('?type=updated')).changes;
    await using page = await openUi(registry.url, { path: '/timeline', theme: 'dark' });
    await page.getByTitle(`Revision ${update?.revision}`).focus();
    await page.keyboard.press('Enter');
    await page.getByRole('heading', { name: `Revision ${update?.revision}` }).waitFor();
    expect(page.url()).toContain(`#/timeline/${update?.revision}`);
    const region = page.locator('dt:has-text("metadata.region") + dd');
    expect(await region.locator('del').textContent()).toBe('eu-1');
    expect(await region.locator('ins').textContent()).toBe('eu-2');
    expect(await page.locator('.change.selected .what').textContent()).toContain('shop-1');
    await expectAccessible(page);
    expect(page.errors).toEqual([]);
  });

  it('shows both values even if the new one is the default, which records omit', async () => {
    for (const weight of [10, 100]) await client.setMaintenance({ name: 'shop', id: 'shop-1', weight });
    const [update] = (await history('?service=shop')).changes;
    await using page = await openUi(registry.url, { path: `/timeline/${update?.revision}` });
    await page.locator('dt:text-is("weight") + dd ins', { hasText: '100' }).waitFor();
  });

  it('keeps filters in the URL', async () => {
    await using page = await openUi(registry.url, { path: '/timeline' });
    await page.getByRole('searchbox', { name: 'Name starts with' }).fill('bil');
    await page.getByRole('combobox', { name: 'Change' }).selectOption('registered');
    const { total } = await history('?name=bil&type=registered');
    await page.getByRole('heading', { name: `${total} changes` }).waitFor();
    // For screen readers.
    await page.getByRole('status').getByText(`${total} changes`, { exact: true }).waitFor();
    await page.reload();
    await page.getByRole('heading', { name: `${total} changes` }).waitFor();
    expect(page.url()).toContain('name=bil&type=registered');
    const request = (await page.locator('.request a').getAttribute('href')) ?? '';
    expect(await (await fetch(request)).json()).toEqual(await history('?name=bil&type=registered&grouped=true'));
    await page.getByRole('link', { name: 'Show all' }).click();
    await page.getByRole('heading', { name: `${(await history()).total} changes` }).waitFor();
  });

  it('replaces the service of a link with the name that somebody types', async () => {
    await using page = await openUi(registry.url, { path: '/timeline?service=mail&instance_id=mail-1' });
    await page.getByRole('searchbox', { name: 'Name starts with' }).fill('bil');
    await page.getByRole('heading', { name: `${(await history('?name=bil')).total} changes in` }).waitFor();
    expect(new URL(page.url()).hash).toBe('#/timeline?name=bil');
  });

  it('keeps what somebody types into the filter, even while it is no name', async () => {
    await using page = await openUi(registry.url, { path: '/timeline' });
    const field = page.getByRole('searchbox', { name: 'Name starts with' });
    await field.focus();
    await page.keyboard.type('Bl_');
    await page.getByText('name can contain only').waitFor();
    await page.keyboard.press('Backspace');
    await page.keyboard.press('ArrowLeft');
    await page.keyboard.type('IL');
    const { total } = await history('?name=bill');
    await page.getByRole('heading', { name: `${total} changes` }).waitFor();
    expect(await field.inputValue()).toBe('BILl');
  });

  it('accepts capital letters in the name of a link', async () => {
    await using page = await openUi(registry.url, { path: '/timeline?name=BIL' });
    const { total } = await history('?name=bil');
    await page.getByRole('heading', { name: `${total} changes` }).waitFor();
    await page.goto(`${registry.url}/ui/#/services?name=BIL`);
    await page.getByText(/^1 of \d+$/).waitFor();
    expect(page.errors).toEqual([]);
  });

  it('shows in the headline what a link has filtered', async () => {
    await using page = await openUi(registry.url, { path: '/timeline?service=billing', size: 'phone' });
    const { total } = await history('?service=billing');
    await page.getByRole('heading', { name: `${total} changes of billing in` }).waitFor();
    await page.goto(`${registry.url}/ui/#/timeline?service=billing&instance_id=billing-2&tag=core`);
    await page.getByRole('heading', { name: '0 changes of billing-2, tag core in' }).waitFor();
  });

  it('adds new changes, except while the pointer is on the list', async () => {
    await using page = await openUi(registry.url, { path: '/timeline' });
    const rows = page.locator('.change .what');
    await rows.first().hover();
    await page.getByRole('button', { name: 'Paused' }).waitFor();
    await client.register(instanceOf('mail', 1));
    await page.getByRole('button', { name: 'Paused, 1 new' }).waitFor();
    expect(await rows.first().textContent()).not.toContain('mail');
    await page.getByRole('heading', { level: 1 }).hover();
    await expect.poll(() => rows.first().textContent()).toContain('mail-1 registered 1.0.0 at 10.0.0.1');
    await page.getByRole('button', { name: 'Pause' }).waitFor();
  });

  it('highlights a new change without drawing it in each frame', async () => {
    await using page = await openUi(registry.url, { path: '/timeline' });
    await page.locator('.change').first().waitFor();
    await client.register(instanceOf('search', 1));
    const highlight = await page.locator('.change.new', { hasText: 'search-1' }).evaluate((row) => {
      // It may be over already.
      row.classList.remove('new');
      const before = getComputedStyle(row).backgroundColor;
      row.classList.add('new');
      const activeMs = row.getAnimations().map(({ effect }) => effect?.getComputedTiming().activeDuration);
      return { isVisible: getComputedStyle(row).backgroundColor !== before, activeMs };
    });
    expect(highlight).toEqual({ isVisible: true, activeMs: [0] });
  });

  it('continues if the pointer was left on the list', async () => {
    await using page = await openUi(registry.url, { path: '/timeline' });
    await page.clock.install();
    await page.reload();
    await page.locator('.change').first().hover();
    await page.getByRole('button', { name: 'Paused' }).waitFor();
    await page.clock.fastForward(61_000);
    await page.getByRole('button', { name: 'Pause', exact: true }).waitFor();
  });

  it('moves the chart while nothing changes, and keeps its bars visible', async () => {
    await using quiet = await startWith(instancesOf('mail', 1));
    await using page = await openUi(quiet.url, { path: '/timeline' });
    const bar = page.locator('.history-chart rect:not(.failures)').last();
    await bar.waitFor();
    await quiet.advance(1_200_000);
    await expect.poll(async () => (await bar.boundingBox())?.x).toBeLessThan(300);
    expect((await bar.boundingBox())?.width).toBeGreaterThan(3);
  });

  it('draws no change again while nothing happens', async () => {
    await using page = await openUi(registry.url, { path: '/timeline' });
    await page.locator('.change').first().waitFor();
    // Each row formats its time.
    await page.evaluate(`
      const { prototype } = Intl.DateTimeFormat;
      const { get } = Object.getOwnPropertyDescriptor(prototype, 'format');
      globalThis.formatted = 0;
      Object.defineProperty(prototype, 'format', { get() { formatted++; return get.call(this); } });
    `);
    const age = page.locator('.change-details time');
    const formattedInFourTicks = async () => {
      await page.evaluate('formatted = 0');
      for (let i = 0; i < 4; i++) {
        const before = await age.textContent();
        await expect.poll(() => age.textContent()).not.toBe(before);
      }
      return page.evaluate('formatted');
    };
    // The page reads the history again whenever its long poll ends, and on a slow machine that can fall between the ticks.
    await expect.poll(formattedInFourTicks).toBe(0);
  });

  it('leads to older changes from a page without any, which is only the part that was searched', async () => {
    await using page = await openUi(registry.url);
    // Playwright cannot respond to the requests of a shared worker.
    await page.addInitScript('delete globalThis.SharedWorker');
    await page.route('**/v1/history?*service=ledger*', async (route) => {
      const response = await route.fetch();
      await route.fulfill({ response, json: { ...(await response.json()), next: 7 } });
    });
    await page.goto(`${registry.url}/ui/?#/timeline?service=ledger`);
    await page.getByText(/^No matching changes in the last \d+ \w+\./).waitFor();
    await page.getByRole('link', { name: 'Older changes' }).click();
    await expect.poll(() => page.url()).toContain('service=ledger&before=7');
  });

  it('pages to older changes', async () => {
    await using many = await startTestRegistry();
    const other = new ManifestClient([many.url], { timeoutMs: 60_000 });
    for (let number = 1; number <= 101; number++) await other.register(instanceOf(`service-${number}`, 1));
    await using page = await openUi(many.url, { path: '/timeline', size: 'phone' });
    await page.getByRole('link', { name: 'Older changes' }).click();
    await expect
      .poll(() => page.locator('.change .what').allTextContents())
      .toEqual([expect.stringContaining('service-1-1 registered')]);
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(390);
    // The pointer leaves this list just before the click on "Pause" of another one.
    await page.locator('.change').hover();
    await expectAccessible(page);
    await page.getByRole('link', { name: 'Back to the latest' }).click();
    await expect.poll(() => page.locator('.change').count()).toBe(100);
    // A page has no more, so nobody knows how many are new.
    await page.getByRole('button', { name: 'Pause' }).click();
    await page.getByRole('button', { name: 'Resume' }).waitFor();
    for (let number = 1; number <= 101; number++) await other.register(instanceOf(`new-${number}`, 1));
    other.close();
    await page.getByRole('button', { name: 'Resume, 100+ new' }).waitFor();
    expect(page.errors).toEqual([]);
  });

  // The gate checks above that the list pauses under the pointer, and that it pages to older changes.
  it.runIf(isLongRun)('leads from a paused list to the changes before it, and back', async () => {
    await using many = await startTestRegistry();
    using other = new ManifestClient([many.url], { timeoutMs: 60_000 });
    const registerHundred = async (name: string) => {
      for (let number = 1; number <= 100; number++) await other.register(instanceOf(`${name}-${number}`, 1));
    };
    await other.register(instanceOf('oldest', 1));
    await registerHundred('old');
    await using page = await openUi(many.url, { path: '/timeline' });
    const rows = page.locator('.change .what');
    const older = page.getByRole('link', { name: 'Older changes' });
    const expectOldest = () =>
      expect.poll(() => rows.allTextContents()).toEqual([expect.stringContaining('oldest-1 registered')]);
    await older.scrollIntoViewIfNeeded();
    await rows.last().hover();
    await registerHundred('new');
    await page.getByRole('button', { name: 'Paused, 100+ new' }).waitFor();
    // The list stays where it is while the pointer goes to the link.
    const { x, y } = (await older.boundingBox()) ?? { x: 0, y: 0 };
    await page.mouse.move(x + 5, y + 5, { steps: 5 });
    await page.waitForTimeout(500);
    await page.mouse.click(x + 5, y + 5);
    await expectOldest();
    await page.goBack();
    await expect.poll(() => rows.first().textContent()).toContain('old-100-1');

    await page.getByRole('link', { name: 'Back to the latest' }).click();
    await expect.poll(() => rows.first().textContent()).toContain('new-100-1');
    await page.locator('.change a').last().focus();
    await registerHundred('newest');
    await page.getByRole('button', { name: 'Paused, 100+ new' }).waitFor();
    await page.keyboard.press('Tab');
    await page.keyboard.press('Enter');
    await expect.poll(() => rows.first().textContent()).toContain('old-100-1');
  });

  // The gate checks above that the list pauses under the pointer, and that it pages to older changes.
  it.runIf(isLongRun)('stays where it is when new changes replace all others', async () => {
    await using many = await startTestRegistry();
    using other = new ManifestClient([many.url], { timeoutMs: 60_000 });
    for (let number = 1; number <= 101; number++) await other.register(instanceOf(`old-${number}`, 1));
    await using page = await openUi(many.url, { path: '/timeline' });
    const rows = page.locator('.change .what');
    await page.getByRole('link', { name: 'Older changes' }).scrollIntoViewIfNeeded();
    await rows.last().hover();
    for (let number = 1; number <= 100; number++) await other.register(instanceOf(`new-${number}`, 1));
    await page.getByRole('button', { name: 'Paused, 100+ new' }).waitFor();
    const position = await page.evaluate('scrollY');
    // Not with hover(), which scrolls.
    await page.mouse.move(1200, 450);
    await expect.poll(() => rows.last().textContent()).toContain('new-1-1');
    expect(await page.evaluate('scrollY')).toBe(position);
  });
});
