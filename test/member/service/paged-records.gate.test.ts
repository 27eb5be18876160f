import { expect, test } from 'vitest';
import { listPages } from '../../../src/server/api/rest/list-pages.ts';
import { processBudget } from '../../../src/shared/base/runtime/memory-budget.ts';
import type { InstanceRecord } from '../../../src/shared/replicated/records.ts';
import { RegistryWorld } from '../registry-world.ts';

test('a repeated list reuses its records although they exceed the cache of lookups, and shows a change', async () => {
  const world = new RegistryWorld();
  const count = 1_200;
  const description = 'x'.repeat(Math.ceil((1.5 * processBudget.records) / count));
  for (let i = 0; i < count; i++) world.machine.register('svc', `id-${i}`, { description });
  const listAll = async () => {
    const records: InstanceRecord[] = [];
    for await (const page of listPages((query) => world.registry.list(query), {}))
      records.push(...page.value.instances);
    return records;
  };
  await listAll();
  const earlier = new Set(await listAll());
  expect((await listAll()).filter((record) => earlier.has(record)).length).toBe(count);
  world.machine.register('svc', 'id-7', { description: 'changed' });
  expect((await listAll()).find(({ id }) => id === 'id-7')?.metadata.description).toBe('changed');
});
