import { expect, test, vi } from 'vitest';
import { FollowedServices } from '../../../src/client/by-name/followed-services.ts';
import { billing } from './billing.ts';

test('a service beyond the limit closes no awaited view, but an empty one, or else the least recently used', async () => {
  const { client, add } = await billing('closed');
  for (const name of ['a', 'b', 'c']) await add(name, 'closed', { name });
  const follow = vi.spyOn(client, 'follow');
  const open = () =>
    follow.mock.calls.flatMap(([filter], index) =>
      follow.mock.results[index]?.value.state === 'closed' ? [] : filter?.services,
    );
  const services = new FollowedServices(client, 2);
  const use = (name: string) => services.instancesOf({ name, filter: {}, key: name }, undefined);
  expect(await Promise.all(['a', 'b', 'c'].map(use))).toMatchObject([[{ id: 'a' }], [{ id: 'b' }], [{ id: 'c' }]]);
  expect(open()).toHaveLength(2);
  const [older = ''] = open();
  await use(older);
  await use('unknown');
  expect(open()).toEqual([older, 'unknown']);
  await use('billing');
  expect(open()).toEqual([older, 'billing']);
});
