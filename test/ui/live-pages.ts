import { createServer, type ServerResponse, request as send } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Page } from 'playwright-core';
import { instancesOf, type startWith } from './registry.ts';

/** Passes requests below `path` on to a registry, except those whose path begins with `failing`. */
export async function startProxy(url: string, path = '') {
  const proxy = { failing: 'none', holdsLongPolls: false, held: new Set<ServerResponse>() };
  const server = createServer((request, response) => {
    if (request.url?.startsWith(proxy.failing)) {
      const body = { error: 'service_unavailable', message: 'Overloaded.', request_id: 'r', retryable: true };
      response.writeHead(503, { 'content-type': 'application/json' }).end(JSON.stringify(body));
      return;
    }
    if (proxy.holdsLongPolls && /[?&]wait=/.test(request.url ?? '')) {
      proxy.held.add(response.on('close', () => proxy.held.delete(response)));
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

/** Returns the ids of the shared workers that the browser has loaded from a URL. */
export async function sharedWorkersOf(page: Page, url: string): Promise<readonly string[]> {
  const session = await page.context().browser()?.newBrowserCDPSession();
  const { targetInfos = [] } = (await session?.send('Target.getTargets')) ?? {};
  const workers = targetInfos.filter((target) => target.type === 'shared_worker' && target.url.startsWith(url));
  return workers.map(({ targetId }) => targetId);
}

/** Browsers also end a shared worker, for instance when they have no memory left. */
export async function endSharedWorker(page: Page, url: string): Promise<void> {
  const [targetId = ''] = await sharedWorkersOf(page, url);
  const session = await page.context().browser()?.newBrowserCDPSession();
  await session?.send('Target.closeTarget', { targetId });
}

export async function registerOne(registry: Awaited<ReturnType<typeof startWith>>, name: string): Promise<void> {
  for (const instance of instancesOf(name, 1)) await registry.register(instance);
}
