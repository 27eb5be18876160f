import { expect, it } from 'vitest';
import { describeInBrowser, expectAccessible, headline, openUi } from './browser.ts';
import { instancesOf, startMemberWith, startWith } from './registry.ts';

describeInBrowser('the causes in the web UI', () => {
  it("show the registry's explanation of an outage, even after its end", async () => {
    const [instance] = instancesOf('billing', 1);
    await using registry = await startWith(instancesOf('billing', 1));
    await registry.deregister({ name: 'billing', id: 'billing-1', reason: 'exit code 7' });
    await using page = await openUi(registry.url, { path: '/services/billing' });
    await page.locator('.why.lasting', { hasText: 'exit code 7' }).waitFor();
    await page.locator('.why tr', { hasText: 'billing-1 crashed with exit code 7' }).waitFor();
    await expectAccessible(page);
    if (instance) await registry.register(instance);
    await headline(page, 'billing is up.').waitFor();
    await page.locator('.why', { hasText: /^Last outage.*exit code 7/ }).waitFor();
    expect(page.errors).toEqual([]);
  });

  it('let the user retire a crashed service, which the page advises only after ten minutes', async () => {
    // A real registry always lists its members. An empty one stops advancing the time of its log after ten minutes.
    const bystander = { name: 'db', version: '1.0.0', interfaces: { SQL: 'db.example:5432' }, permanent: true };
    await using registry = await startWith([...instancesOf('billing', 1), bystander]);
    await registry.deregister({ name: 'billing', id: 'billing-1', reason: 'exit code 7' });
    await using page = await openUi(registry.url, { path: '/services/billing' });
    await page.locator('.why.lasting').waitFor();
    expect(await page.locator('main').textContent()).not.toContain('chora-manifest expect');
    await registry.advance(610_000);
    await page.reload();
    await page.getByText('chora-manifest expect billing 0').waitFor();
    await page.getByRole('button', { name: 'Set expected number' }).click();
    await page.getByLabel('Instances that should serve').fill('0');
    await page.getByRole('button', { name: 'Retire' }).click();
    await headline(page, 'billing is not running.').waitFor();
    expect(page.errors).toEqual([]);
  });

  it("show a long reason whole, and the registry's own events in the timeline", async () => {
    await using member = await startMemberWith(instancesOf('billing', 1));
    const reason = 'the disk of this machine must be replaced, '.repeat(4).trim();
    await member.client.deregister({ name: 'billing', id: 'billing-1', reason });
    await using page = await openUi(member.url, { path: '/timeline' });
    const text = page.locator('.change .what', { hasText: reason });
    const isCut = await text.evaluate(
      (each) => each.scrollWidth > each.clientWidth || each.scrollHeight > each.clientHeight,
    );
    expect(isCut).toBe(false);

    const event = { number: 1, type: 'no_leader', at: new Date().toISOString(), text: 'No leader for 4 min.' };
    // Playwright cannot change the responses to a shared worker.
    await page.addInitScript('delete globalThis.SharedWorker');
    await page.route('**/v1/history?*cluster_events=true*', async (route) => {
      const response = await route.fetch();
      const body = await response.json();
      await route.fulfill({
        response,
        json: { ...body, cluster_events: [{ ...event, revision: body.changes[1].revision }] },
      });
    });
    await page.reload();
    await page.locator('.change:first-child + .cluster-event', { hasText: event.text }).waitFor();
    await expectAccessible(page);
  });
});
