/** The memory of a member depends on its data, and not on how often large values were rewritten. */

import { readFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { type Cluster, startCluster } from '../../harness/cluster.ts';

const rewrites = 6_000;
const limitMiB = 1_024;
/** The chart gives the heap three quarters of the limit. */
const env = { NODE_OPTIONS: `--max-old-space-size=${0.75 * limitMiB}` };

const largestValue = (number: number) => Buffer.alloc(512 * 1024, `${number} `);
/** The record is a few bytes below the limit of 10 KiB. */
const recordOf = (number: number) => ({
  name: 'large',
  id: 'large-1',
  version: `1.0.${number}`,
  interfaces: { TCP: '127.0.0.1:1' },
  permanent: true,
  metadata: { notes: `${number} `.repeat(6_000).slice(0, 10_030) },
});

/** A limit of memory ends a process when its resident memory reaches that limit, so the peak shows whether it would have. */
function peakMiB(cluster: Cluster, member: number): number {
  const status = readFileSync(`/proc/${cluster.members[member]?.child?.pid}/status`, 'utf8');
  return Math.round(Number(/VmHWM:\s+(\d+)/.exec(status)?.[1]) / 1024);
}

/** Sends all writes from three clients, and the last one alone. */
async function rewrite(send: (number: number) => Promise<Response>): Promise<void> {
  const acknowledged = async (number: number) => {
    const response = await send(number);
    expect(response.ok, (await response.text()).slice(0, 300)).toBe(true);
  };
  let next = 1;
  const client = async () => {
    while (next < rewrites) await acknowledged(next++);
  };
  await Promise.all([client(), client(), client()]);
  await acknowledged(rewrites);
}

test.runIf(process.platform === 'linux')(
  'three members stay within 1 GiB while the largest key and the largest record are rewritten, and after a restart',
  { timeout: 1_500_000 },
  async ({ annotate }) => {
    const cluster = await startCluster({ env });
    onTestFinished(() => cluster.stop());
    const leader = await cluster.leader();
    const [running, absent] = [(leader + 1) % 3, (leader + 2) % 3];
    await cluster.kill(absent);
    const url = cluster.url(leader);
    const headers = { 'content-type': 'application/json' };
    await Promise.all([
      rewrite((number) => fetch(`${url}/v1/kv/large`, { method: 'PUT', body: largestValue(number) })),
      rewrite((number) =>
        fetch(`${url}/v1/services`, { method: 'POST', headers, body: JSON.stringify(recordOf(number)) }),
      ),
    ]);
    cluster.startMember(absent);
    await cluster.ready();
    await cluster.sameState();
    const members = [leader, running, absent];
    const peaks = members.map((member) => peakMiB(cluster, member));

    for (const member of members) await cluster.kill(member);
    for (const member of members) cluster.startMember(member);
    await cluster.ready();
    await cluster.sameState();
    const value = await (await cluster.get(absent, '/v1/kv/large?raw')).bytes();
    expect(largestValue(rewrites).equals(value)).toBe(true);
    expect(await (await cluster.get(absent, '/v1/services/large/instances')).json()).toMatchObject([
      recordOf(rewrites),
    ]);
    peaks.push(...members.map((member) => peakMiB(cluster, member)));
    await annotate(`The peaks in MiB before and after the restart were ${peaks.join(', ')}.`);
    expect(Math.max(...peaks)).toBeLessThan(limitMiB);
  },
);
