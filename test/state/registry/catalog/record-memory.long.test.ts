import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, test } from 'vitest';

const floodOfUpdates = `
  const { toRecord } = await import('./src/state/registry/catalog/views.ts');
  gc();
  const before = process.memoryUsage().heapUsed;
  let most = 0;
  for (let revision = 1; revision <= 400; revision++) {
    const metadata = { list: Array.from({ length: 3_000 }, () => ({})) };
    const registration = { name: 'web', id: 'a', interfaces: {}, metadata };
    toRecord({ registration, revision, lastHeartbeatMs: 0, registeredAtMs: 0 });
    if (revision % 100 !== 0) continue;
    gc();
    most = Math.max(most, process.memoryUsage().heapUsed - before);
  }
  console.log(String(most / 2 ** 20));
`;

test.each([
  [128, 12],
  [4_096, 64],
])('records that were read do not keep many long registrations in memory: heap of %d MiB', (heapMiB, mostMiB) => {
  const options = [`--max-old-space-size=${heapMiB}`, '--expose-gc'];
  const keptMiB = execFileSync(process.execPath, [...options, '--input-type=module', '--eval', floodOfUpdates], {
    cwd: join(import.meta.dirname, '../../../..'),
    encoding: 'utf8',
  });
  expect(Number.parseFloat(keptMiB)).toBeLessThan(mostMiB);
});
