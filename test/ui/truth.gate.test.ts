import { expect, it } from 'vitest';
import { describeInBrowser, headline, openUi } from './browser.ts';
import { instancesOf, startMemberWith, startWith } from './registry.ts';

const put = (url: string, path: string, body: unknown) =>
  fetch(`${url}/v1/${path}`, { method: 'PUT', body: JSON.stringify(body) });

describeInBrowser('what a page states', () => {
  it('follows the next outage while the pointer rests on the instances', async () => {
    const instances = instancesOf('billing', 3);
    await using registry = await startWith(instances);
    await registry.deregister({ name: 'billing', id: 'billing-2', reason: 'exit code 7' });
    await using page = await openUi(registry.url, { path: '/services/billing' });
    await page.locator('.why', { hasText: 'exit code 7' }).waitFor();
    await page.getByRole('row', { name: /^up billing-3/ }).hover();
    for (const instance of instances.slice(1, 2)) await registry.register(instance);
    await headline(page, 'billing is up.').waitFor();
    await page.getByRole('row', { name: /^up billing-3/ }).hover();
    await registry.deregister({ name: 'billing', id: 'billing-1', reason: 'exit code 9' });
    await headline(page, 'billing is partly down.').waitFor();
    // A pointer that rests for long no longer holds anything, so the test keeps it moving.
    const whyUnderPointer = async () => {
      await page.getByRole('row', { name: /^up billing-3/ }).hover();
      return page.locator('.why').textContent();
    };
    await expect.poll(whyUnderPointer).toContain('exit code 9');
  });

  it('counts a crash as a failure, and a clean stop as none', async () => {
    await using registry = await startWith(instancesOf('billing', 3));
    await registry.deregister({ name: 'billing', id: 'billing-1', reason: 'exit code 0' });
    await registry.deregister({ name: 'billing', id: 'billing-2', reason: 'signal SIGKILL' });
    await using page = await openUi(registry.url, { path: '/timeline?service=billing' });
    await page.locator('h1', { hasText: '5 changes' }).waitFor();
    expect(await page.locator('h1').textContent()).toMatch(/, 1 failure$/);
    const rows = await page.locator('.change .what').allTextContents();
    expect(rows.slice(0, 2)).toEqual([
      'billing-2 crashed in version 1.0.0 (signal SIGKILL)',
      'billing-1 deregistered 1.0.0 (exit code 0)',
    ]);
    await page.goto(`${registry.url}/ui/#/services/billing?instance=billing-2`);
    await page.locator('.gone', { hasText: /It crashed .* ago \(signal SIGKILL\)/ }).waitFor();
  });

  it('lists the services that are down under the status "down"', async () => {
    await using registry = await startWith([...instancesOf('web', 2), ...instancesOf('billing', 1)]);
    await registry.register({ name: 'db', version: '1.0.0', interfaces: { SQL: 'db.example:5432' }, permanent: true });
    await registry.deregister({ name: 'billing', id: 'billing-1', reason: 'exit code 7' });
    await registry.deregister({ name: 'web', id: 'web-1', reason: 'exit code 7' });
    await using page = await openUi(registry.url, { path: '/services?status=down' });
    await page.locator('.tools [role=status]', { hasText: /\d/ }).waitFor();
    expect(await page.locator('table.services tbody a').allTextContents()).toEqual(['billing']);
    expect(await page.getByRole('combobox', { name: 'Status' }).locator(':checked').textContent()).toBe('Down');
  });

  it("lists all checks of a session, as Consul's API does", async () => {
    await using member = await startMemberWith([]);
    const Check = { CheckID: 'alive', TTL: '1h', Status: 'passing' };
    await put(member.url, 'agent/service/register', { Name: 'vault', Port: 8200, Check });
    await put(member.url, 'session/create', { Name: 'both', Checks: ['serfHealth', 'alive'] });
    await put(member.url, 'session/create', { Name: 'free', NodeChecks: [], TTL: '1h' });
    await using page = await openUi(member.url, { path: '/locks' });
    const checksOf = (name: RegExp) => page.getByRole('row', { name }).locator('[data-label=checks]').textContent();
    expect([await checksOf(/^both/), await checksOf(/^free/)]).toEqual(['serfHealth, alive', 'none']);
  });

  it('describes a new registration of a program for Consul in words', async () => {
    await using member = await startMemberWith([]);
    const service = { Name: 'shop', ID: 'shop-1', Address: '10.0.0.1', Port: 80 };
    for (const Meta of [
      { colour: 'blue', old: 'yes' },
      { colour: 'green', zone: 'a' },
    ])
      await put(member.url, 'agent/service/register', { ...service, Meta });
    for (const rack of ['r1', 'r2'])
      await put(member.url, 'catalog/register', { Node: 'db-host', Address: '10.0.0.2', NodeMeta: { rack } });
    await using page = await openUi(member.url, { path: '/timeline?type=updated' });
    await page.locator('.change-details').waitFor();
    expect(await page.locator('.change .what').allTextContents()).toEqual([
      'Node db-host registered again: node_meta.rack changed from r1 to r2',
      expect.stringMatching(
        / registered again: colour changed from blue to green; old was removed; zone was set to a$/,
      ),
    ]);
    expect(await page.locator('.change-details').textContent()).not.toContain('{');
  });
});
