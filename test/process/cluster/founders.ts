import { readFileSync, rmSync } from 'node:fs';
import { expect, onTestFinished } from 'vitest';
import { defaultRequestLimits, startCluster } from '../../harness/cluster.ts';
import { call, registration } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';

/** Starts a cluster for this test, and returns it with functions that take the index of a member. */
export async function startFounders(options?: Parameters<typeof startCluster>[0]) {
  const cluster = await startCluster({ ...options, env: { ...defaultRequestLimits, ...options?.env } });
  onTestFinished(() => cluster.stop());

  const member = (i: number) => {
    const found = cluster.members[i];
    if (!found) throw new RangeError(`There is no member ${i}.`);
    return found;
  };

  const empty = (i: number) => rmSync(member(i).dataDirectory, { recursive: true });

  async function register(i: number, id: string): Promise<number> {
    return (await call(cluster.url(i), 'POST', '/v1/services', registration('shop', id))).status;
  }

  async function idsAt(i: number): Promise<string[]> {
    const { status, body } = await call(cluster.url(i), 'GET', '/v1/services/shop/instances');
    expect(status).toBe(200);
    return body.map(({ id }: { id: string }) => id);
  }

  /** Every way in which a member that waits for its operator says so. */
  async function expectAdvice(i: number, advice: RegExp): Promise<void> {
    const url = cluster.url(i);
    await waitFor(
      async () =>
        advice.test((await call(url, 'GET', '/v1/health').catch(() => null))?.body.reason) ? true : undefined,
      { what: `${member(i).id} to say ${advice}` },
    );
    expect(await call(url, 'GET', '/readyz')).toMatchObject({ status: 503, body: expect.stringMatching(advice) });
    expect((await call(url, 'GET', '/livez')).status).toBe(200);
    expect(await call(url, 'GET', '/v1/services')).toMatchObject({
      status: 503,
      body: { message: expect.stringMatching(advice) },
    });
    expect(await call(url, 'POST', '/v1/services', registration('shop', 'never'))).toMatchObject({
      status: 503,
      body: { message: expect.stringMatching(advice) },
    });
    expect((await cluster.status(i)).advice).toMatch(advice);
    await waitFor(async () => advice.test(readFileSync(member(i).logFile, 'utf8')) || undefined, {
      what: `the log of ${member(i).id} to say ${advice}`,
    });
  }

  return { cluster, member, empty, register, idsAt, expectAdvice };
}
