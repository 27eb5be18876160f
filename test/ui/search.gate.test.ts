import { expect, it } from 'vitest';
import { describeInBrowser, expectAccessible, openUi } from './browser.ts';
import { instancesOf, startWith } from './registry.ts';

const fleet = [
  ...instancesOf('billing', 2, { version: '2.4.7', metadata: { owner: 'finance', tags: ['payments'] } }),
  ...instancesOf('gateway', 1, { metadata: { owner: 'platform', dependencies: ['pdf-export'] } }),
];

describeInBrowser('the search', () => {
  it('finds everything with the keyboard', async () => {
    await using registry = await startWith(fleet);
    await using page = await openUi(registry.url, { path: '/services' });
    const field = page.getByRole('combobox', { name: 'Search' });
    for (const [text, keys, hash] of [
      ['gate', [], '#/services/gateway'],
      // Missing.
      ['pdf', [], '#/services/pdf-export'],
      ['billing-2', [], '#/services/billing?instance=billing-2'],
      ['billing', ['ArrowDown'], '#/services/billing?instance=billing-1'],
      ['10.0.0.2:9000', [], '#/services/billing?instance=billing-2'],
      ['2.4.7', ['ArrowUp', 'ArrowDown'], '#/services/billing?instance=billing-1'],
      ['http://10.0.0.2:9000/v1/invoices?id=7', [], '#/services/billing?instance=billing-2'],
      ['payments', [], '#/services?tag=payments'],
      ['FINANCE', [], '#/services?owner=finance'],
      ['PDF exp', [], '#/services/pdf-export'],
    ] as const) {
      await page.getByRole('heading', { level: 1 }).waitFor();
      await page.keyboard.press('Control+k');
      await page.keyboard.type(text);
      if (keys.length > 0)
        await page.getByRole('listbox', { name: 'Results' }).getByRole('option', { selected: true }).waitFor();
      for (const key of keys) await page.keyboard.press(key);
      // Without other keys, Enter may come before the results.
      await page.keyboard.press('Enter');
      await page.waitForURL(`${registry.url}/ui/${hash}`);
      expect(await field.inputValue()).toBe('');
      // This holds even if the page was open already.
      await expect.poll(() => page.evaluate('document.activeElement.tagName')).toBe('MAIN');
    }
    expect(page.errors).toEqual([]);
  });

  it('replaces a text that found nothing when the shortcut is pressed again', async () => {
    await using registry = await startWith(fleet);
    await using page = await openUi(registry.url);
    for (const text of ['nonsense', 'gate']) {
      await page.keyboard.press('Control+k');
      await page.keyboard.type(text);
    }
    expect(await page.getByRole('combobox', { name: 'Search' }).inputValue()).toBe('gate');
  });

  it('announces the selected result to screen readers, and shows it at 400 % zoom', async () => {
    await using registry = await startWith(instancesOf('mail', 12));
    await using page = await openUi(registry.url);
    await page.setViewportSize({ width: 320, height: 256 });
    const field = page.getByRole('combobox', { name: 'Search' });
    await field.fill('mail');
    await page.getByRole('option').nth(9).waitFor();
    const ids = [await field.getAttribute('aria-activedescendant')];
    for (const key of ['ArrowUp', 'ArrowDown', 'ArrowDown']) {
      await field.press(key);
      const option = page.getByRole('option', { selected: true });
      // Some screen readers read nothing if the id is the same as before.
      await expect.poll(() => field.getAttribute('aria-activedescendant')).not.toBe(ids.at(-1));
      ids.push(await field.getAttribute('aria-activedescendant'));
      await expect.poll(() => option.getAttribute('id')).toBe(ids.at(-1));
      const isVisible = () =>
        option.evaluate((element) => {
          const { top, bottom } = element.getBoundingClientRect();
          return top >= 0 && bottom <= innerHeight;
        });
      await expect.poll(isVisible).toBe(true);
    }
  });

  it('finds instances and services that are gone, which alerts often name', async () => {
    await using registry = await startWith(instancesOf('reports', 2));
    for (const id of ['reports-1', 'reports-2']) await registry.deregister({ name: 'reports', id });
    await using page = await openUi(registry.url, { path: '/services' });
    const field = page.getByRole('combobox', { name: 'Search' });
    await field.fill('reports-1');
    await field.press('Enter');
    await page.getByText('It was deregistered').waitFor();
    expect(page.url()).toContain('#/services/reports?instance=reports-1');
    await field.fill('Report');
    const option = page.getByRole('option', { name: /^reports deregistered \d+ s ago/ });
    await option.waitFor();
    await expectAccessible(page);
    await option.click();
    await page.waitForURL(`${registry.url}/ui/#/services/reports`);
    expect(await field.inputValue()).toBe('');
  });

  it('opens what is gone instead of something similar', async () => {
    await using registry = await startWith([
      ...instancesOf('job', 10),
      ...instancesOf('order', 1),
      ...instancesOf('order-history', 1),
    ]);
    await registry.deregister({ name: 'order', id: 'order-1' });
    await registry.deregister({ name: 'job', id: 'job-1' });
    await using page = await openUi(registry.url, { path: '/services' });
    const field = page.getByRole('combobox', { name: 'Search' });
    for (const [text, hash] of [
      ['job-1', '#/services/job?instance=job-1'],
      ['order', '#/services/order'],
    ] as const) {
      await field.fill(text);
      await field.press('Enter');
      await page.waitForURL(`${registry.url}/ui/${hash}`);
    }
  });

  it('explains that it does not search all metadata', async () => {
    await using registry = await startWith(instancesOf('mail', 1, { metadata: { rack: 'r17' } }));
    await using page = await openUi(registry.url);
    await page.getByRole('combobox', { name: 'Search' }).fill('r17');
    await page.getByRole('status').getByText('Other metadata is not searched').waitFor();
  });

  it('names the service of an instance whose id does not', async () => {
    const instances = [...instancesOf('mail', 1), ...instancesOf('shop', 1)];
    await using registry = await startWith(instances.map((each) => ({ ...each, id: 'host-7' })));
    await using page = await openUi(registry.url);
    await page.getByRole('combobox', { name: 'Search' }).fill('host-7');
    for (const name of ['mail', 'shop']) await page.getByRole('option', { name: `host-7 of ${name}` }).waitFor();
  });

  it('opens nothing that was not selected when Enter was pressed', async () => {
    await using registry = await startWith(instancesOf('mail', 1));
    await using page = await openUi(registry.url);
    const field = page.getByRole('combobox', { name: 'Search' });
    const selected = page.getByRole('option', { selected: true });
    await field.fill('mailer');
    await page.getByText('Nothing registered matches').waitFor();
    await field.press('Enter');
    for (const instance of instancesOf('mailer', 1)) await registry.register(instance);
    await selected.getByText('mailer', { exact: true }).waitFor();
    // Another result comes first, and the selected one stays selected.
    await field.fill('ma');
    await selected.getByText('mail', { exact: true }).waitFor();
    for (const instance of instancesOf('ma', 1)) await registry.register(instance);
    await page.getByRole('option').first().getByText('ma', { exact: true }).waitFor();
    expect(await selected.locator('.title').textContent()).toBe('mail');
    // Another number is another instance.
    await field.fill('10.0.0.1:90');
    await page.getByRole('option').nth(2).waitFor();
    await field.press('Enter');
    expect(await selected.count()).toBe(0);
    expect(page.url()).toBe(`${registry.url}/ui/#/`);
  });

  it('lets results stay where they are while the pointer is on one, so that a click opens the right one', async () => {
    await using registry = await startWith(instancesOf('mail', 3));
    await using page = await openUi(registry.url);
    await page.getByRole('combobox', { name: 'Search' }).fill('mail');
    const titles = () => page.locator('.hits .title').allTextContents();
    await page.getByRole('option', { name: 'mail-3' }).hover();
    await registry.deregister({ name: 'mail', id: 'mail-1' });
    await page.locator('.removed').getByText('mail-1').waitFor();
    for (const instance of instancesOf('mail-archive', 1)) await registry.register(instance);
    await expect.poll(titles).toEqual(['mail', 'mail-1', 'mail-2', 'mail-3', 'mail-archive', 'mail-archive-1']);
    await page.getByRole('heading', { level: 1 }).hover();
    await expect.poll(titles).toEqual(['mail', 'mail-archive', 'mail-2', 'mail-3', 'mail-archive-1']);
  });

  it('shows how many instances a host has, and services that are only partly up', async () => {
    const [silent = [], others = []] = [instancesOf('batch', 2), instancesOf('batch', 14).slice(2)];
    const ttl = { heartbeat_interval: 10, unhealthy_after: 30, remove_after: 3_600 };
    const interfaces = { REST: 'http://10.1.1.1:9000' };
    await using registry = await startWith(
      [...silent.map((each) => ({ ...each, ttl })), ...others].map((each) => ({ ...each, interfaces })),
    );
    await registry.advance(31_000);
    await using page = await openUi(registry.url);
    const field = page.getByRole('combobox', { name: 'Search' });
    await field.fill('10.1.1.1');
    await page.getByText('14 results').waitFor();
    expect(await page.getByRole('option').count()).toBe(14);
    await field.fill('batch');
    await page.getByRole('option', { name: 'partly down batch 12 of 14 serving' }).waitFor();
  });

  it('keeps the text while another window has the focus', async () => {
    await using registry = await startWith(fleet);
    await using page = await openUi(registry.url);
    const field = page.getByRole('combobox', { name: 'Search' });
    await field.fill('gate');
    // The field is still the active element of its page.
    await field.dispatchEvent('blur');
    expect(await field.inputValue()).toBe('gate');
    await field.press('Tab');
    await expect.poll(() => field.inputValue()).toBe('');
  });

  it('opens a result only with Enter or a click, not while a character is chosen or with the right button', async () => {
    await using registry = await startWith(instancesOf('billing', 2, { metadata: { owner: '田中' } }));
    await using page = await openUi(registry.url);
    const field = page.getByRole('combobox', { name: 'Search' });
    await field.fill('田');
    const option = page.getByRole('option', { name: '田中' });
    await option.waitFor();
    await field.dispatchEvent('keydown', { key: 'Enter', isComposing: true });
    await option.click({ button: 'right' });
    await option.hover();
    await page.mouse.down();
    await page.getByRole('heading', { level: 1 }).hover();
    await page.mouse.up();
    expect(page.url()).toBe(`${registry.url}/ui/#/`);
    await option.click();
    await page.waitForURL(/owner=/);
  });

  it('opens a result in another tab, and stays open for the next one', async () => {
    await using registry = await startWith(fleet);
    await using page = await openUi(registry.url);
    await page.getByRole('combobox', { name: 'Search' }).fill('billing');
    const other = page.context().waitForEvent('page');
    await page
      .getByRole('option')
      .first()
      .click({ modifiers: ['Control'] });
    await (await other).waitForURL(`${registry.url}/ui/#/services/billing`);
    expect(page.url()).toBe(`${registry.url}/ui/#/`);
    await page.getByRole('option', { name: 'billing-2' }).click();
    await page.waitForURL(`${registry.url}/ui/#/services/billing?instance=billing-2`);
  });

  it('shows the results of the API, and closes with Escape', async () => {
    await using registry = await startWith(fleet);
    for (const size of ['desktop', 'phone'] as const) {
      await using page = await openUi(registry.url, { path: '/services', size });
      const field = page.getByRole('combobox', { name: 'Search' });
      await field.fill('i');
      const options = page.getByRole('listbox', { name: 'Results' }).getByRole('option');
      await options.first().waitFor();
      const hits = await registry.search('i');
      expect(hits.length).toBeGreaterThan(2);
      const titles = hits.map(({ instance, service, match }) => instance ?? service ?? match);
      expect(await options.locator('.title').allTextContents()).toEqual(titles);
      expect(await page.evaluate('document.documentElement.scrollWidth - innerWidth')).toBe(0);
      if (size === 'phone') {
        await page.setViewportSize({ width: 320, height: 640 });
        const { x = 0, width = 0 } = (await page.locator('.hits').boundingBox()) ?? {};
        expect(x + width).toBeLessThanOrEqual(320);
      }
      await expectAccessible(page);
      await options.last().click();
      await page.waitForURL(/#.services./);
      await field.fill('nothing like this');
      await page.getByRole('status').getByText('Nothing registered matches').waitFor();
      await field.press('Escape');
      expect(await page.getByText('Nothing registered matches').count()).toBe(0);
      expect(page.errors).toEqual([]);
    }
  });

  it('keeps the place of the keyboard after Escape, and after Tab with a list that scrolls', async () => {
    await using registry = await startWith(instancesOf('mail', 20));
    await using page = await openUi(registry.url, { path: '/services/mail' });
    const focused = () => page.evaluate('document.activeElement.ariaLabel');
    await page.getByRole('button', { name: 'mail-7' }).focus();
    await page.keyboard.press('/');
    await page.keyboard.press('Escape');
    expect.soft(await focused()).toBe('mail-7');
    await page.getByRole('combobox', { name: 'Search' }).fill('mail');
    await page.getByRole('option').nth(20).waitFor();
    await expectAccessible(page);
    await page.keyboard.press('Tab');
    expect(await focused()).toBe('Dark theme');
  });

  it('opens with a slash outside of fields, until that is turned off', async () => {
    await using registry = await startWith(fleet);
    await using page = await openUi(registry.url, { path: '/services' });
    const field = page.getByRole('combobox', { name: 'Search' });
    const hasFocus = () => field.evaluate((element) => element === document.activeElement);
    const filter = page.getByRole('searchbox', { name: 'Name starts with' });
    await filter.waitFor();
    await page.keyboard.type('/a/b');
    expect(await field.inputValue()).toBe('a/b');
    await filter.press('/');
    expect(await filter.inputValue()).toBe('/');

    const setting = page.getByRole('checkbox', { name: 'Open the search with the key /' });
    await field.press('Tab');
    await page.keyboard.press('Space');
    expect(await setting.isChecked()).toBe(false);
    await expectAccessible(page);
    await page.reload();
    await field.waitFor();
    await page.keyboard.press('/');
    expect(await hasFocus()).toBe(false);
    await page.keyboard.press('Control+k');
    await setting.check();
    await field.press('Escape');
    await page.keyboard.press('/');
    expect(await hasFocus()).toBe(true);
  });

  it('finds the removed instance that had an address before another one got it', async () => {
    await using registry = await startWith([...instancesOf('mail', 1), ...instancesOf('web', 1)]);
    for (const name of ['mail', 'web']) await registry.deregister({ name, id: `${name}-1` });
    for (const instance of instancesOf('web', 1)) await registry.register(instance);
    await using page = await openUi(registry.url);
    await page.getByRole('combobox', { name: 'Search' }).fill('10.0.0.1');
    await page.getByRole('option', { name: /^mail-1 deregistered/ }).waitFor();
    expect(await page.getByRole('listbox').getByRole('option').allTextContents()).toEqual([
      expect.stringMatching(/^web-1/),
      expect.stringMatching(/^mail-1/),
    ]);
  });

  it('finds regions, and the address and the region of a removed instance', async () => {
    const mail = instancesOf('mail', 2).map((each, i) => ({ ...each, metadata: { region: `eu-${i + 1}` } }));
    await using registry = await startWith(mail);
    await registry.deregister({ name: 'mail', id: 'mail-2' });
    await using page = await openUi(registry.url);
    const field = page.getByRole('combobox', { name: 'Search' });
    await field.fill('eu-1');
    await page.getByRole('option', { name: 'region eu-1 changes of 1 service' }).waitFor();
    for (const [text, hash] of [
      ['eu-', '#/timeline?region=eu-1'],
      ['10.0.0.2', '#/services/mail?instance=mail-2'],
      ['eu-2', '#/timeline?region=eu-2'],
    ] as const) {
      await field.fill(text);
      await field.press('Enter');
      await page.waitForURL(`${registry.url}/ui/${hash}`);
    }
  });
});
