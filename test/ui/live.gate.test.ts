import type { Route } from 'playwright-core';
import { expect, it } from 'vitest';
import { describeInBrowser, headline, openUi } from './browser.ts';
import { endSharedWorker, registerOne, startProxy } from './live-pages.ts';
import { instancesOf, startWith } from './registry.ts';

describeInBrowser('what a page shows', () => {
  it('is current in several tabs, which share one long poll', async () => {
    await using registry = await startWith([]);
    await using page = await openUi(registry.url);
    const tabs = [page, await page.context().newPage(), await page.context().newPage()];
    for (const tab of tabs.slice(1)) await tab.goto(page.url());
    for (const tab of tabs) await tab.getByRole('heading', { name: 'No services registered yet.' }).waitFor();
    await registerOne(registry, 'billing');
    for (const tab of tabs) await headline(tab, '1 instance of 1 service').waitFor();
    const polls = async () => (await registry.calls.status()).members[0]?.figures?.watchers;
    await expect.poll(polls).toBe(1);
  });

  it('is current again after the browser has ended the shared worker', async () => {
    await using registry = await startWith([]);
    await using page = await openUi(registry.url);
    await page.getByRole('heading', { name: 'No services registered yet.' }).waitFor();
    await endSharedWorker(page, registry.url);
    await registerOne(registry, 'billing');
    await headline(page, 'All services are up.', '1 instance of 1 service.').waitFor();
  });

  it('is current in a browser that forbids shared workers', async () => {
    await using registry = await startWith([]);
    await using page = await openUi(registry.url);
    await page.addInitScript(`globalThis.SharedWorker = class {
      constructor() { throw new DOMException('Access is denied.', 'SecurityError'); }
    }`);
    await page.reload();
    await page.getByText('Live from node-1').waitFor();
    await registerOne(registry, 'billing');
    await headline(page, 'All services are up.', '1 instance of 1 service.').waitFor();
    expect(page.errors).toEqual([]);
  });

  it('is current behind a reverse proxy that serves the registry below a path of its own', async () => {
    await using registry = await startWith(instancesOf('billing', 1));
    using proxy = await startProxy(registry.url, '/registry');
    await using page = await openUi(proxy.url, { path: '/services' });
    await headline(page, 'All services are up. 1 service, 1 instance.').waitFor();
    const request = await page.getByRole('link', { name: 'GET /v1/catalog' }).getAttribute('href');
    expect(request).toBe(`${proxy.url}/v1/catalog`);
    await page.getByRole('link', { name: 'billing' }).click();
    await page.getByText(`curl -s '${proxy.url}/v1/services/billing?list=true'`).waitFor();
    expect(page.errors).toEqual([]);
  });

  it('blames the network of a phone that has none, not the members', async () => {
    await using registry = await startWith(instancesOf('billing', 1));
    await using page = await openUi(registry.url, { size: 'phone' });
    // A page from another machine. Playwright cannot redirect the requests of a shared worker.
    await page.addInitScript('delete globalThis.SharedWorker');
    const { port } = new URL(registry.url);
    const pages = `http://phone.test:${port}/**`;
    const pass = async (route: Route) => {
      const url = route.request().url().replace('phone.test', '127.0.0.1');
      await route.fulfill({ response: await route.fetch({ url }) });
    };
    // A long poll is still open when the page closes.
    await page.route(pages, (route) => pass(route).catch(() => route.abort().catch(() => undefined)));
    await page.goto(`http://phone.test:${port}/ui/#/cluster`);
    // The page needs the network for its own program, too.
    await page.getByRole('heading', { name: 'Next step' }).waitFor();
    await page.context().setOffline(true);
    await page.unroute(pages);
    await page.getByText('This device is offline.').waitFor();
    await page.getByText('Connect this device to the network.').waitFor();
  });

  it('shows nothing about a revision or an instance that was not read yet', async () => {
    await using registry = await startWith(instancesOf('billing', 2));
    await registry.deregister({ name: 'billing', id: 'billing-1' });
    const { changes } = (await registry.calls.history({ services: ['billing'] })).value;
    const [latest = 0, earlier = 0] = changes.map(({ revision }) => revision);
    using proxy = await startProxy(registry.url);
    await using page = await openUi(proxy.url, { path: `/timeline/${latest}` });
    await page.getByRole('heading', { name: RegExp(`^Revision ${latest} \\d+ s ago$`) }).waitFor();
    proxy.failing = '/v1/history';
    await page.getByTitle(`Revision ${earlier}`).click();
    await page.getByRole('heading', { name: RegExp(`Revision ${earlier} \\d+ s ago$`) }).waitFor();
    proxy.failing = 'none';
    const openInstance = (id: string) => page.evaluate(`location.hash = '/services/billing?instance=${id}'`);
    await openInstance('billing-1');
    await page.getByText('billing-1 is not registered. It was deregistered').waitFor();
    proxy.failing = '/v1/history';
    await openInstance('unknown-1');
    await page.getByText('is not registered').waitFor({ state: 'detached' });
  });

  it('draws the graph although the member that served the page has failed, or as soon as it is back', async () => {
    await using registry = await startWith(instancesOf('billing', 1));
    using proxy = await startProxy(registry.url);
    await using page = await openUi(proxy.url);
    const isLoaded = `performance.getEntriesByType('resource').some(({ name }) => /layout-worker-.*js$/.test(name))`;
    await expect.poll(() => page.evaluate(isLoaded)).toBe(true);
    proxy.failing = '/ui';
    await page.getByRole('link', { name: 'Graph' }).click();
    await page.locator('.sheet [data-name=billing]').waitFor();
    proxy.failing = '/ui/assets/layout-worker';
    await using late = await openUi(proxy.url, { path: '/graph' });
    await late.getByText('Loading', { exact: true }).waitFor();
    proxy.failing = 'none';
    await late.locator('.sheet [data-name=billing]').waitFor();
  });

  it('has no results for a filter that got no response, and keeps the filter', async () => {
    await using registry = await startWith(instancesOf('billing', 1));
    using proxy = await startProxy(registry.url);
    for (const [path, row] of [
      ['/services', 'table.services td a'],
      ['/timeline', '.change'],
    ] as const) {
      await using page = await openUi(proxy.url, { path });
      await page.locator(row).first().waitFor();
      proxy.failing = '/';
      await page.getByText('This browser reaches no member.').waitFor();
      const field = page.getByRole('searchbox', { name: 'Name starts with' });
      await field.focus();
      await page.keyboard.type('mail');
      await page.getByText('This page appears when its data can be read again.').waitFor();
      expect(await page.locator(row).count()).toBe(0);
      expect(await page.getByText('1 of 1').count()).toBe(0);
      for (let i = 0; i < 4; i++) await page.keyboard.press('Backspace');
      await page.locator(row).first().waitFor();
      proxy.failing = 'none';
    }
  });

  it('keeps the focus when the connection is lost, and when it is back', async () => {
    await using registry = await startWith(instancesOf('billing', 1));
    using proxy = await startProxy(registry.url);
    await using page = await openUi(proxy.url);
    await page.getByRole('button', { name: 'Pause' }).focus();
    proxy.failing = '/';
    await page.getByText('This browser reaches no member.').waitFor();
    // The browser takes the focus from hidden elements when it draws the page.
    await page.evaluate('new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve)))');
    const focused = () => page.evaluate('document.activeElement.textContent');
    expect(await focused()).toBe('Pause');
    await page.getByRole('button', { name: 'Retry now' }).focus();
    proxy.failing = 'none';
    await page.getByText('Live from node-1').waitFor();
    expect(await page.evaluate('document.activeElement.tagName')).toBe('MAIN');
  });
});
