import { expect, it } from 'vitest';
import { defaultRequestLimits, startCluster } from '../harness/cluster.ts';
import { call, registration } from '../harness/rest.ts';
import { describeInBrowser, openUi } from './browser.ts';

/** Records the events of an EventSource in `seen[name]`. */
const listen = (name: string, query: string) => `{
  const events = ((globalThis.seen ??= {}).${name} = []);
  const source = new EventSource('/v1/watch?service=billing${query}');
  for (const type of ['current', 'registered', 'progress', 'closed']) {
    source.addEventListener(type, ({ data }) => events.push(JSON.parse(data).id ?? type));
  }
}`;

describeInBrowser('an EventSource', () => {
  it('resumes after the cluster had no leader, while other clients get status 503', async () => {
    const cluster = await startCluster({ env: defaultRequestLimits });
    try {
      await using page = await openUi(cluster.url(0));
      const seen = (name: string) => page.evaluate(`seen.${name}`) as Promise<string[]>;
      const count = (name: string, event: string) =>
        expect.poll(async () => (await seen(name)).filter((each) => each === event).length, { timeout: 90_000 });
      await page.evaluate(listen('early', ''));
      await count('early', 'progress').toBeGreaterThan(0);
      await Promise.all([cluster.kill(1), cluster.kill(2)]);
      await page.evaluate(listen('late', '&initial=true'));

      await count('early', 'closed').toBeGreaterThan(0);
      const accept = 'text/event-stream';
      const others = [
        // curl and the Python client send these headers.
        { accept, 'last-event-id': '1' },
        // The TypeScript client in a browser sends these headers.
        { accept, 'cache-control': 'no-cache' },
        { accept: `${accept}, application/json`, 'cache-control': 'no-cache', 'user-agent': 'Mozilla/5.0' },
      ].map(async (headers) => (await fetch(`${cluster.url(0)}/v1/watch`, { headers })).status);
      expect(await Promise.all(others)).toEqual([503, 503, 503]);
      // The second one is the response to the reconnection.
      await count('early', 'closed').toBeGreaterThan(1);
      await count('late', 'closed').toBeGreaterThan(0);

      for (const i of [1, 2]) cluster.startMember(i);
      await cluster.ready();
      await call(cluster.url(0), 'POST', '/v1/services', registration('billing', 'billing-1'));
      await count('early', 'billing-1').toBe(1);
      await count('late', 'billing-1').toBe(1);
    } finally {
      await cluster.stop();
    }
  });
});
