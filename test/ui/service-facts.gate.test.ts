import { once } from 'node:events';
import { connect } from 'node:http2';
import { expect, it, onTestFinished } from 'vitest';
import { phrase, timeOf } from '../../src/shared/base/text/phrases.ts';
import { freePorts } from '../harness/cluster.ts';
import { call } from '../harness/rest.ts';
import { RawXdsStream } from '../server/api/xds/xds-client.ts';
import { describeInBrowser, expectAccessible, headline, openUi } from './browser.ts';
import { instancesOf, startMemberWith, startWith } from './registry.ts';

describeInBrowser('what the web UI knows about a service', () => {
  it('includes its MCP tools, by which the search finds it', async () => {
    const mcp_tools = Array.from({ length: 10 }, (_, i) => ({
      name: `tool_${i}`,
      description: 'Translates a document',
    }));
    await using registry = await startWith([
      ...instancesOf('babel', 2, { metadata: { mcp_tools } }),
      ...instancesOf('mail', 1),
    ]);
    await using page = await openUi(registry.url);
    await page.getByRole('combobox', { name: 'Search' }).fill('translate documents');
    await page.getByRole('option', { name: 'babel', selected: true }).waitFor();
    expect(await page.getByRole('option').count()).toBe(1);
    await page.keyboard.press('Enter');
    await headline(page, 'babel is up.').waitFor();
    await page.getByRole('button', { name: 'Show 2 more' }).click();
    await expect.poll(() => page.evaluate('document.activeElement.textContent')).toBe('tool_8Translates a document');
    expect(await page.locator('.mcp-tools li').count()).toBe(10);
    // This registry serves no DNS.
    expect(await page.locator('.dns-name').count()).toBe(0);
    await expectAccessible(page);
  });

  it('includes its xDS address, the instances that xDS omits, and its xDS clients', async () => {
    const addresses = ['10.0.0.1:9001', 'billing-2.internal:9001', 'grpc://10.0.0.3'];
    await using registry = await startWith([
      ...instancesOf('billing', 3).map((each, i) => ({ ...each, interfaces: { gRPC: addresses[i] as string } })),
      ...instancesOf('mail', 1),
    ]);
    const agent = '<b>orders-1</b>';
    const session = connect(`http://${registry.grpcAddress}`).on('error', () => {});
    onTestFinished(() => session.destroy());
    await once(new RawXdsStream(session, { id: agent }).ask('assignment', ['billing']).stream, 'response');
    await using page = await openUi(registry.url, { path: '/services/billing' });
    await page.getByText('xds:///billing').waitFor();
    expect(await page.locator('.xds-address > p.soft').allTextContents()).toEqual([
      expect.stringMatching(/^xDS omits 1 instance with a host name instead of an IP address: billing-\d+$/),
      expect.stringMatching(/^xDS omits 1 instance without a port/),
    ]);
    await page.getByText('1 client (1 with xDS)').waitFor();
    await page.getByText(agent).waitFor();
    await expectAccessible(page);
    await page.goto(`${registry.url}/ui/#/services/mail`);
    await headline(page, 'mail is up.').waitFor();
    expect(await page.locator('.xds-address').count()).toBe(0);
  });

  it("includes its DNS name, and the name, tags and maintenance reason from Consul's API", async () => {
    const [port] = await freePorts(1);
    await using member = await startMemberWith(instancesOf('mail', 1), { 'dns-port': `${port}` });
    const put = (path: string, body?: object) =>
      fetch(`${member.url}/v1/agent/service/${path}`, { method: 'PUT', body: JSON.stringify(body) });
    await put('register', { ID: 'shop_1', Name: 'Web_Shop', Port: 80, Tags: ['traefik.enable=true', 'eu'] });
    await using page = await openUi(member.url, { path: '/services/web-shop' });
    await page.locator('.dns-name', { hasText: `Web_Shop.service.manifest at port ${port}` }).waitFor();
    await put('maintenance/shop_1?enable=true&reason=kernel+update');
    await page.locator('.consul').getByText('shop_1: kernel update').waitFor();
    expect(await page.locator('.consul dd').allTextContents()).toEqual([
      'Web_Shop',
      'traefik.enable=true',
      'eu',
      'shop_1: kernel update',
    ]);
    await page
      .locator('.change .what', { hasText: /[0-9a-f] maintenance began \(kernel update\) by 127\.0\.0\.1$/ })
      .waitFor();
    await expectAccessible(page);
    await page.goto(`${member.url}/ui/#/services/mail`);
    await page.locator('.dns-name', { hasText: 'mail.service.manifest' }).waitFor();
    expect(await page.locator('.consul').count()).toBe(0);
    expect(page.errors).toEqual([]);
  });

  it('includes the DNS name of a service that is synced from Consul, which keeps its original name', async () => {
    const [port] = await freePorts(1);
    await using member = await startMemberWith([], { 'dns-port': `${port}` });
    const opening = { kind: 'consul', holder: 'sync-1', holder_id: 'a'.repeat(16), takeover_after: 300 };
    const { lease_id } = Object((await call(member.url, 'PUT', '/v1/sources/old', opening)).body);
    const weights = { passing: 1, warning: 1 };
    const consul = { id: 'rates', name: 'Rates_API', address: '10.0.0.1', port: 80, tags: [], meta: {}, weights };
    const put = [{ name: 'rates-api', id: 'old-1', version: '1.0.0', interfaces: { TCP: '10.0.0.1:80' }, consul }];
    await call(member.url, 'POST', '/v1/sources/old/changes', { lease_id, put, in_sync: true });
    await using page = await openUi(member.url, { path: '/services/rates-api' });
    await page.locator('.dns-name', { hasText: 'Rates_API.service.manifest' }).waitFor();
    await page.getByRole('heading', { name: 'Synced from Consul' }).waitFor();
  });

  it('includes what the registry presumes after a restart, and has all times in one zone', async () => {
    await using registry = await startWith(instancesOf('mail', 1));
    await using page = await openUi(registry.url, { path: '/services/mail' });
    // Playwright cannot change the responses to a shared worker.
    await page.addInitScript('delete globalThis.SharedWorker');
    await registry.update({ name: 'mail', id: 'mail-1', version: '1.1.0' });
    const change = (path: RegExp, changed: (text: string) => string) =>
      page.route(path, async (route) => {
        const response = await route.fetch();
        await route.fulfill({ response, body: changed(await response.text()) });
      });
    await change(/\/v1\/services\/mail\/instances/, (text) =>
      text.replace('"status":"up"', '"status":"unknown","presumed":"up"'),
    );
    const at = new Date().toISOString();
    const statements = [{ kind: 'history', ...phrase`It ended at ${timeOf(Date.parse(at))}.` }];
    await change(/\/v1\/why\//, (text) =>
      JSON.stringify({ ...JSON.parse(text), began_at: at, statements, current_facts: undefined }),
    );
    await page.reload();
    await page.locator('.service-instances').getByRole('cell', { name: 'unknown, keeps its traffic' }).waitFor();
    await page
      .locator('.why')
      .getByText(/^It ended at \d\d:\d\d:\d\d\.$/)
      .waitFor();
  });
});
