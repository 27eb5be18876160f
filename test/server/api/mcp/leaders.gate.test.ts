import { expect, test } from 'vitest';
import { startTestRegistry } from '../../../../src/testing/index.ts';
import { call, registration } from '../../../harness/rest.ts';
import { connectAgent } from './agent.ts';

test("get_service, why and list_changes show a service's leader, even among many instances", async () => {
  await using registry = await startTestRegistry();
  const register = (id: string, candidate: boolean) =>
    call(registry.url, 'POST', '/v1/services', registration('billing', id, { candidate }));
  await register('z', true);
  await register('a', true);
  for (let n = 0; n < 12; n++) await register(`b${n}`, false);
  const agent = await connectAgent(`${registry.url}/mcp`);
  const { instances } = await agent.ask('get_service', { service: 'billing' });
  expect(instances.slice(0, 2)).toMatchObject([
    { id: 'z', leader: true },
    { id: 'a', leader: false },
  ]);
  expect(instances[2]).not.toHaveProperty('leader');
  expect((await agent.ask('why', { service: 'billing' })).leaders).toMatchObject([{ instance: 'z' }]);
  expect((await agent.ask('list_changes', { service: 'billing' })).changes).toContainEqual(
    expect.objectContaining({ id: 'z', leader: true, reason: expect.stringMatching(/^elected because/) }),
  );
});
