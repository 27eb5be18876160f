import { expect, it } from 'vitest';
import { call } from '../harness/rest.ts';
import { describeInBrowser, expectAccessible, headline, openUi } from './browser.ts';
import { instancesOf, startMemberWith } from './registry.ts';

describeInBrowser('sources in the web UI', () => {
  it('mark an instance, offer no deregistration, and show their size, age and holder', async () => {
    await using registry = await startMemberWith([]);
    const opening = { kind: 'kubernetes', holder: 'sync-1', holder_id: 'a'.repeat(16), takeover_after: 300 };
    const { lease_id } = Object((await call(registry.url, 'PUT', '/v1/sources/prod', opening)).body);
    const change = (items: object) => call(registry.url, 'POST', '/v1/sources/prod/changes', { lease_id, ...items });
    const instance = { name: 'web', id: 'prod-1', version: '1.0.0', interfaces: { REST: 'http://10.0.0.1:80' } };
    await change({ put: [{ ...instance, status: 'unhealthy' }], in_sync: true });
    await using page = await openUi(registry.url, { path: '/services/web?instance=prod-1' });
    await page.getByRole('button', { name: 'Drain prod-1' }).waitFor();
    expect(await page.getByRole('button', { name: 'Deregister' }).count()).toBe(0);
    expect(await page.locator('.service-instances').textContent()).not.toMatch(/heartbeat|removed|permanent/i);
    await expectAccessible(page);
    await page.getByRole('link', { name: 'source prod' }).click();
    await page.getByRole('row', { name: /^prod kubernetes current sync-1 1 .* ago$/ }).waitFor();
    await change({ close: true });
    await page.getByRole('row', { name: /^prod kubernetes behind none 1 / }).waitFor();
    await expectAccessible(page);
    expect(page.errors).toEqual([]);
  });

  it('show the copies of a peer region without actions, and the region with its lag and omissions', async () => {
    await using registry = await startMemberWith(instancesOf('mail', 1), { datacenter: 'eu' });
    const opening = {
      kind: 'manifest',
      remote: true,
      holder: 'sync-1',
      holder_id: 'a'.repeat(16),
      takeover_after: 300,
    };
    const { lease_id } = Object((await call(registry.url, 'PUT', '/v1/sources/us', opening)).body);
    const put = [{ name: 'web', id: 'us-1', version: '1.0.0', interfaces: { REST: 'http://10.0.0.1:80' } }];
    const omitted = { count: 2, example: '<b>full</b>' };
    await call(registry.url, 'POST', '/v1/sources/us/changes', { lease_id, put, omitted, in_sync: true });
    await using page = await openUi(registry.url, { path: '/services/web' });
    const copies = page.getByRole('region', { name: 'In other regions' });
    await copies.getByRole('heading', { name: /^us 1 of 1 serving · the copy is .* old$/ }).waitFor();
    await headline(page, 'web is up in the region us. It is not registered in this region.').waitFor();
    expect(await copies.getByRole('button').count()).toBe(0);
    await expectAccessible(page);
    await copies.getByRole('link', { name: 'Regions' }).click();
    await page.getByRole('row', { name: /^us 100 current sync-1 1 of 3 \d/ }).waitFor();
    await page.getByText('<b>full</b>').waitFor();
    await page.getByRole('banner').getByText('eu', { exact: true }).waitFor();
    expect(await page.title()).toBe('Cluster – eu – Manifest');
    await page.getByRole('link', { name: 'Services', exact: true }).click();
    const listed = () => page.locator('table.services td b').allTextContents();
    await page.getByRole('searchbox', { name: 'Region' }).fill('us');
    await expect.poll(listed).toEqual(['web']);
    await page.getByRole('searchbox', { name: 'Region' }).fill('eu');
    await expect.poll(listed).toContain('mail');
    expect(page.errors).toEqual([]);
  });
});
