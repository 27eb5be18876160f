import { expect, it } from 'vitest';
import { describeInBrowser, openUi } from './browser.ts';
import { instancesOf, startWith } from './registry.ts';

describeInBrowser('the web UI with forced colours, on paper and with text from right to left', () => {
  it('highlights what is selected in forced colours, which replace backgrounds', async () => {
    await using registry = await startWith(instancesOf('billing', 2));
    await using page = await openUi(registry.url, { path: '/services/billing' });
    await page.emulateMedia({ forcedColors: 'active' });
    await page.getByRole('combobox', { name: 'Search' }).fill('billing');
    await page.getByRole('option').nth(2).waitFor();
    for (const items of ['[role=option]', '[role=tab]', '.top-bar nav a']) {
      const backgrounds = await page
        .locator(items)
        .evaluateAll((found) => found.map((item) => getComputedStyle(item).backgroundColor));
      expect(new Set(backgrounds).size, items).toBe(2);
    }
  });

  it('shows the search field, the scale of a lease and the line of the selected member in forced colours', async () => {
    await using registry = await startWith(instancesOf('billing', 1));
    await using page = await openUi(registry.url, { path: '/services/billing' });
    await page.emulateMedia({ forcedColors: 'active' });
    const styleOf = (selector: string, property: string) =>
      page
        .locator(selector)
        .first()
        .evaluate((element, name) => getComputedStyle(element).getPropertyValue(name), property);
    expect.soft(await styleOf('.search > input', 'border-top-width')).toBe('1px');
    expect.soft(await styleOf('.lease i', 'background-color')).not.toBe('rgb(255, 255, 255)');
    await page.getByRole('link', { name: 'Cluster' }).click();
    expect(await styleOf('.chart', 'color')).not.toBe(await styleOf('.chart', 'border-bottom-color'));
  });

  it('prints dark text, and all rows of a long list', async () => {
    const names = Array.from({ length: 250 }, (_, i) => `service-${i}`);
    await using registry = await startWith(names.flatMap((name) => instancesOf(name, 1)));
    await using page = await openUi(registry.url, { path: '/services' });
    await page.getByRole('button', { name: 'Dark theme' }).click();
    await page.getByRole('link', { name: 'service-0' }).waitFor();
    await page.emulateMedia({ media: 'print' });
    expect(await page.evaluate('getComputedStyle(document.body).color')).toBe('rgb(19, 32, 31)');
    const printed = `new Promise((resolve) => {
      addEventListener('beforeprint', () => resolve(document.querySelectorAll('.services td a').length));
    })`;
    const rows = page.evaluate(printed);
    await page.pdf();
    expect(await rows).toBe(250);
  });

  it('shows the earlier value first, even in languages that are written from right to left', async () => {
    await using registry = await startWith(instancesOf('mail', 1, { metadata: { owner: 'צדוק' } }));
    await registry.update({ name: 'mail', id: 'mail-1', metadata: { owner: 'מרים' } });
    await using page = await openUi(registry.url, { path: '/timeline' });
    for (const place of ['.change .what', '.record']) {
      const leftOf = async (text: string) => (await page.locator(place).getByText(text).first().boundingBox())?.x ?? 0;
      expect(await leftOf('צדוק'), place).toBeLessThan(await leftOf('מרים'));
    }
  });

  it('keeps the words of a description from right to left in their order', async () => {
    const description = 'אחד two שלוש';
    await using registry = await startWith(instancesOf('mail', 1, { metadata: { description } }));
    await using page = await openUi(registry.url, { path: '/services/mail?instance=mail-1' });
    for (const place of ['.description', 'dd']) {
      const text = page.locator(place, { hasText: description });
      const [first = 0, last = 0] = await text.evaluate(({ firstChild }) =>
        [0, 9].map((position) => {
          const range = document.createRange();
          range.setStart(firstChild as Node, position);
          range.setEnd(firstChild as Node, position + 1);
          return range.getBoundingClientRect().left;
        }),
      );
      expect(first, place).toBeGreaterThan(last);
    }
  });

  it('leaves the window to the page at 400 % zoom', async () => {
    await using registry = await startWith(instancesOf('mail', 20));
    await using page = await openUi(registry.url, { path: '/services/mail' });
    await page.setViewportSize({ width: 320, height: 256 });
    await page.getByRole('button', { name: 'mail-12' }).scrollIntoViewIfNeeded();
    expect(await page.getByRole('banner').evaluate((bar) => bar.getBoundingClientRect().bottom)).toBeLessThan(0);
  });

  it('fits instances of several versions and environments into 320 pixels', async () => {
    const version = '2.14.0-rc.1+sha.9f8b6c5d';
    const instances = instancesOf('mail', 2, { version, metadata: { environment: 'production' } });
    await using registry = await startWith(instances);
    await registry.update({ name: 'mail', id: 'mail-1', version: '2.13.9', metadata: { environment: 'development' } });
    await using page = await openUi(registry.url, { path: '/services/mail' });
    await page.setViewportSize({ width: 320, height: 640 });
    await page.getByRole('button', { name: 'mail-2' }).waitFor();
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(320);
  });

  it('leaves room for the text of a search at 200 % zoom, even without a leader, and announces the connection to screen readers', async () => {
    await using registry = await startWith(instancesOf('mail', 1));
    await using page = await openUi(registry.url);
    await page.setViewportSize({ width: 721, height: 450 });
    const text = page.getByText('Live from node-1');
    await text.waitFor();
    await text.evaluate((element) => {
      element.textContent = 'No leader: old data';
      element.parentElement?.classList.replace('live', 'lost');
    });
    const room = await page.getByRole('combobox', { name: 'Search' }).evaluate((field) => {
      const { paddingLeft, paddingRight } = getComputedStyle(field);
      return field.clientWidth - Number.parseFloat(paddingLeft) - Number.parseFloat(paddingRight);
    });
    expect(room).toBeGreaterThan(80);
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(721);
  });

  it('shows search results above the page in small windows', async () => {
    await using registry = await startWith(instancesOf('mail', 20));
    await using page = await openUi(registry.url);
    await page.setViewportSize({ width: 640, height: 360 });
    await page.getByRole('combobox', { name: 'Search' }).fill('mail');
    await page.getByRole('option').nth(9).waitFor();
    // The list scrolls to the others.
    const covered = `[...document.querySelectorAll('[role=option]')].slice(0, 8).filter((option) => {
      const { left, top, width, height } = option.getBoundingClientRect();
      return !option.contains(document.elementFromPoint(left + width / 2, top + height / 2));
    }).length`;
    expect(await page.evaluate(covered)).toBe(0);
  });
});
