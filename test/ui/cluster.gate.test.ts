import type { Page, Route } from 'playwright-core';
import { expect, it } from 'vitest';
import type { FigureHistory } from '../../src/shared/model/figures.ts';
import type { ClusterStatus } from '../../src/shared/model/service.ts';
import { startTestRegistry } from '../../src/testing/index.ts';
import { size } from '../../src/ui/pages/cluster/cluster-units.ts';
import { advising } from '../harness/advice.ts';
import { defaultRequestLimits, startCluster } from '../harness/cluster.ts';
import { isLongRun } from '../long-run.ts';
import { describeInBrowser, expectAccessible, headline, openUi } from './browser.ts';
import { instancesOf, startWith } from './registry.ts';

async function get<Body>(url: string, path: string): Promise<Body> {
  return (await (await fetch(url + path)).json()) as Body;
}

/** The number in a cell of the first row. */
async function numberIn(page: Page, table: number, column: number): Promise<number> {
  const cell = page.locator('table').nth(table).locator('tbody tr').first().locator('td').nth(column);
  return Number((await cell.textContent())?.replaceAll(',', ''));
}

describeInBrowser('the page of the cluster', () => {
  it('shows the numbers of the API', async () => {
    await using registry = await startTestRegistry();
    await using page = await openUi(registry.url, { path: '/cluster' });
    await page.getByText('1 member, leader node-1, tolerates no failure.').waitFor();
    // These numbers grow all the time: the page shows one between two responses.
    const read = async () => {
      const [member] = (await get<ClusterStatus>(registry.url, '/v1/cluster')).members;
      return [member?.applied_index ?? 0, member?.figures?.log_entries ?? 0] as const;
    };
    const shown = async () => [await numberIn(page, 0, 4), await numberIn(page, 1, 1)] as const;
    const [applied, entries] = await read();
    await expect.poll(async () => (await shown())[0]).toBeGreaterThanOrEqual(applied);
    await expect.poll(async () => (await shown())[1]).toBeGreaterThanOrEqual(entries);
    const [shownApplied, shownEntries] = await shown();
    const [laterApplied, laterEntries] = await read();
    expect(shownApplied).toBeLessThanOrEqual(laterApplied);
    expect(shownEntries).toBeLessThanOrEqual(laterEntries);
    expect(page.errors).toEqual([]);
  });

  it('shows the time of the values at the pointer', async () => {
    await using registry = await startTestRegistry();
    await using page = await openUi(registry.url, { path: '/cluster' });
    await page.locator('.chart').first().hover();
    const time = page.locator('figcaption time').first();
    // The charts show two minutes, and the pointer is in the middle.
    const ageMs = Date.now() - Date.parse((await time.getAttribute('datetime')) ?? '');
    expect(ageMs).toBeGreaterThan(50_000);
    expect(ageMs).toBeLessThan(120_000);
    await page.locator('h1').hover();
    await time.waitFor({ state: 'detached' });
  });

  it('shows times by the clock of the registry', async () => {
    await using registry = await startTestRegistry();
    await registry.advance(900_000);
    await using page = await openUi(registry.url, { path: '/cluster' });
    await page.getByText(/^No election in 1[5-9] min\.$/).waitFor();
  });

  it('is accessible in both themes, and fits on a phone', async () => {
    await using registry = await startTestRegistry();
    for (const theme of ['light', 'dark'] as const) {
      await using page = await openUi(registry.url, { path: '/cluster', theme, size: 'phone' });
      await page.getByRole('heading', { name: 'Next step' }).waitFor();
      await expectAccessible(page);
      const chosen = page.locator('.load [aria-current]');
      expect(await chosen.evaluate((link) => getComputedStyle(link).textDecorationLine)).toBe('underline');
      expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(390);
      // What to do comes before the charts, which fill several screens.
      const topOf = async (selector: string) => (await page.locator(selector).first().boundingBox())?.y;
      expect(await topOf('.next')).toBeLessThan((await topOf('.chart')) ?? 0);
      expect(page.errors).toEqual([]);
    }
  });

  it('fits on a phone with long names of members', async () => {
    await using registry = await startTestRegistry();
    await using page = await openUi(registry.url, { size: 'phone' });
    const name = 'manifest-registry-eu-west-1a';
    // Playwright cannot change responses to a shared worker.
    await page.addInitScript('delete globalThis.SharedWorker');
    const rename = async (route: Route) => {
      const response = await route.fetch();
      await route.fulfill({ response, body: (await response.text()).replaceAll('node-1', name) });
    };
    // The page can close meanwhile.
    await page.route('**/v1/cluster**', (route) => rename(route).catch(() => undefined));
    await page.reload();
    await page.getByRole('link', { name: 'Cluster', exact: true }).click();
    await page.getByRole('cell', { name }).first().waitFor();
    await page.getByRole('heading', { name: 'Next step' }).waitFor();
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(390);
  });

  it('reports that the member was removed from the cluster, and not that there is no leader', async () => {
    await using registry = await startTestRegistry();
    await using page = await openUi(registry.url);
    // Playwright cannot change responses to a shared worker.
    await page.addInitScript('delete globalThis.SharedWorker');
    const remove = async (route: Route) => {
      const response = await route.fetch();
      const status = {
        ...(await response.json()),
        node: 'node-2',
        leader: null,
        ...advising('node-2 was removed. Stop it.', { code: 'removed', members: ['node-2'] }),
      };
      await route.fulfill({ response, json: status });
    };
    // The page can close meanwhile.
    await page.route(/\/v1\/cluster(\?.*)?$/, (route) => remove(route).catch(() => undefined));
    await page.reload();
    await page.getByRole('heading', { name: 'node-2 was removed from the cluster.' }).waitFor();
    await page.getByText('Removed member: old data').waitFor();
    await page.getByRole('link', { name: 'Cluster', exact: true }).first().click();
    await page.getByRole('heading', { name: 'node-2 was removed from the cluster.' }).waitFor();
    await page.getByText('node-2 was removed. Stop it.').waitFor();
    await page.getByRole('heading', { name: /^Last [1-9]/ }).waitFor();
  });

  it('reports that writes fail if too few disks respond, and not that all instances are up', async () => {
    await using registry = await startWith(instancesOf('billing', 2));
    await using page = await openUi(registry.url);
    await page.addInitScript('delete globalThis.SharedWorker');
    const hang = async (route: Route) => {
      const response = await route.fetch();
      const status = (await response.json()) as ClusterStatus;
      const members = status.members.map((member) => ({ ...member, figures: { ...member.figures, sync_ms: 9_000 } }));
      await route.fulfill({ response, json: { ...status, members } });
    };
    await page.route(/\/v1\/cluster(\?.*)?$/, (route) => hang(route).catch(() => undefined));
    await page.reload();
    await headline(page, /^Writes fail: .* services?\. ?$/).waitFor();
    await page.getByText('instances were serving.').waitFor();
    await page.getByRole('link', { name: 'Writes fail' }).click();
    await page.locator('.cluster').getByRole('heading', { name: 'Writes fail: too few disks respond.' }).waitFor();
  });

  // In the gate, `outages.gate.test.ts` and `warnings.gate.test.ts` check the same promise.
  it.runIf(isLongRun)('shows members that fail, and what to do', async () => {
    const cluster = await startCluster({ env: defaultRequestLimits });
    try {
      const leader = await cluster.leader();
      const [first = 0, second = 0] = [0, 1, 2].filter((i) => i !== leader);
      const idOf = (i: number) => `node-${i + 1}`;
      await using page = await openUi(cluster.url(first), { path: '/cluster' });
      const text = (wanted: string) => page.getByText(wanted).first().waitFor();
      await text(`3 members, leader ${idOf(leader)}, tolerates 1 failure.`);

      const memory = page.locator('figure', { hasText: 'Memory' }).locator('b');
      await expect.poll(() => memory.textContent()).toContain('MB');
      const shown = await memory.textContent();
      const { members } = await get<FigureHistory>(cluster.url(leader), '/v1/cluster/figures');
      expect(members[idOf(leader)]?.memory_bytes.map((bytes) => bytes && size(bytes))).toContain(shown);

      await page.getByRole('link', { name: idOf(first) }).focus();
      await page.keyboard.press('Enter');
      await expect.poll(() => page.locator('[aria-current="true"]').textContent()).toBe(idOf(first));

      await cluster.kill(second);
      await text(`${idOf(second)} does not respond.`);
      await text(`member drain ${idOf(leader)}`);
      await text(`The commands are for ${idOf(leader)}, not for ${idOf(second)}.`);
      await page.getByRole('combobox', { name: 'Member' }).selectOption(idOf(second));
      await text(`member replace ${idOf(second)}`);
      await page.getByRole('tab', { name: 'Remove' }).click();
      await text(`MANIFEST_URL=${cluster.url(first)},${cluster.url(leader)} npx chora-manifest member remove`);
      await page.getByRole('tab', { name: 'Add' }).click();
      await text('member invite');
      await text('tolerates no more failures.');
      await text(`Restart ${idOf(second)}, or restore the connection`);
      await expectAccessible(page);

      await cluster.kill(leader);
      await text('no leader.');
      await text('Start the missing members');

      // A page that is opened now shows what the last member knows.
      await page.goto(`${cluster.url(first)}/ui/#/services`);
      await page.reload();
      await page.locator('h1').waitFor();
    } finally {
      await cluster.stop();
    }
  });

  it('draws no commit times where a member has none', async () => {
    await using registry = await startTestRegistry();
    await using page = await openUi(registry.url, { path: '/cluster' });
    await page.addInitScript('delete globalThis.SharedWorker');
    const json = await get<FigureHistory>(registry.url, '/v1/cluster/figures');
    const own = json.members['node-1'];
    const commit_ms = own?.commit_ms.map((_, i, all) => (i < 5 || i >= all.length - 5 ? 10 : null));
    await page.route('**/v1/cluster/figures*', (route) =>
      route.fulfill({ json: { ...json, members: { 'node-1': { ...own, commit_ms } } } }),
    );
    await page.reload();
    await page.locator('figure', { hasText: 'Commit p99' }).locator('canvas').waitFor();
    const isDrawnAt = (share: number) =>
      page.evaluate(`(() => {
        const canvas = document.querySelectorAll('canvas')[2];
        return canvas.getContext('2d').getImageData(canvas.width * ${share}, 0, 1, canvas.height).data.some(Boolean);
      })()`);
    await expect.poll(() => isDrawnAt(0.02)).toBe(true);
    expect(await isDrawnAt(0.5)).toBe(false);
  });
});
