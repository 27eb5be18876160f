import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';
import { startTestRegistry } from '../../src/testing/index.ts';
import { waitFor } from '../harness/wait-for.ts';
import { describeInBrowser, expectAccessible, headline, openUi } from './browser.ts';
import { instancesOf, startWith } from './registry.ts';

const builtUi = fileURLToPath(new URL('../../dist/ui/', import.meta.url));

describeInBrowser('the web UI', () => {
  it('opens from the root of the registry and shows which member it reads from', async () => {
    await using registry = await startTestRegistry();
    await using page = await openUi(registry.url);
    await page.goto(registry.url);
    await page.getByText('Live from node-1').waitFor();
    expect(page.url()).toBe(`${registry.url}/ui/`);
    await expectAccessible(page);
    expect(page.errors).toEqual([]);
  });

  it('allows no inline scripts and no external resources', async () => {
    await using registry = await startTestRegistry();
    const policy = (await fetch(`${registry.url}/ui/`)).headers.get('content-security-policy');
    expect(policy).toMatch(/^default-src 'none'; script-src 'self'; /);
    expect(policy?.replace(/connect-src[^;]*/, '')).not.toMatch(/unsafe|\*|https?:/);
  });

  it('opens a URL with a broken escape', async () => {
    await using registry = await startTestRegistry();
    await using page = await openUi(registry.url, { path: '/services/%' });
    await page.getByRole('heading', { name: 'name can contain only' }).waitFor();
  });

  it.each(['/', '/services', '/services/web', '/nodes/h1', '/graph', '/timeline', '/locks', '/keys', '/cluster'])(
    'loads at most 130 KB first for %s',
    async (path) => {
      await using registry = await startWith(instancesOf('web', 1));
      await using page = await openUi(registry.url, { path });
      await page.getByText('Live from node-1').waitFor();
      await page.locator('h1').waitFor();
      // After 10 s, it loads the other pages.
      const loaded = (await page.evaluate(
        `performance.getEntriesByType('resource').filter(({ startTime }) => startTime < 10_000)
          .map(({ name }) => name.slice(location.origin.length + 4))`,
      )) as string[];
      // Browsers do not list what a shared worker loads.
      const worker = readdirSync(builtUi, { recursive: true }).find((file) => String(file).startsWith('assets/worker'));
      const files = ['index.html', String(worker), ...loaded.filter((file) => existsSync(join(builtUi, file)))];
      // All at once: the limit for responses that are compressed at the same time must not apply to them.
      const responses = await Promise.all(files.map((file) => fetch(`${registry.url}/ui/${file}`)));
      const sizes = responses.map(({ headers }) => Number(headers.get('content-length')));
      expect(Math.min(...sizes)).toBeGreaterThan(0);
      expect(files.length).toBeGreaterThan(5);
      expect(
        sizes.reduce((sum, size) => sum + size),
        files.map((file, at) => `${file} ${sizes[at]}`).join(),
      ).toBeLessThan(130_000);
    },
  );

  it('shows no other overview before that of an empty registry', async () => {
    await using registry = await startTestRegistry();
    await using page = await openUi(registry.url);
    // Playwright cannot delay the requests of a shared worker.
    await page.addInitScript(`
      delete globalThis.SharedWorker;
      globalThis.headlines = new Set();
      new MutationObserver(() => headlines.add(document.querySelector('hgroup')?.textContent))
        .observe(document, { childList: true, subtree: true });
    `);
    // The second status is read two seconds after the first, when the other responses are there.
    const statuses: object[] = [];
    await page.route('**/v1/cluster', (route) => route.continue().then(() => statuses.push(route)));
    await page.route('**/v1/history?*', async (route) => {
      const before = statuses.length;
      await waitFor(() => statuses[Math.max(before, 1)], { what: 'the next status' });
      await route.continue();
    });
    await page.reload();
    await page.getByRole('heading', { name: 'No services registered yet.' }).waitFor();
    expect(await page.evaluate('[...headlines].join()')).not.toContain('instance');
  });

  it('names the page in the title of the window', async () => {
    await using registry = await startTestRegistry();
    await using page = await openUi(registry.url);
    await page.getByRole('link', { name: 'Timeline', exact: true }).click();
    await expect.poll(() => page.title()).toBe('Timeline – Manifest');
    await page.goto(`${registry.url}/ui/#/services/billing`);
    await expect.poll(() => page.title()).toBe('billing – Services – Manifest');
  });

  it('does not take the focus from a field that gets it just after a link was followed', async () => {
    await using registry = await startTestRegistry();
    await using page = await openUi(registry.url);
    await page.getByText('Live from node-1').waitFor();
    await page.evaluate(`(async () => {
      location.hash = '#/cluster';
      await new Promise((resolve) => addEventListener('hashchange', resolve));
      document.querySelector('search input').focus();
    })()`);
    await page.getByRole('heading', { name: 'Log and snapshots' }).waitFor();
    expect(await page.evaluate('document.activeElement.ariaLabel')).toBe('Search');
  });

  it('opens links with mistakes', async () => {
    await using registry = await startTestRegistry();
    await using page = await openUi(registry.url, { path: '/constructor' });
    await page.getByRole('heading', { name: 'No such page.' }).waitFor();
    await page.goto(`${registry.url}/ui/#/services/100%`);
    await page.reload();
    await page.getByRole('heading', { name: 'name can contain only' }).waitFor();
    await page.goto(`${registry.url}/ui/#/services/Billing`);
    await page.getByRole('heading', { name: 'billing is not running' }).waitFor();
    await page.goto(`${registry.url}/ui/#/timeline/abc`);
    await page.getByRole('heading', { name: 'A revision is a whole number.' }).waitFor();
    expect(page.errors.filter((error) => !error.startsWith('Failed to load resource'))).toEqual([]);
  });

  it('reports that a page could not be loaded, and loads it on request', async () => {
    await using registry = await startTestRegistry();
    await using page = await openUi(registry.url);
    await page.route('**/assets/cluster-page-*', (route) => route.abort());
    await page.reload();
    await page.getByText('Live from node-1').waitFor();
    await page.getByRole('link', { name: 'Cluster', exact: true }).click();
    await page.getByRole('heading', { name: 'This page could not be loaded.' }).waitFor();
    await page.unroute('**/assets/cluster-page-*');
    await page.getByRole('button', { name: 'Reload' }).click();
    await headline(page, '1 member').waitFor();
  });

  it('keeps the chosen theme', async () => {
    await using registry = await startTestRegistry();
    await using page = await openUi(registry.url);
    const theme = page.getByRole('button', { name: 'Dark theme' });
    await theme.click();
    await page.reload();
    await expect.poll(() => theme.getAttribute('aria-pressed')).toBe('true');
    const background = () => page.evaluate('getComputedStyle(document.documentElement).backgroundColor');
    expect(await background()).toBe('rgb(18, 25, 27)');
    // Also while the scripts load. Otherwise the page would flash.
    await page.route('**/assets/*.js', (route) => route.abort());
    await page.reload();
    expect(await background()).toBe('rgb(18, 25, 27)');
  });

  it('works in a browser that keeps no data for it', async () => {
    await using registry = await startTestRegistry();
    await using page = await openUi(registry.url);
    // As Chromium does if sites may not save data.
    await page.addInitScript(`
      for (const area of ['localStorage', 'sessionStorage']) {
        Object.defineProperty(globalThis, area, { get() { throw new DOMException('Access is denied.', 'SecurityError'); } });
      }
      globalThis.SharedWorker = class {
        port = new MessageChannel().port1;
        constructor() { setTimeout(() => this.onerror()); }
      };
    `);
    await page.reload();
    await page.getByText('Live from node-1').waitFor();
    const theme = page.getByRole('button', { name: 'Dark theme' });
    await theme.click();
    await expect.poll(() => theme.getAttribute('aria-pressed')).toBe('true');
    await page.getByRole('tab', { name: 'Python' }).click();
    await page.getByText('from chora_manifest_client import').waitFor();
    expect(page.errors).toEqual([]);
  });

  it('opens the search with Ctrl+K while Caps Lock is on', async () => {
    await using registry = await startTestRegistry();
    await using page = await openUi(registry.url);
    await page.getByText('Live from node-1').waitFor();
    await page.keyboard.press('ControlOrMeta+K');
    expect(await page.evaluate('document.activeElement.ariaLabel')).toBe('Search');
  });

  it('follows the theme that is chosen in another tab', async () => {
    await using registry = await startTestRegistry();
    await using page = await openUi(registry.url);
    await page.getByText('Live from node-1').waitFor();
    const other = await page.context().newPage();
    await other.goto(page.url());
    await other.getByRole('button', { name: 'Dark theme' }).click();
    await page.getByRole('button', { name: 'Dark theme', pressed: true }).waitFor();
  });

  it('does not move the members on a phone when the changes arrive late', async () => {
    await using registry = await startWith(instancesOf('mail', 1));
    await using page = await openUi(registry.url, { size: 'phone' });
    // Playwright cannot delay the requests of a shared worker.
    await page.addInitScript('delete globalThis.SharedWorker');
    let membersBefore: number | undefined;
    await page.route('**/v1/history?*', async (route) => {
      await page.getByRole('heading', { name: 'Needs attention' }).waitFor();
      membersBefore ??= await page.locator('.members').count();
      await route.continue();
    });
    await page.reload();
    await page.locator('.change').first().waitFor();
    await page.locator('.members').waitFor();
    expect(membersBefore).toBe(0);
  });
});
