import { expect, onTestFinished, test } from 'vitest';
import { startTestRegistry } from '../../../../src/testing/index.ts';
import { call } from '../../../harness/rest.ts';
import { useVirtualTime } from '../../../virtual-time.ts';
import { hostGeo, reportGeo } from '../hosted-geo.ts';

useVirtualTime();

test('why counts a failure of a process once, although each of its three ids fails', async () => {
  const registry = await startTestRegistry();
  onTestFinished(() => registry.close());
  await hostGeo(registry);
  for (const status of ['critical', 'passing', 'critical', 'passing']) {
    await registry.advance(1_000);
    for (const start of [1, 2, 3]) await reportGeo(registry.url, start, 81, status);
  }
  const { summary, changes } = (await call(registry.url, 'GET', '/v1/why/geo?environment=production')).body;
  expect(changes).toContainEqual(
    expect.objectContaining({ text: 'geo at 10.0.0.1:81 on h1 became healthy, 2 times in all' }),
  );
  expect(summary).toContain('after 2 such failures of geo at 10.0.0.1:81 on h1 in the last hour');
});
