import { createServer } from 'node:http';
import { expect, onTestFinished, test, vi } from 'vitest';
import { ManifestClient } from '../../src/client/index.ts';
import { freePorts } from '../harness/cluster.ts';
import { startAgent } from './whole-agent.ts';

test('serve registers the address of its host agent, even if the agent starts later', async () => {
  const [http] = await freePorts(1);
  const client = new ManifestClient(`http://127.0.0.1:${http}`);
  onTestFinished(() => client.close());
  const fetches = vi.spyOn(globalThis, 'fetch');
  onTestFinished(() => fetches.mockRestore());
  const server = createServer().listen(0);
  const serving = client.serve({ name: 'billing', version: '1.0.0', server }, { keepTrying: true });
  await expect.poll(() => fetches.mock.settledResults[0]?.type).toBe('rejected');
  await startAgent({ advertise_addr: '127.0.0.4', ports: { http } });
  onTestFinished((await serving).stop);
  expect((await client.getService('billing')).interfaces.REST).toMatch('http://127.0.0.4:');
});
