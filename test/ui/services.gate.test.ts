import { expect, it } from 'vitest';
import { isLongRun } from '../long-run.ts';
import { describeInBrowser, expectAccessible, headline, looks, openUi } from './browser.ts';
import { instancesOf, startWith } from './registry.ts';
import { expectNames, rowsOf, type Ui } from './services-table.ts';

const gateway = { version: '2.9.1', metadata: { owner: 'platform', dependencies: ['billing', 'mail'] } };

const fleet = [
  ...instancesOf('billing', 3, { version: '2.10.0', metadata: { owner: 'finance', dependencies: ['mail', 'pdf'] } }),
  ...instancesOf('gateway', 2, gateway),
  ...instancesOf('mail', 7, { metadata: { owner: 'platform', tags: ['core'] } }),
];

/** Where the cells begin, and how wide they are. */
function placesOf(page: Ui, cells: string): Promise<[number, number][]> {
  return page.locator(`table.services ${cells}`).evaluateAll((all) =>
    all.map((cell) => {
      const { x, width } = cell.getBoundingClientRect();
      return [x, width];
    }),
  );
}

describeInBrowser('the services page', () => {
  it('offers the further environments as a choice, and shows their instances', async () => {
    await using registry = await startWith([
      ...instancesOf('billing', 2, { metadata: { environment: 'staging' } }),
      ...instancesOf('billing', 3, { metadata: { environment: 'pr-12-on-staging' } }).slice(2),
      ...instancesOf('mail', 1, { metadata: { environment: 'staging-qa' } }),
    ]);
    await using page = await openUi(registry.url, { path: '/services' });
    await page.getByLabel('Environment').selectOption('staging-qa');
    await expectNames(page, 'mail');
    await using service = await openUi(registry.url, { path: '/services/billing?environment=pr-12-on-staging' });
    await service.getByRole('button', { name: 'billing-3' }).waitFor();
  });

  it('shows what the API returns, in light and dark, on desktop and phone', async () => {
    await using registry = await startWith(fleet);
    await registry.register({
      name: 'billing',
      id: 'billing-late',
      version: '2.10.0',
      interfaces: { REST: 'http://10.0.0.9:9000' },
      ttl: { heartbeat_interval: 1, unhealthy_after: 2, remove_after: 3_600 },
    });
    await registry.advance(3_000);
    for (const { theme, size } of looks) {
      await using page = await openUi(registry.url, { path: '/services', theme, size });
      await expectNames(page, 'pdf', 'billing', 'gateway', 'mail');
      const overview = await registry.overview();
      await headline(page, `2 services need attention. 4 services, ${overview.instances} instances.`).waitFor();
      expect(overview.problems_total).toBe(2);
      const services = await registry.catalog();
      expect((await rowsOf(page)).slice(1).map((cells) => cells.slice(0, -1))).toEqual(
        services.map((service) => [
          service.name,
          `${service.instances_unhealthy > 0 ? `${service.instances_up} of ` : ''}${service.instances}`,
          '',
          service.versions.join(),
          service.interfaces.join(),
          String(service.dependencies.length || ''),
          String(service.dependents || ''),
          service.owners.join(),
          service.tags.join(),
        ]),
      );
      const changes = page.locator('td:last-child time');
      expect(await changes.evaluateAll((times) => times.map((time) => time.getAttribute('datetime')))).toEqual(
        services.map(({ changed_at }) => changed_at),
      );
      expect(await placesOf(page, 'thead th')).toEqual(await placesOf(page, 'tbody tr:nth-child(2) > *'));
      expect(await page.evaluate('document.documentElement.scrollWidth - innerWidth')).toBe(0);
      await expectAccessible(page);
      expect(page.errors).toEqual([]);
    }
  });

  it('filters and sorts with the keyboard, and keeps both in the URL', async () => {
    await using registry = await startWith(fleet);
    await using page = await openUi(registry.url, { path: '/services' });
    await expectNames(page, 'pdf', 'billing', 'gateway', 'mail');
    const press = async (name: string) => {
      await page.getByRole('button', { name, exact: true }).focus();
      await page.keyboard.press('Enter');
    };
    await press('Instances');
    await expectNames(page, 'pdf', 'mail', 'billing', 'gateway');
    expect(await page.getByRole('columnheader', { name: 'Instances' }).getAttribute('aria-sort')).toBe('descending');
    expect(await page.getByRole('button', { name: 'Instances' }).textContent()).toBe('Instances ↓');
    // Somebody copies a name while its row moves.
    await page.getByRole('link', { name: 'gateway' }).evaluate((link) => getSelection()?.selectAllChildren(link));
    await Promise.all(instancesOf('gateway', 9, gateway).map((instance) => registry.register(instance)));
    await expectNames(page, 'pdf', 'gateway', 'mail', 'billing');
    expect(await page.evaluate('String(getSelection())')).toBe('gateway');
    await press('Version');
    await expectNames(page, 'pdf', 'mail', 'gateway', 'billing');
    await press('Version');
    await expectNames(page, 'pdf', 'billing', 'gateway', 'mail');
    await page.getByLabel('Owner').focus();
    await page.keyboard.type('platform');
    await expectNames(page, 'gateway', 'mail');
    const found = page.getByRole('status');
    await found.getByText('2 of 4', { exact: true }).waitFor();
    await page.reload();
    await expectNames(page, 'gateway', 'mail');
    expect(new URL(page.url()).hash).toBe('#/services?sort=-version&owner=platform');
    // Phones begin with a capital letter, and a name that was copied can have a space.
    await page.getByLabel('Name starts with').fill('Gate ');
    await expectNames(page, 'gateway');
    await page.getByRole('link', { name: '1 service needs attention' }).click();
    await found.getByText('1 service', { exact: true }).waitFor();
  });

  it('shows how many instances of a service were removed, and puts those that lost the most first', async () => {
    await using registry = await startWith(fleet);
    const failing = instancesOf('gateway', 3, gateway).slice(-1);
    for (const instance of [...failing, ...instancesOf('mail', 11).slice(-4)]) {
      // One that registers after the first heartbeat of another was due would replace it.
      await registry.register({ ...instance, ttl: { heartbeat_interval: 30, unhealthy_after: 60, remove_after: 90 } });
    }
    await registry.advance(91_000);
    await using page = await openUi(registry.url, { path: '/services?sort=up' });
    await expectNames(page, 'pdf', 'mail', 'gateway', 'billing');
    expect((await rowsOf(page)).map(([, up]) => up)).toEqual(['0', '7 of 11', '2 of 3', '3']);
  });

  it('lets rows stay where they are while the pointer or the focus is on one, so that a click opens the right service', async () => {
    await using registry = await startWith(fleet);
    await using page = await openUi(registry.url, { path: '/services?sort=-instances' });
    await expectNames(page, 'pdf', 'mail', 'billing', 'gateway');
    await page.getByRole('link', { name: 'billing' }).hover();
    await Promise.all(instancesOf('gateway', 9, gateway).map((instance) => registry.register(instance)));
    await page.getByRole('cell', { name: '9', exact: true }).waitFor();
    await expectNames(page, 'pdf', 'mail', 'billing', 'gateway');
    // New ones come last.
    await registry.register({ name: 'accounts', version: '1.0.0', interfaces: { REST: 'http://10.0.0.1:80' } });
    await expectNames(page, 'pdf', 'mail', 'billing', 'gateway', 'accounts');
    await Promise.all(instancesOf('mail', 12).map((instance) => registry.register(instance)));
    await page.getByRole('cell', { name: '12', exact: true }).waitFor();
    await expectNames(page, 'pdf', 'mail', 'billing', 'gateway', 'accounts');
    await page.getByRole('heading', { level: 1 }).hover();
    await expectNames(page, 'pdf', 'mail', 'gateway', 'billing', 'accounts');
    // Otherwise the focus would leave the window with its row.
    await page.getByRole('link', { name: 'gateway' }).focus();
    await Promise.all(instancesOf('gateway', 14, gateway).map((instance) => registry.register(instance)));
    await page.getByRole('cell', { name: '14', exact: true }).waitFor();
    await expectNames(page, 'pdf', 'mail', 'gateway', 'billing', 'accounts');
    await page.getByLabel('Status').focus();
    await expectNames(page, 'pdf', 'gateway', 'mail', 'billing', 'accounts');
    await page.getByRole('link', { name: 'billing' }).hover();
    // Another service without instances would come first.
    const [accounts] = await registry.getInstances('accounts');
    if (accounts) await registry.update({ name: 'accounts', id: accounts.id, metadata: { dependencies: ['ads'] } });
    await expectNames(page, 'pdf', 'gateway', 'mail', 'billing', 'accounts', 'ads');
    // The place of its version is still below the pointer when the service is gone.
    const gatewayRow = page.getByRole('row', { name: 'gateway' });
    await gatewayRow.locator('.version').hover();
    for (const { id } of await registry.getInstances('gateway'))
      await registry.deregister({ name: 'gateway', id, reason: 'retired' });
    await page.locator('.removed').getByText('gateway').waitFor();
    await gatewayRow.locator('.version').hover({ position: { x: 5, y: 5 } });
    await expectNames(page, 'pdf', 'gateway', 'mail', 'billing', 'accounts', 'ads');
    await page.getByRole('heading', { level: 1 }).hover();
    await expectNames(page, 'ads', 'pdf', 'mail', 'billing', 'accounts');
  });

  // In the gate, the previous test keeps the rows in their place for the pointer and the focus.
  it.runIf(isLongRun)(
    'lets rows stay where they are for some seconds after a touch, because no finger is on the list while somebody reads',
    async () => {
      await using registry = await startWith(fleet);
      await using page = await openUi(registry.url, { path: '/services?sort=-instances', size: 'phone' });
      await expectNames(page, 'pdf', 'mail', 'billing', 'gateway');
      await page.setViewportSize({ width: 390, height: 420 });
      const { x = 0, y = 0 } = (await page.getByRole('row', { name: 'mail' }).locator('.up').boundingBox()) ?? {};
      const devtools = await page.context().newCDPSession(page);
      const finger = { gestureSourceType: 'touch', yDistance: -20 } as const;
      await devtools.send('Input.synthesizeScrollGesture', { x: x + 5, y: y + 5, ...finger });
      await Promise.all(instancesOf('gateway', 9, gateway).map((instance) => registry.register(instance)));
      await page.getByRole('cell', { name: '9', exact: true }).waitFor();
      await expectNames(page, 'pdf', 'mail', 'billing', 'gateway');
      await expectNames(page, 'pdf', 'gateway', 'mail', 'billing');
    },
  );

  it('shows the versions also at 200 % zoom', async () => {
    await using registry = await startWith(instancesOf('mail', 1));
    await using page = await openUi(registry.url, { path: '/services' });
    for (const width of [960, 640]) {
      await page.setViewportSize({ width, height: 400 });
      await page.getByRole('cell', { name: '1.0.0' }).waitFor();
    }
  });

  it('draws as many instances as fit into their column, in groups of five', async () => {
    await using registry = await startWith(instancesOf('mail', 60));
    await using page = await openUi(registry.url, { path: '/services' });
    for (const width of [1_440, 1_000, 390]) {
      await page.setViewportSize({ width, height: 800 });
      const cell = page.locator('td', { has: page.locator('.strokes') });
      const measured = () =>
        cell.evaluate((element) => ({
          strokes: element.querySelector('path')?.getAttribute('d')?.split('M').length ?? 0,
          isCut: element.scrollWidth > element.clientWidth,
        }));
      await expect.poll(async () => (await measured()).isCut).toBe(false);
      const { strokes } = await measured();
      expect(strokes - 1).toBeGreaterThanOrEqual(15);
      expect((strokes - 1) % 5).toBe(0);
      expect(await cell.textContent()).toBe('…');
    }
  });

  it('shows the API request that returns the same services', async () => {
    await using registry = await startWith(fleet);
    await using page = await openUi(registry.url, { path: '/services' });
    for (const [label, value, names] of [
      ['Owner', 'platform', ['gateway', 'mail']],
      ['Tag', 'core', ['mail']],
      ['Name starts with', 'm', ['mail']],
    ] as const) {
      const control = page.getByLabel(label);
      await (label === 'Name starts with' ? control.fill(value) : control.selectOption(value));
      await expectNames(page, ...names);
      const request = (await page.getByRole('link', { name: 'GET /v1/catalog' }).textContent()) ?? '';
      const response = await fetch(registry.url + request.replace('GET ', ''));
      expect(((await response.json()) as { name: string }[]).map(({ name }) => name)).toEqual(names);
    }
  });

  it('filters services and their changes by environment', async () => {
    const preview = instancesOf('preview', 1, { metadata: { environment: 'staging' } });
    await using registry = await startWith([...fleet, ...preview]);
    await using page = await openUi(registry.url, { path: '/services' });
    await page.getByLabel('Environment').selectOption('staging');
    await expectNames(page, 'preview');
    await page.getByRole('link', { name: 'GET /v1/catalog?environment=staging' }).waitFor();
    await page.getByRole('link', { name: 'Timeline' }).click();
    await page.getByRole('heading', { name: /^1 change in/ }).waitFor();
    expect(new URL(page.url()).hash).toBe('#/timeline?environment=staging');
  });

  it('names the statuses of services so that a service with one unhealthy instance is found', async () => {
    const ttl = { heartbeat_interval: 1, unhealthy_after: 2, remove_after: 3_600 };
    const late = instancesOf('billing', 1).map((instance) => ({ ...instance, id: 'billing-late', ttl }));
    await using registry = await startWith([...fleet, ...late]);
    await registry.advance(3_000);
    await using page = await openUi(registry.url, { path: '/services' });
    await page.getByRole('row', { name: 'billing' }).getByRole('img', { name: 'partly down' }).waitFor();
    await page.getByLabel('Status').selectOption('At least one up');
    await expectNames(page, 'billing', 'gateway', 'mail');
    await page.getByLabel('Status').selectOption('All unhealthy');
    await page.getByText('No matching services.').waitFor();
  });

  it('finds missing services by the beginning of their names', async () => {
    await using registry = await startWith(fleet);
    await using page = await openUi(registry.url, { path: '/services?name=pd' });
    await expectNames(page, 'pdf');
    expect(await page.getByText('No matching services.').count()).toBe(0);
    await page.getByRole('searchbox', { name: 'Name starts with' }).fill('bi');
    await expectNames(page, 'billing');
  });

  it('mentions services without instances that a filter by owner cannot find', async () => {
    await using registry = await startWith(fleet);
    await using page = await openUi(registry.url, { path: '/services?owner=finance' });
    await expectNames(page, 'billing');
    await page.getByText('1 service without instances may match as well.').waitFor();
    await page.getByRole('link', { name: 'Show them' }).click();
    await expectNames(page, 'pdf');
  });

  it('counts a missing service that matches the filter, as the headline does', async () => {
    await using registry = await startWith(fleet);
    await using page = await openUi(registry.url, { path: '/services?name=pd' });
    await expectNames(page, 'pdf');
    await expect.poll(() => page.locator('.tools').getByRole('status').textContent()).toBe('1 of 4');
  });

  it('sorts services without failures by the number in the column Up', async () => {
    await using registry = await startWith(fleet);
    await using page = await openUi(registry.url, { path: '/services?sort=up' });
    await expectNames(page, 'pdf', 'gateway', 'billing', 'mail');
  });

  it('does not claim that services may match a filter that is rejected', async () => {
    await using registry = await startWith(fleet);
    await using page = await openUi(registry.url, { path: '/services?status=asleep' });
    await page.getByRole('alert').getByText('status must be').waitFor();
    expect(await page.getByText('may match').count()).toBe(0);
  });

  it('distinguishes services whose long names differ at the end', async () => {
    const names = ['reader', 'writer'].map((end) => `customer-notification-preferences-${end}`);
    await using registry = await startWith(names.flatMap((name) => instancesOf(name, 1)));
    for (const size of ['desktop', 'phone'] as const) {
      await using page = await openUi(registry.url, { path: '/services', size });
      await expectNames(page, ...names);
      for (const name of names) {
        const [cellEnd, nameEnd] = await page.getByTitle(name, { exact: true }).evaluate((element) => {
          return [element.closest('td'), element].map((each) => each?.getBoundingClientRect().right ?? 0);
        });
        expect(nameEnd).toBeLessThanOrEqual(cellEnd ?? 0);
      }
    }
  });

  // In the gate, the previous test checks the same for names.
  it.runIf(isLongRun)('distinguishes versions that differ at the end, even on the page of the service', async () => {
    const versions = ['a1b2c3d', '9f8e7d6'].map((end) => `1.14.0-main.20261224.${end}`);
    await using registry = await startWith(versions.flatMap((version, i) => instancesOf('mail', 3 - i, { version })));
    for (const path of ['/services', '/services/mail']) {
      await using page = await openUi(registry.url, { path });
      for (const version of versions) {
        const shown = page.getByTitle(version, { exact: true }).first();
        const [cellEnd = 0, end] = await shown.evaluate((element) => {
          return [element.closest('td'), element].map((each) => each?.getBoundingClientRect().right ?? 0);
        });
        expect(end).toBeLessThanOrEqual(cellEnd);
      }
    }
  });

  it('shows that nothing is registered, or that nothing matches', async () => {
    await using registry = await startWith([]);
    await using page = await openUi(registry.url, { path: '/services?name=web' });
    await page.getByRole('heading', { name: 'No services are registered' }).waitFor();
    await Promise.all(instancesOf('mail', 1).map((instance) => registry.register(instance)));
    await page.getByText('No matching services.').waitFor();
    await expectAccessible(page);
    await page.getByRole('link', { name: 'Show all' }).focus();
    await page.keyboard.press('Enter');
    await expectNames(page, 'mail');
    // The link is gone.
    expect(await page.evaluate('document.activeElement.tagName')).toBe('MAIN');
    await page.getByLabel('Status').selectOption('attention');
    await page.getByText('No service needs attention.').waitFor();
    // The catalog would return all services.
    await page.getByRole('link', { name: 'GET /v1/overview' }).waitFor();
  });

  it('makes a few rows of a new list after each frame, and none within it, so that nothing blocks input', async () => {
    const names = Array.from({ length: 60 }, (_, i) => `service-${i + 10}`);
    await using registry = await startWith(names.flatMap((name) => instancesOf(name, 1)));
    await using page = await openUi(registry.url, { path: '/services?name=none' });
    await page.getByText('No matching services.').waitFor();
    // From now on, the test decides when there is a frame.
    await page.evaluate(`
      let waiting = [];
      globalThis.requestAnimationFrame = (callback) => waiting.push(callback) && callback;
      globalThis.cancelAnimationFrame = (callback) => { waiting = waiting.filter((other) => other !== callback); };
      globalThis.drawFrame = () => { for (const callback of waiting.splice(0)) callback(performance.now()); };
    `);
    const drawn = () => page.locator('table.services td:first-child a').count();
    await page.getByLabel('Name starts with').fill('service');
    await expect.poll(() => page.locator('tr[aria-rowindex]').count()).toBe(60);
    await Promise.all(instancesOf('other', 1).map((instance) => registry.register(instance)));
    await headline(page, '61 instances').waitFor();
    expect(await drawn()).toBe(0);
    for (let frame = 1; frame <= 12; frame++) {
      const inFrame = await page.evaluate(`(async () => {
        drawFrame();
        await new Promise(queueMicrotask);
        return document.querySelectorAll('table.services td:first-child a').length;
      })()`);
      expect(inFrame).toBe(5 * (frame - 1));
      await expect.poll(drawn).toBe(5 * frame);
    }
  });

  it('draws only the visible ones of many services', async () => {
    const names = Array.from({ length: 400 }, (_, i) => `service-${String(i).padStart(3, '0')}`);
    await using registry = await startWith(names.flatMap((name) => instancesOf(name, 1)));
    await using page = await openUi(registry.url, { path: '/services' });
    await page.getByRole('link', { name: 'service-000' }).waitFor();
    expect((await rowsOf(page)).length).toBeLessThan(120);
    await page.evaluate('scrollTo(0, document.body.scrollHeight)');
    await page.getByRole('link', { name: 'service-399' }).waitFor();
    expect((await rowsOf(page)).length).toBeLessThan(120);
    expect(await page.locator('tr', { hasText: 'service-399' }).getAttribute('aria-rowindex')).toBe('401');
    // A service opens at its top, and the way back leads to the same place of the list.
    await page.getByRole('link', { name: 'service-399' }).click();
    await headline(page, 'service-399 is up.').waitFor();
    await expect.poll(() => page.evaluate('scrollY')).toBe(0);
    await page.goBack();
    await page.getByRole('link', { name: 'service-399' }).waitFor();
    await page.reload();
    await page.getByRole('link', { name: 'service-399' }).waitFor();
  });

  // In the gate, `navigation.gate.test.ts` checks the same promise.
  it.runIf(isLongRun)(
    'continues after "Back" at the link that the keyboard had followed, and not at the top of the page',
    async () => {
      await using registry = await startWith(
        Array.from({ length: 40 }, (_, i) => instancesOf(`service-${i + 10}`, 1)).flat(),
      );
      await using page = await openUi(registry.url, { path: '/services' });
      const focused = () => page.evaluate('document.activeElement.textContent');
      for (const name of ['service-40', 'service-41']) {
        if (name === 'service-40') await page.getByRole('link', { name }).focus();
        else await page.keyboard.press('Tab');
        await page.keyboard.press('Enter');
        await page.getByRole('heading', { level: 1, name }).waitFor();
        await page.goBack();
        await expect.poll(focused).toBe(name);
      }
      // The pointer leaves the focus at the page.
      await page.getByRole('link', { name: 'service-42' }).click();
      await page.getByRole('heading', { level: 1, name: 'service-42' }).waitFor();
      await page.goBack();
      await page.getByRole('link', { name: 'service-42' }).waitFor();
      expect(await page.evaluate('document.activeElement.tagName')).toBe('MAIN');
    },
  );

  it('never hides the focus below the titles of the table', async () => {
    const names = Array.from({ length: 60 }, (_, i) => `service-${i + 10}`);
    await using registry = await startWith(names.flatMap((name) => instancesOf(name, 1)));
    await using page = await openUi(registry.url, { path: '/services' });
    await page.getByRole('link', { name: 'service-69' }).focus();
    const hidden: string[] = [];
    for (let i = 0; i < 45; i++) {
      await page.keyboard.press('Shift+Tab');
      const name = await page.evaluate(`(() => {
        const { x, y, width, height } = document.activeElement.getBoundingClientRect();
        const visible = document.elementFromPoint(x + width / 2, y + height / 2);
        return document.activeElement.contains(visible) ? null : document.activeElement.textContent;
      })()`);
      if (name) hidden.push(String(name));
    }
    expect(hidden).toEqual([]);
  });

  it('does not claim that no services match while they are loaded', async () => {
    const ttl = { heartbeat_interval: 10, unhealthy_after: 30, remove_after: 3_600 };
    await using registry = await startWith(instancesOf('web', 1).map((web) => ({ ...web, ttl })));
    await registry.advance(30_000);
    await using page = await openUi(registry.url, { path: '/services?status=attention' });
    // Requests of a shared worker cannot be held back.
    await page.addInitScript('delete globalThis.SharedWorker');
    let release = () => {};
    const released = new Promise<void>((resolve) => {
      release = resolve;
    });
    await page.route(/catalog\?.*service=web/, async (route) => {
      await released;
      await route.continue();
    });
    await page.reload();
    await headline(page, '1 service needs attention').waitFor();
    expect(await page.getByText('No matching services').count()).toBe(0);
    release();
    await page.locator('tbody').getByRole('link', { name: 'web' }).waitFor();
  });
});
