import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { ManifestClient } from '../../src/client/index.ts';
import { startCluster } from '../harness/cluster.ts';
import { describeInBrowser, expectAccessible, openUi } from './browser.ts';
import { longLease } from './registry.ts';

/** A server that responds with `status`. */
async function startTarget() {
  const server = createServer((_, response) => response.writeHead(target.status).end());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const target = {
    status: 200,
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    [Symbol.dispose]: () => server.close().closeAllConnections(),
  };
  return target;
}

describeInBrowser('an instance with checks', () => {
  it('shows why its check fails on every page, even after its removal', async () => {
    using target = await startTarget();
    const web = { name: 'web', version: '1.0.0', interfaces: { REST: target.url }, ttl: longLease };
    const id = '<b>ready</b>';
    const check = { id, type: 'http', target: '/health', interval: 1 } as const;
    // A member of its own, because the probes need a program that is built.
    const cluster = await startCluster({ nodes: 1 });
    onTestFinished(() => cluster.stop());
    const [url = ''] = cluster.urls;
    const client = new ManifestClient(url);
    onTestFinished(() => client.close());
    // If it registered seconds after the one that fails, it would replace that.
    await client.register({ ...web, id: 'web-2', permanent: true });
    await client.register({ ...web, id: 'web-1', checks: [check] });
    await using page = await openUi(url, { path: '/services/web?instance=web-1' });
    const list = page.locator('.service-instances');
    await list.getByRole('cell', { name: 'passing', exact: true }).waitFor();
    await list.getByRole('cell', { name: 'not checked', exact: true }).waitFor();

    target.status = 503;
    await list.getByText(`check ${id} fails: HTTP 503`).waitFor();
    await list.locator('.details').getByText('critical (HTTP 503)').waitFor();
    await list.locator('.details').getByText(`http ${target.url}/health every 1 s`).waitFor();
    expect(await list.textContent()).not.toMatch(/Heartbeat|Lease|removed/);
    expect(await list.locator('.lease').count()).toBe(0);
    const change = page.locator('.change', { hasText: `up → unhealthy; check ${id} failed: HTTP 503` });
    await change.first().waitFor();
    await expectAccessible(page);

    await change.first().getByRole('link', { name: 'Revision' }).click();
    await page.locator('.change-details').getByText('critical (HTTP 503)').first().waitFor();

    await page.getByRole('link', { name: 'Overview' }).click();
    const problems = page.locator('.problems');
    await problems.getByText(/web-1.*HTTP 503/).waitFor();
    expect(await problems.textContent()).not.toContain('removed');

    await client.register({ ...web, id: 'web-1', checks: [{ ...check, remove_after: 1 }] });
    await page.getByText(`removed, check ${id} failed: HTTP 503`).waitFor();
    await problems.getByText(/web-1.*HTTP 503/).waitFor();
    await problems.getByRole('link', { name: 'web-1' }).click();
    await page.getByText(`ago, because the check ${id} failed: HTTP 503`).waitFor();
    expect(page.errors).toEqual([]);
  });
});
