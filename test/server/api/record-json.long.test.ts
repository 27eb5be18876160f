import { expect, test } from 'vitest';
import { recordsJson } from '../../../src/server/api/record-json.ts';
import { toRecord } from '../../../src/state/registry/catalog/views.ts';
import { heapUsed } from '../../garbage.ts';
import { registration } from '../../harness/machine-driver.ts';
import { listed } from '../../state/registry/instances.ts';

test('long records that were read over REST take no further heap', () => {
  const metadata = { text: 'é€'.padEnd(9_000, 'x') };
  const records = Array.from({ length: 500 }, (_, i) =>
    toRecord(listed('web', 'a', i, { registration: { ...registration('web', 'a'), interfaces: {}, metadata } })),
  );
  const before = heapUsed();
  for (const record of records) recordsJson.one(record);
  expect(heapUsed() - before).toBeLessThan(3_000_000);
  expect(records.map(recordsJson.one)).toEqual(records.map((record) => JSON.stringify(record)));
});
