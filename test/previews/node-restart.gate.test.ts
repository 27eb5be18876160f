import { expect, test } from 'vitest';
import { ScriptedRegistry } from '../cli/drain/scripted-registry.ts';

test.each([
  ['pr-12-on-staging', 'done'],
  ['staging-qa', null],
] as const)('the restart of a node whose instance in %s does not recover ends as %s', async (environment, end) => {
  const registry = new ScriptedRegistry();
  const ofNode = { manifest_node: 'db-1' };
  registry.register('agent', { name: 'manifest-agent', metadata: ofNode });
  registry.register('broken', { name: 'mail', metadata: { ...ofNode, environment } });
  const run = registry.start({ node: 'db-1' });
  await registry.time.pass(5_000);
  registry.change('broken', { status: 'unhealthy' });
  registry.change('agent', { draining: undefined });
  await registry.time.pass(60_000);
  expect([run.commands, run.end]).toEqual([1, end]);
});

test('a preview that leaves the drain of its node does not delay the command', async () => {
  const registry = new ScriptedRegistry();
  registry.register('agent', { name: 'manifest-agent', metadata: { manifest_node: 'db-1' } });
  registry.register('own', { name: 'mail', metadata: { manifest_node: 'db-1', environment: 'pr-12-on-staging' } });
  const run = registry.start({ node: 'db-1' });
  await registry.time.pass(1_000);
  registry.change('own', { draining: undefined });
  await registry.time.pass(4_000);
  expect(run.commands).toBe(1);
});
