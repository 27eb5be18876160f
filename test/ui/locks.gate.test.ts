import { expect, it } from 'vitest';
import { call } from '../harness/rest.ts';
import { describeInBrowser, expectAccessible, headline, openUi } from './browser.ts';
import { instancesOf, startMemberWith, startWith } from './registry.ts';

describeInBrowser('locks and leaders in the web UI', () => {
  it("mark a service's leader, explain its change, and show when no instance leads", async () => {
    await using registry = await startWith([]);
    for (const instance of instancesOf('billing', 2)) await registry.register({ ...instance, candidate: true });
    const drain = (id: string) => registry.setMaintenance({ name: 'billing', id, draining: true });
    await using page = await openUi(registry.url, { path: '/services/billing' });
    await page.getByRole('row', { name: /billing-1 .* leader / }).waitFor();
    await page.getByRole('row', { name: /billing-2 .* candidate / }).waitFor();
    await drain('billing-1');
    await page.locator('.leaders', { hasText: /billing-2 has been the leader .* billing-1 was drained/ }).waitFor();
    await page.locator('.change', { hasText: 'billing-2 became the leader (elected because billing-1' }).waitFor();
    await page.locator('.change', { hasText: /billing-1 draining.*; no longer leads/ }).waitFor();
    await expectAccessible(page);
    await drain('billing-2');
    await page.locator('.leaders .warn', { hasText: '2 are draining' }).waitFor();
    await registry.register({
      name: 'billing',
      id: 'other',
      version: '1.0.0',
      interfaces: { REST: 'http://10.0.0.9:1' },
    });
    await headline(page, 'billing is partly served.').waitFor();
    await page.locator('.why', { hasText: 'lead' }).waitFor();
    expect(page.errors).toEqual([]);
  });

  it('follow the holder and the queue of a lock, although claims change no revision', async () => {
    await using registry = await startMemberWith([]);
    const pathOf = (owner: string) => `/v1/locks/report/claims/${owner.padEnd(16, '0')}`;
    await using page = await openUi(registry.url, { path: '/locks' });
    await headline(page, 'No lock is in use.').waitFor();
    for (const owner of ['host-1', 'host-2']) await call(registry.url, 'PUT', pathOf(owner), { owner, ttl: 600 });
    await page.getByRole('row', { name: /^report host-1 .* 1 ?: host-2 Revoke report$/ }).waitFor();
    await expectAccessible(page);
    await call(registry.url, 'DELETE', pathOf('host-1'));
    await page.getByRole('row', { name: /^report host-2 .* 0 Revoke report$/ }).waitFor();
    expect(page.errors).toEqual([]);
  });

  it('lead to a lock of production although those of staging fill the first page', async () => {
    await using member = await startMemberWith([]);
    const claim = (name: string, environment: string) =>
      call(member.url, 'PUT', `/v1/locks/${name}/claims/${name.padEnd(16, 'x')}`, { ttl: 600, environment });
    const ofStaging = Array.from({ length: 100 }, (_, at) => claim(`a-${at}`, 'staging'));
    await Promise.all([...ofStaging, claim('late', 'production')]);
    await using page = await openUi(member.url, { path: '/locks' });
    const names = page.getByRole('table', { name: 'Locks' }).locator('b');
    await headline(page, '101 locks are in use.').waitFor();
    expect(await names.count()).toBe(100);
    await page.getByRole('link', { name: 'Next page' }).click();
    await expect.poll(() => names.allTextContents()).toEqual(['late']);
    await page.getByRole('row', { name: /^late production / }).waitFor();
    expect(await page.getByRole('link', { name: 'Next page' }).count()).toBe(0);
  });

  it('revoke a lock only from the holder that the user has confirmed, and end a session', async () => {
    await using registry = await startMemberWith([]);
    const pathOf = (owner: string) => `/v1/locks/report/claims/${owner.padEnd(16, '0')}`;
    const put = (path: string, body: string) => fetch(`${registry.url}/v1/${path}`, { method: 'PUT', body });
    for (const owner of ['host-1', 'host-2']) await call(registry.url, 'PUT', pathOf(owner), { owner, ttl: 600 });
    const { ID } = (await (await put('session/create', '{"Name":"vault","TTL":"1h"}')).json()) as { ID: string };
    await put(`kv/leader?acquire=${ID}`, 'vault-1');
    await using page = await openUi(registry.url, { path: '/keys?key=leader' });
    const dialog = page.getByRole('dialog');
    await page.getByRole('link', { name: ID }).waitFor();
    expect(await page.getByRole('button', { name: 'Delete' }).count()).toBe(0);
    await page.getByRole('link', { name: 'end its session' }).click();
    await page.getByRole('button', { name: 'Revoke report' }).click();
    await dialog.getByText('host-2 gets the lock next.').waitFor();
    await expectAccessible(page);
    await call(registry.url, 'DELETE', pathOf('host-1'));
    await dialog.getByText('host-1 no longer holds this lock.').waitFor();
    await dialog.getByRole('button', { name: 'Revoke' }).click();
    await dialog.getByText('Nothing was changed.').waitFor();
    await dialog.getByRole('button', { name: 'Cancel' }).click();
    await page.getByRole('button', { name: 'Revoke report' }).click();
    const sent = page.waitForRequest(/revoke$/);
    await dialog.getByRole('button', { name: 'Revoke' }).click();
    await page.getByRole('row', { name: /^report host-2 \(revoked\)/ }).waitFor();
    expect((await sent).postDataJSON()).toEqual({ fencing_token: expect.any(Number) });

    await page.getByRole('button', { name: 'End vault' }).click();
    await dialog.getByRole('button', { name: 'End session' }).click();
    await page.getByText('This session has ended.').waitFor();
    expect(await (await fetch(`${registry.url}/v1/kv/leader`)).text()).not.toContain(ID);
    expect(page.errors).toEqual([]);
  });
});
