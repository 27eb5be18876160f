import { createServer, request as send } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Page, Route } from 'playwright-core';
import { expect, it } from 'vitest';
import { describeInBrowser, headline, openUi } from './browser.ts';
import { instancesOf, startWith } from './registry.ts';

/** Passes requests below `path` on to a registry, except those whose path begins with `failing`. */
async function startProxy(url: string, path = '') {
  const proxy = { failing: 'none' };
  const server = createServer((request, response) => {
    if (request.url?.startsWith(proxy.failing)) {
      const body = { error: 'service_unavailable', message: 'Overloaded.', request_id: 'r', retryable: true };
      response.writeHead(503, { 'content-type': 'application/json' }).end(JSON.stringify(body));
      return;
    }
    if (!request.url?.startsWith(path)) {
      response.writeHead(404).end();
      return;
    }
    const { method, headers } = request;
    const passed = send(url + request.url.slice(path.length), { method, headers }, (result) => {
      response.writeHead(result.statusCode ?? 500, result.headers);
      result.pipe(response);
    });
    passed.on('error', () => response.destroy());
    response.on('close', () => passed.destroy());
    request.pipe(passed);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return Object.assign(proxy, {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}${path}`,
    [Symbol.dispose]() {
      server.close();
      server.closeAllConnections();
    },
  });
}

/** Browsers also end a shared worker, for instance when they have no memory left. */
async function endSharedWorker(page: Page, url: string): Promise<void> {
  const session = await page.context().browser()?.newBrowserCDPSession();
  const { targetInfos = [] } = (await session?.send('Target.getTargets')) ?? {};
  const worker = targetInfos.find((target) => target.type === 'shared_worker' && target.url.startsWith(url));
  await session?.send('Target.closeTarget', { targetId: worker?.targetId ?? '' });
}

async function registerOne(registry: Awaited<ReturnType<typeof startWith>>, name: string): Promise<void> {
  for (const instance of instancesOf(name, 1)) await registry.register(instance);
}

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
    await expect.poll(polls, { timeout: 30_000 }).toBe(1);
  });

  it('is current again after the browser has ended the shared worker', async () => {
    await using registry = await startWith([]);
    await using page = await openUi(registry.url);
    await page.getByRole('heading', { name: 'No services registered yet.' }).waitFor();
    await endSharedWorker(page, registry.url);
    await registerOne(registry, 'billing');
    await headline(page, 'All services are up.', '1 instance of 1 service.').waitFor();
  });

  it('is current again after the browser has ended the shared worker, even without the member that serves its file', async () => {
    await using registry = await startWith([]);
    using proxy = await startProxy(registry.url);
    await using page = await openUi(proxy.url);
    const isLoaded = `performance.getEntriesByType('resource').some(({ name }) => /feed-.*js$/.test(name))`;
    await expect.poll(() => page.evaluate(isLoaded), { timeout: 60_000 }).toBe(true);
    proxy.failing = '/ui';
    await endSharedWorker(page, proxy.url);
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
    await page.getByText(`curl -s '${proxy.url}/v1/services/billing/instances'`).waitFor();
    expect(page.errors).toEqual([]);
  });

  it('has its age if a part of it cannot be read, although the members respond', async () => {
    await using registry = await startWith(instancesOf('billing', 1));
    using proxy = await startProxy(registry.url);
    await using page = await openUi(proxy.url);
    await headline(page, 'All services are up.', '1 instance of 1 service.').waitFor();
    proxy.failing = '/v1/overview';
    await registerOne(registry, 'gateway');
    await page.getByText('This page gets no new data.').waitFor();
    await page.getByRole('heading', { name: /^\d+ s ago: 1 instance of 1 service\.$/ }).waitFor();
    await using late = await openUi(proxy.url);
    await late.getByText('This page appears when its data can be read again.').waitFor();
    proxy.failing = 'none';
    await headline(page, 'All services are up.', '2 instances of 2 services.').waitFor();
    await page.getByText('Live from node-1').waitFor();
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
    await expect.poll(() => page.evaluate(isLoaded), { timeout: 60_000 }).toBe(true);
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
      await page.getByText('No member responds.').waitFor();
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
    await page.getByText('No member responds.').waitFor();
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
