import { execFile } from 'node:child_process';
import { rm } from 'node:fs/promises';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { clusterSecret, fastProgram, startCluster } from '../harness/cluster.ts';
import { call } from '../harness/rest.ts';
import { waitFor } from '../harness/wait-for.ts';
import { describeInBrowser, headline, openUi } from './browser.ts';

describeInBrowser('a page that stays open while the members change', () => {
  it('lists a failed member as a problem, and does not offer to remove another one after its removal', async () => {
    const cluster = await startCluster({ hasDefaultTimers: true });
    try {
      await cluster.leader(60_000);
      await using page = await openUi(cluster.url(0));
      await page.getByText('Live from').waitFor();
      await cluster.kill(2);
      await page.locator('.problems').getByText('Restart node-3, or').waitFor();
      await page.getByRole('link', { name: 'Cluster', exact: true }).first().click();
      await page.getByRole('combobox', { name: 'Member' }).selectOption('node-3');
      await page.getByRole('tab', { name: 'Remove' }).click();
      await page.getByText('member remove node-3').waitFor();
      await headline(page, /3 members, leader node-[12]/).waitFor();
      const env = { MANIFEST_URL: cluster.url(1), MANIFEST_CLUSTER_SECRET: clusterSecret };
      await promisify(execFile)(process.execPath, [fastProgram(), 'member', 'remove', 'node-3'], { env });
      await headline(page, / 2 members, leader/).waitFor();
      expect(await page.getByRole('tabpanel').textContent()).toContain('member invite');
      await cluster.kill(1);
      await page.getByText('These commands need a leader.').waitFor();
    } finally {
      await cluster.stop();
    }
  });

  it('leads from a member that has lost its data to the members that show the services', async () => {
    const cluster = await startCluster({ hasDefaultTimers: true });
    try {
      await cluster.kill(0);
      await rm(cluster.members[0]?.dataDirectory ?? '', { recursive: true });
      cluster.startMember(0);
      const isRunning = async () => (await call(cluster.url(0), 'GET', '/livez')).status === 200 || undefined;
      await waitFor(isRunning, { timeoutMs: 60_000, what: 'the member without data' });
      await using page = await openUi(cluster.url(0), { path: '/services' });
      await page.getByRole('heading', { name: 'node-1 is waiting.' }).waitFor();
      await page.getByRole('cell', { name: 'leader', exact: true }).waitFor();
      await expect.poll(() => page.locator('.commands').textContent()).not.toContain('need a leader');
      await page.locator('.next').getByRole('link', { name: 'node-2' }).click();
      await headline(page, /\. 1 service, /).waitFor();
    } finally {
      await cluster.stop();
    }
  });
});
