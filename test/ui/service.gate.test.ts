import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it } from 'vitest';
import { related } from '../../src/shared/model/dependencies.ts';
import { withHttpLibraries } from '../harness/http-libraries.ts';
import { outputOf, projectDirectory, runPython } from '../harness/python.ts';
import { waitFor } from '../harness/wait-for.ts';
import { isLongRun } from '../long-run.ts';
import { describeInBrowser, expectAccessible, headline, looks, openUi } from './browser.ts';
import { expectReadable } from './readable-table.ts';
import { failingLease, instancesOf, longLease, startWith } from './registry.ts';

const fleet = [
  ...instancesOf('billing', 2, { metadata: { owner: 'finance', dependencies: ['mail', 'pdf'], region: 'eu-1' } }),
  ...instancesOf('gateway', 1, { metadata: { dependencies: ['billing'] } }),
  ...instancesOf('web', 1, { metadata: { dependencies: ['gateway'] } }),
  ...instancesOf('mail', 14),
];

const late = {
  name: 'billing',
  id: 'billing-late',
  version: '1.1.0',
  interfaces: { REST: 'http://10.0.0.9:9000', MCP: 'http://10.0.0.9:9000/mcp' },
  ttl: { ...longLease, heartbeat_interval: 1, unhealthy_after: 2 },
};

describeInBrowser('the page of a service', () => {
  it('names the service if the address of the page has an invalid name', async () => {
    await using registry = await startWith([]);
    await using page = await openUi(registry.url, { path: '/services/my_service' });
    const heading = page.getByRole('heading', { name: 'can contain only' });
    expect(await heading.textContent()).toMatch(/^Cannot show my_service: /);
  });

  it('shows the lease times without rounding them', async () => {
    const ttl = { heartbeat_interval: 10, unhealthy_after: 150, remove_after: 6_000 };
    await using registry = await startWith(instancesOf('billing', 1).map((instance) => ({ ...instance, ttl })));
    await using page = await openUi(registry.url, { path: '/services/billing' });
    const times = page.locator('.service-instances .heading span');
    await expect.poll(() => times.textContent()).toBe('unhealthy after 150 s, removed after 100 min');
  });

  it('shows the scale of the leases without labels that overlap', async () => {
    const times = [
      [30, 60],
      [5, 60],
      [50, 60],
      [1_800, 3_600],
      [150, 6_000],
      [3_000, 6_000],
    ] as const;
    await using registry = await startWith(
      times.flatMap(([unhealthy_after, remove_after], i) =>
        instancesOf(`service-${i}`, 1).map((instance) => ({
          ...instance,
          ttl: { heartbeat_interval: 1, unhealthy_after, remove_after },
        })),
      ),
    );
    await using page = await openUi(registry.url);
    const found: string[][] = [];
    for (const i of times.keys()) {
      await page.goto(`${registry.url}/ui/#/services/service-${i}`);
      await page.getByRole('heading', { name: `service-${i}` }).waitFor();
      const labels = page.locator('.scale i');
      found.push(await labels.allTextContents());
      const places = await labels.evaluateAll((all) => all.map((label) => label.getBoundingClientRect()));
      for (const [position, { left }] of places.slice(1).entries()) {
        expect(left - (places[position]?.right ?? 0), `gap in ${found.at(-1)}`).toBeGreaterThan(4);
      }
    }
    expect(found).toEqual([
      ['0', '30', '60 s'],
      ['0', '60 s'],
      ['0', '60 s'],
      ['0', '30', '60 min'],
      ['0', '100 min'],
      ['0', '50', '100 min'],
    ]);
  });

  it('shows the regions of the instances on a laptop, also beside their versions', async () => {
    await using registry = await startWith(instancesOf('billing', 2, { metadata: { region: 'eu-1' } }));
    await using page = await openUi(registry.url, { path: '/services/billing' });
    await page.setViewportSize({ width: 1280, height: 800 });
    const row = page.locator('.service-instances tbody tr').first();
    await row.getByText('eu-1').waitFor();
    expect(await row.getByText('1.0.0').isVisible()).toBe(false);
    for (const instance of instancesOf('billing', 1, { version: '1.1.0' })) await registry.register(instance);
    await row.getByText('1.1.0').waitFor();
    const title = page.getByRole('columnheader', { name: 'Region' });
    expect(await title.isVisible()).toBe(true);
    // Without room for the column, the line below the headline has them.
    await page.setViewportSize({ width: 390, height: 800 });
    await page.getByText('REST · region eu-1').waitFor();
    await page.setViewportSize({ width: 1600, height: 800 });
    await title.waitFor();
    for (const instance of instancesOf('billing', 2)) await registry.register(instance);
    await title.waitFor({ state: 'hidden' });
  });

  it('shows how many tags it does not show', async () => {
    const tags = Array.from({ length: 25 }, (_, i) => `tag-${i + 10}`);
    await using registry = await startWith(instancesOf('billing', 1, { metadata: { tags } }));
    await using page = await openUi(registry.url, { path: '/services/billing' });
    await page.getByText(/^REST · tag tag-10, .*, tag-29 \+ 5 more$/).waitFor();
  });

  it('shows what the API returns, in light and dark, on desktop and phone', async () => {
    await using registry = await startWith([...fleet, late]);
    await registry.advance(600_000);
    for (const { theme, size } of looks) {
      await using page = await openUi(registry.url, { path: '/services/billing', theme, size });
      await headline(
        page,
        'billing is partly down. 2 of 3 instances are serving. Versions 1.1.0 and 1.0.0. Needed by 1 service.',
      ).waitFor();
      const [summary] = await registry.catalog({ services: ['billing'] });
      expect(summary).toMatchObject({ versions: ['1.1.0', '1.0.0'], instances: 3, instances_up: 2, dependents: 1 });
      const ids = await page.locator('tbody button').allTextContents();
      expect(ids).toEqual(['billing-late', 'billing-1', 'billing-2']);
      // By the clock of the registry, which is ahead.
      await page
        .getByText(/^removed in [45]\d min$/)
        .filter({ visible: true })
        .waitFor();
      await page
        .locator('td:last-child', { hasText: /^1\d min ago$/ })
        .first()
        .waitFor();
      const graph = await registry.dependencies();
      for (const [title, direction] of [
        ['Needs', 'dependencies'],
        ['Needed by', 'dependents'],
      ] as const) {
        const list = page.locator('.related > div', { has: page.getByRole('heading', { name: title }) });
        const names = related(graph, 'billing', direction, false).map(({ name }) => name);
        await expect.poll(() => list.locator('li a:not(.soft)').allTextContents()).toEqual(names);
      }
      await page.getByText('and 1 indirectly').waitFor();
      const { changes } = await registry.history({ services: ['billing'], grouped: true });
      const links = page.locator('li.change a[href^="#/timeline/"]');
      const shown = () => links.evaluateAll((all) => all.map((link) => link.getAttribute('href')?.split(/[/?]/)[2]));
      await expect.poll(shown).toEqual(changes.map(({ revision }) => String(revision)));
      expect(await page.evaluate('document.documentElement.scrollWidth - innerWidth')).toBe(0);
      await expectAccessible(page);
      expect(page.errors).toEqual([]);
    }
  });

  it('marks draining instances, on desktop and phone', async () => {
    await using registry = await startWith(instancesOf('billing', 14));
    await registry.setMaintenance({ name: 'billing', id: 'billing-2', draining: true, weight: 50 });
    {
      await using page = await openUi(registry.url, { path: '/services' });
      await page.getByRole('row', { name: 'billing' }).getByRole('img', { name: 'draining' }).waitFor();
    }
    for (const size of ['desktop', 'phone'] as const) {
      await using page = await openUi(registry.url, { path: '/services/billing?instance=billing-2', size });
      await page.locator('.service-instances .heading').getByText('1 draining').waitFor();
      await page.locator('.why', { hasText: /billing-2.*drain|drain.*billing-2/ }).waitFor();
      const icons = page.locator('.service-instances tbody td:first-child > svg');
      const names = () => icons.evaluateAll((all) => all.map((icon) => icon.getAttribute('aria-label')));
      await expect.poll(names).toEqual(['draining', ...Array(11).fill('up')]);
      await page.locator('dt', { hasText: 'weight' }).waitFor();
      await page.locator('li.change', { hasText: 'billing-2 draining false → true' }).waitFor();
      expect(await page.evaluate('document.documentElement.scrollWidth - innerWidth')).toBe(0);
      await expectAccessible(page);
    }
  });

  // In the gate, the previous test marks draining instances.
  it.runIf(isLongRun)('also marks a draining instance that is unhealthy', async () => {
    await using registry = await startWith(instancesOf('billing', 2, { ttl: failingLease }));
    await registry.setMaintenance({ name: 'billing', id: 'billing-2', draining: true });
    await registry.advance(181_000);
    await using page = await openUi(registry.url, { path: '/services/billing' });
    const icons = page.getByRole('row', { name: 'billing-2' }).locator('td:first-child > svg');
    const names = () => icons.evaluateAll((all) => all.map((icon) => icon.getAttribute('aria-label')));
    await expect.poll(names).toEqual(['unhealthy', 'draining']);
    // The browser shows only "…" for a button that does not fit into its cell.
    const cell = page.getByRole('row', { name: 'billing-2' }).locator('td:first-child');
    expect(await cell.evaluate((each) => each.scrollWidth - each.clientWidth)).toBe(0);
  });

  it('shows which instances keep failing, and which version they have, even on a phone', async () => {
    await using registry = await startWith(instancesOf('billing', 2));
    const failing = instancesOf('billing', 3, { version: '1.1.0' }).slice(2);
    for (let start = 0; start < 4; start++) {
      // The problem ends soon after the last failure if they are close together.
      await registry.advance(60_000);
      for (const instance of failing) await registry.register(instance);
    }
    for (const size of ['desktop', 'phone'] as const) {
      await using page = await openUi(registry.url, { path: '/services/billing', size });
      const row = page.locator('.service-instances tbody tr').first();
      await row.getByText('keeps failing').waitFor();
      await row.getByRole('button', { name: 'billing-3' }).waitFor();
      await row.getByText('1.1.0').waitFor();
      expect(await page.evaluate('document.documentElement.scrollWidth - innerWidth')).toBe(0);
    }
  });

  it('shows the latest heartbeat while nothing else changes', async () => {
    await using registry = await startWith(instancesOf('billing', 1));
    await registry.advance(120_000);
    await using page = await openUi(registry.url, { path: '/services/billing' });
    const heartbeat = page.locator('tbody td:last-child');
    await expect.poll(() => heartbeat.textContent()).toBe('2 min ago');
    await registry.heartbeat({ name: 'billing', id: 'billing-1' });
    await expect.poll(() => heartbeat.textContent()).toMatch(/^\d+ s ago$/);
  });

  it('keeps the number of healthy instances on one line of the headline', async () => {
    await using registry = await startWith([...instancesOf('billing', 2), { ...late, version: '1.0.0' }]);
    await registry.advance(3_000);
    await using page = await openUi(registry.url, { path: '/services/billing', size: 'phone' });
    const up = headline(page).getByText('2 of 3 instances are serving', { exact: true });
    const divided = await up.evaluate((text) => {
      const isDivided = (width: number) => {
        (text.parentElement as HTMLElement).style.width = `${width}px`;
        return new Set([...text.getClientRects()].map(({ top }) => top)).size > 1;
      };
      return Array.from({ length: 260 }, (_, i) => 100 + i).filter(isDivided);
    });
    expect(divided).toEqual([]);
  });

  it('shows every ID and address of a service with and without an environment, leaders and weights', async () => {
    const ids = [
      'billing-1',
      'billing-production-eu-central-7d9f8c6b5d-p9zzt',
      'billing-earlier-1',
      'billing-earlier-2',
    ];
    const addresses = [
      '127.0.10.11:9000',
      'billing-2.payments.svc.cluster.local:8080',
      '[2001:db8::17]:9000',
      '10.0.0.4:80',
    ];
    await using registry = await startWith(
      ids.map((id, i) => ({
        name: 'billing',
        id,
        version: i < 2 ? '2.13.0' : '2.14.0-rc.1',
        interfaces: { REST: `http://${addresses[i]}` },
        metadata: i < 2 ? { environment: 'production' } : {},
        candidate: true,
        ttl: longLease,
      })),
    );
    await fetch(`${registry.url}/v1/services/billing/billing-1/maintenance`, {
      method: 'PATCH',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ weight: 25 }),
    });
    await using page = await openUi(registry.url, { path: '/services/billing' });
    for (const width of [1920, 1280, 1024, 390, 320]) {
      await page.setViewportSize({ width, height: 800 });
      await expectReadable(page, [...ids, ...addresses, '25']);
    }
    await expectAccessible(page);
  });

  it('shows what happened to an instance that a link names and that is gone', async () => {
    const short = { ...late, ttl: { heartbeat_interval: 10, unhealthy_after: 30, remove_after: 60 } };
    await using registry = await startWith([...fleet, short]);
    await registry.deregister({ name: 'billing', id: 'billing-2' });
    await registry.advance(61_000);
    await using page = await openUi(registry.url, { path: '/services/billing?instance=billing-2' });
    await page.getByText(/^billing-2 is not registered\. It was deregistered \d+ \w+ ago\. Last change$/).waitFor();
    await expectAccessible(page);
    await page.getByRole('link', { name: 'Last change' }).click();
    await page.locator('.change.selected', { hasText: 'billing-2 deregistered' }).waitFor();
    // Its details link to the instance.
    await page.locator('.change-details').getByRole('link', { name: 'billing-2' }).click();
    await page.getByText('billing-2 is not registered.').waitFor();
    await page.goto(`${registry.url}/ui/#/services/billing?instance=billing-late`);
    await page.getByText(/It was removed \d+ \w+ ago, after 60 s without a heartbeat\./).waitFor();
    await page.goto(`${registry.url}/ui/#/services/billing?instance=nobody`);
    await page.getByText('nobody is not registered. It was not seen in the last').waitFor();
    expect(page.errors).toEqual([]);
  });

  it('scrolls to the instance that a link names', async () => {
    await using registry = await startWith(instancesOf('mail', 30));
    await using page = await openUi(registry.url);
    await page.setViewportSize({ width: 1_280, height: 400 });
    await page.goto(`${registry.url}/ui/#/services/mail?instance=mail-30`);
    await page.getByRole('button', { name: 'mail-30' }).waitFor();
    for (const name of ['mail-30', 'Copy the ID']) {
      const isVisible = () =>
        page.getByRole('button', { name, exact: true }).evaluate((element) => {
          const { top, bottom } = element.getBoundingClientRect();
          return top >= 0 && bottom <= innerHeight;
        });
      await expect.poll(isVisible).toBe(true);
    }
  });

  it('fits on a phone with long names of related services, and with the ID of a container', async () => {
    const name = 'payment-gateway-production-eu-central-1-for-card-payments';
    const [billing] = instancesOf('billing', 1, { metadata: { dependencies: [name] } });
    await using registry = await startWith(billing ? [{ ...billing, id: 'ab12'.repeat(16) }] : []);
    const [{ revision } = { revision: 0 }] = await registry.getInstances('billing');
    for (const path of ['/services/billing', `/timeline/${revision}`]) {
      await using page = await openUi(registry.url, { path, size: 'phone' });
      await page.getByText(name).last().waitFor();
      expect(await page.evaluate('document.documentElement.scrollWidth - innerWidth')).toBe(0);
    }
  });

  // In the gate, the previous test checks long names on a phone.
  it.runIf(isLongRun)('shows long names of fields beside their values on a phone', async () => {
    const key = 'kubernetes.io/revision-of-the-deployment-of-the-controller';
    await using registry = await startWith(instancesOf('mail', 1, { metadata: { [key]: 'forty-two' } }));
    const [{ revision } = { revision: 0 }] = await registry.getInstances('mail');
    for (const path of ['/services/mail?instance=mail-1', `/timeline/${revision}`]) {
      await using page = await openUi(registry.url, { path, size: 'phone' });
      const heightOf = (text: string) =>
        page.locator('dt', { hasText: text }).evaluate((name) => name.getBoundingClientRect().height);
      await page.locator('dd', { hasText: 'forty-two' }).waitFor();
      expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(390);
      expect(await heightOf('ttl.heartbeat_interval')).toBe(20);
      // It breaks after its separators.
      expect(await heightOf(key)).toBeLessThanOrEqual(80);
      const values = page.locator('dd');
      const widths = await values.evaluateAll((all) => all.map((value) => value.clientWidth));
      expect(Math.min(...widths)).toBeGreaterThan(160);
    }
  });

  it('opens the record of an instance with the keyboard, at a URL of its own', async () => {
    await using registry = await startWith(fleet);
    await using page = await openUi(registry.url, { path: '/services/billing' });
    await page.getByRole('button', { name: 'billing-2' }).focus();
    await page.keyboard.press('Enter');
    const record = await registry.getInstances('billing', { instance_id: 'billing-2' });
    for (const value of [record[0]?.interfaces.REST, 'mail, pdf', record[0]?.lease_id]) {
      await page
        .locator('dd', { hasText: String(value) })
        .first()
        .waitFor();
    }
    expect(new URL(page.url()).hash).toBe('#/services/billing?instance=billing-2');
    await expectAccessible(page);
    await page.reload();
    await page.locator('dd', { hasText: 'mail, pdf' }).waitFor();
  });

  it('shows the other instances of a large service on request', async () => {
    await using registry = await startWith(fleet);
    await using page = await openUi(registry.url, { path: '/services/mail' });
    await headline(page, 'mail is up. 14 instances are serving. Version 1.0.0.').waitFor();
    expect(await page.locator('tbody tr').count()).toBe(12);
    await page.getByRole('button', { name: 'Show 2 more' }).focus();
    await page.keyboard.press('Enter');
    await expect.poll(() => page.locator('tbody tr').count()).toBe(14);
    const first = page.locator('tbody tr:nth-child(13) button');
    await expect.poll(() => first.evaluate((button) => button === document.activeElement)).toBe(true);
  });

  it('shows the few instances first that a deployment has left behind', async () => {
    const old = instancesOf('mail', 30).slice(27, 29);
    await using registry = await startWith(instancesOf('mail', 30, { version: '1.1.0' }).toSpliced(27, 2, ...old));
    await using page = await openUi(registry.url, { path: '/services/mail' });
    await headline(page, '30 instances are serving. Versions 1.1.0 and 1.0.0.').waitFor();
    const ids = await page.locator('tbody button').allTextContents();
    expect(ids.slice(0, 3)).toEqual(['mail-28', 'mail-29', 'mail-1']);
  });

  // The gate checks on the list of services that rows stay in their place under the pointer.
  it.runIf(isLongRun)(
    'lets instances stay where they are while the pointer is on one, so that a click opens the right one',
    async () => {
      const failing = {
        ...late,
        version: '1.0.0',
        ttl: { ...longLease, heartbeat_interval: 60, unhealthy_after: 300 },
      };
      await using registry = await startWith([...instancesOf('billing', 2), failing]);
      await using page = await openUi(registry.url, { path: '/services/billing' });
      const ids = () => page.locator('tbody button').allTextContents();
      await page.getByRole('button', { name: 'billing-1' }).hover();
      await registry.advance(600_000);
      await page.getByRole('img', { name: 'unhealthy' }).waitFor();
      expect(await ids()).toEqual(['billing-1', 'billing-2', 'billing-late']);
      const [first] = instancesOf('billing', 1);
      if (first) await registry.register({ ...first, id: 'billing-0' });
      await expect.poll(ids).toEqual(['billing-1', 'billing-2', 'billing-late', 'billing-0']);
      // One that is gone keeps its place, as in a deployment with new ids.
      await registry.deregister({ name: 'billing', id: 'billing-1' });
      await page.locator('.removed').getByRole('button', { name: 'billing-1, removed' }).waitFor();
      expect(await ids()).toEqual(['billing-1', 'billing-2', 'billing-late', 'billing-0']);
      await page.getByRole('heading', { level: 1 }).hover();
      await expect.poll(ids).toEqual(['billing-late', 'billing-0', 'billing-2']);
    },
  );

  it('moves the focus to the first of the related services that were hidden', async () => {
    const dependencies = Array.from({ length: 15 }, (_, i) => `service-${i + 10}`);
    await using registry = await startWith(instancesOf('billing', 1, { metadata: { dependencies } }));
    await using page = await openUi(registry.url, { path: '/services/billing' });
    await page.getByRole('button', { name: 'Show 3 more' }).focus();
    await page.keyboard.press('Enter');
    await expect.poll(() => page.evaluate('document.activeElement.textContent')).toBe('service-22');
  });

  it('keeps the focus on the button that copies, even on pages without encryption', async () => {
    await using registry = await startWith(fleet);
    await using page = await openUi(registry.url, { path: '/services/billing' });
    // Browsers have this API only on encrypted or local pages.
    await page.evaluate(`Object.defineProperty(navigator, 'clipboard', { value: undefined })`);
    await page.getByRole('button', { name: 'Copy the curl program' }).focus();
    await page.keyboard.press('Enter');
    await page.getByRole('button', { name: 'Copied the curl program' }).waitFor();
    expect(await page.evaluate('document.activeElement.textContent')).toBe('Copied the curl program');
    await page.evaluate('document.execCommand = () => false');
    await page.keyboard.press('Enter');
    await page.getByRole('button', { name: 'Could not copy the curl program' }).waitFor();
  });

  it('shows who needs a service that is not registered', async () => {
    // This holds even if the overview has no details of it.
    const missing = Array.from({ length: 100 }, (_, i) => `missing-${i}`);
    const others = [0, 50].map((i) => ({ dependencies: missing.slice(i, i + 50) }));
    await using registry = await startWith([
      ...fleet,
      ...others.flatMap((metadata, i) => instancesOf(`other-${i}`, 1, { metadata })),
    ]);
    const { problems } = await registry.overview();
    expect(problems.findIndex(({ service }) => service === 'pdf')).toBeGreaterThanOrEqual(100);
    await using page = await openUi(registry.url, { path: '/services/pdf' });
    await headline(page, 'pdf is missing. It is not registered. Needed by 1 service.').waitFor();
    await page.getByRole('link', { name: 'billing' }).waitFor();
    await expectAccessible(page);
    await page.goto(`${registry.url}/ui/#/services/nobody`);
    await page.getByRole('heading', { name: 'nobody is not running' }).waitFor();
    await page.getByText(/^No changes in the last \d+/).waitFor();
    await registry.deregister({ name: 'web', id: 'web-1' });
    await page.goto(`${registry.url}/ui/#/services/web`);
    await page.getByText('Last seen: web-1 at 10.0.0.1:9000, version 1.0.0').waitFor();
  });

  it('leads from a service that is gone to its owner and to the one that it needed, and shows when and where it was alive', async () => {
    const ledger = {
      ...late,
      name: 'ledger',
      id: 'ledger-1',
      metadata: { owner: 'finance', dependencies: ['ledger', 'ledger-db', 'mail'] },
    };
    const ttl = { heartbeat_interval: 10, unhealthy_after: 30, remove_after: 60 };
    await using registry = await startWith([...fleet, { ...ledger, ttl }]);
    await registry.advance(61_000);
    await using page = await openUi(registry.url, { path: '/services/ledger' });
    await page.getByText('Owner finance · MCP, REST').waitFor();
    await page.getByText(/^Last seen: ledger-1 at 10\.0\.0\.9:9000, version 1\.1\.0, [67]\d s ago$/).waitFor();
    const needs = page.locator('.related > div', { has: page.getByRole('heading', { name: 'Needs' }) });
    await expect.poll(() => needs.locator('a').allTextContents()).toEqual(['ledger-db', 'mail']);
    await needs.getByRole('img', { name: 'missing' }).waitFor();
    await expectAccessible(page);
  });

  it('shows who watches the service', async () => {
    await using registry = await startWith(fleet);
    const watch = () => fetch(`${registry.url}/v1/watch?service=billing`);
    const watches = await Promise.all([watch(), watch()]);
    await using page = await openUi(registry.url, { path: '/services/billing' });
    const section = page.locator('section', { has: page.getByRole('heading', { name: 'Watchers' }) });
    // The page itself waits for changes as well, and is not one of them.
    await section.getByText('2 clients', { exact: true }).waitFor();
    expect(await registry.calls.watchers('billing')).toHaveLength(2);
    await section.getByText('127.0.0.1').first().waitFor();
    await expectAccessible(page);
    // Node.js ends a response that nobody refers to any more.
    await Promise.all(watches.map(({ body }) => body?.cancel()));
  });

  it('shows commands and programs that work', async () => {
    await using billing = createServer((_, response) => response.end('7 invoices'));
    await once(billing.listen(0, '127.0.0.1'), 'listening');
    const REST = `http://127.0.0.1:${(billing.address() as AddressInfo).port}`;
    const interfaces = { REST, MCP: `${REST}/mcp` };
    await using registry = await startWith([
      ...instancesOf('billing', 1).map((each) => ({ ...each, interfaces })),
      { ...late, interfaces: { REST, MCP: `${REST}/late` } },
    ]);
    await using page = await openUi(registry.url, { path: '/services/billing' });
    const programOf = async (language: string) => {
      await page.getByRole('tab', { name: language }).click();
      return (await page.getByRole('tabpanel', { name: language }).locator('pre').textContent()) ?? '';
    };
    for (const language of ['curl', 'CLI']) {
      // The last command shows changes until it is ended.
      const shell = spawn('bash', ['-c', await programOf(language)], { cwd: projectDirectory, detached: true });
      let output = '';
      shell.stdout.setEncoding('utf8').on('data', (piece: string) => {
        output += piece;
      });
      try {
        let attempt = 0;
        const isChangeShown = async () => {
          await registry.update({ name: 'billing', id: 'billing-late', metadata: { attempt: attempt++ } });
          return output.includes('updated') || undefined;
        };
        await waitFor(isChangeShown, { timeoutMs: 120_000, everyMs: 500, what: `a change in ${output}` });
        expect(output).toMatch(/billing-1[\s\S]*updated/);
      } finally {
        if (shell.pid) process.kill(-shell.pid, 'SIGKILL');
      }
    }

    // The packages are not published, so the programs must not need an installed one.
    expect(await runPython(['-c', await programOf('Python')], withHttpLibraries)).toContain('200 7 invoices');
    const node = spawn(process.execPath, ['--input-type=module', '--eval', await programOf('TypeScript')], {
      cwd: projectDirectory,
    });
    expect(await outputOf(node, 'the program')).toContain('200 7 invoices');

    expect(JSON.parse(await programOf('MCP'))).toEqual({
      mcpServers: { billing: { type: 'http', url: interfaces.MCP } },
    });
  });
});
