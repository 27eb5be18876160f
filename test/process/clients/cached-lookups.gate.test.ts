import { readFileSync } from 'node:fs';
import { Agent, get } from 'node:http';
import { expect, onTestFinished, test } from 'vitest';
import { Cluster } from '../../harness/cluster.ts';
import { isLongRun } from '../../long-run.ts';

const lookups = 100_000;
const clients = 8;

const sizing = readFileSync(new URL('../../../docs/sizing.md', import.meta.url), 'utf8');
const [, heapMiB, promisedMiB] = /heap of (\d+) MiB[^.]* 100,000 different lookups[^.]* (\d+) MiB/.exec(sizing) ?? [];

test('the manual says how much memory a member needs for lookups', () => {
  expect([heapMiB, promisedMiB]).not.toContain(undefined);
});

test.runIf(isLongRun && process.platform === 'linux')(
  'a member stays within that memory while it serves different lookups among other reads',
  async () => {
    const cluster = await Cluster.start({ nodes: 1, env: { NODE_OPTIONS: `--max-old-space-size=${heapMiB}` } });
    const agent = new Agent({ keepAlive: true });
    onTestFinished(() => cluster.stop().finally(() => agent.destroy()));
    const read = (path: string) =>
      new Promise<void>((resolve, reject) => {
        get(`${cluster.url(0)}/v1${path}`, { agent }, (response) => {
          response
            .resume()
            .on('end', response.statusCode === 200 ? resolve : () => reject(new Error(`${path} has failed`)));
        }).on('error', reject);
      });
    // Each read of this key uses a third of a block of the member's buffer pool.
    await fetch(`${cluster.url(0)}/v1/kv/settings`, { method: 'PUT', body: 'x'.repeat(Buffer.poolSize / 4) });
    const lookUp = async (first: number) => {
      for (let n = first; n < lookups; n += clients) {
        await read(`/health/service/job-${n}?passing&stale`);
        if (n % 3 === 0) await read('/kv/settings?stale');
      }
    };
    await Promise.all(Array.from({ length: clients }, (_, first) => lookUp(first)));
    const status = readFileSync(`/proc/${cluster.members[0]?.child?.pid}/status`, 'utf8');
    const peakMiB = Number(/VmHWM:\s*(\d+)/.exec(status)?.[1]) / 1_024;
    console.log(`Node.js ${process.versions.node}: at most ${peakMiB.toFixed(0)} MiB`);
    expect(peakMiB).toBeLessThan(Number(promisedMiB));
  },
  600_000,
);
