import { expect, test, vi } from 'vitest';
import { ProcessRegistrations } from '../../../src/client/discovery/process-registrations.ts';
import { startTestRegistry } from '../../../src/testing/index.ts';
import { TestCluster } from '../../../src/testing/test-cluster.ts';

const shop = (id = 'a') => ({ name: 'shop', id });
const at = (...addresses: string[]) => new ProcessRegistrations(addresses);

test('clients with a common address share their registrations, however they spell it', () => {
  const [both, second] = [at('http://one:8500', 'http://two:8500'), at('HTTP://two:8500/v1/')];
  at('two:8500/').note(shop(), 'staging');
  expect([both.caller, second.caller, at('one:8500').caller]).toEqual(['staging', 'staging', 'plain']);
  at('one:8500').note(shop('b'), 'development');
  expect([both.caller, second.caller]).toEqual(['plain', 'staging']);
});

test('a new label replaces the earlier one only while the process has one instance', () => {
  const registrations = at('one:8500');
  registrations.note(shop(), undefined);
  registrations.note(shop(), 'staging');
  registrations.note(shop('b'), 'staging');
  expect(registrations.caller).toBe('staging');
  registrations.note(shop(), 'development');
  expect(registrations.caller).toBe('plain');
});

test('a listener is called once for each change, and not after its signal is aborted', () => {
  const [registrations, listener, end] = [at('one:8500', 'two:8500'), vi.fn(), new AbortController()];
  registrations.onChange(listener, end.signal);
  registrations.note(shop(), 'staging');
  registrations.note(shop('b'), 'staging');
  end.abort();
  registrations.note(shop('c'), undefined);
  expect(listener).toHaveBeenCalledOnce();
});

test('a process forgets an old address after a thousand others, but its open clients do not', () => {
  const open = at('one:8500');
  open.note(shop(), 'staging');
  for (let port = 1; port <= 1_000; port++) at(`other:${port}`);
  expect([open.caller, at('one:8500').caller]).toEqual(['staging', 'plain']);
});

test('a test registry begins without the registrations of an earlier server on its ports', async () => {
  const cluster = await TestCluster.start(null);
  const earlier = [at(`http://127.0.0.1:${cluster.ports.rest}`), at(`localhost:${cluster.ports.grpc}`), at('one:1')];
  for (const each of earlier) each.note(shop(), 'staging');
  using _start = vi.spyOn(TestCluster, 'start').mockResolvedValue(cluster);
  await using _registry = await startTestRegistry();
  expect(earlier.map(({ caller }) => caller)).toEqual(['plain', 'plain', 'staging']);
});
