import { EventEmitter } from 'node:events';
import { expect, it, onTestFinished } from 'vitest';
import { ManifestClient } from '../../../../src/client/index.ts';
import { startTestRegistry } from '../../../../src/testing/index.ts';
import { run } from '../../command-line.ts';

const billing = { name: 'billing', version: '1.0.0', interfaces: { SQL: 'db.example:5432' } };

it('shows a minimum, a mistake in it, a forced drain with its caller, and its end', async () => {
  await using registry = await startTestRegistry();
  const client = new ManifestClient(registry.url);
  onTestFinished(() => client.close());
  const url = ['--url', registry.url];
  await client.registerQuietly({ ...billing, id: 'a', metadata: { min_up: 2 } });
  const { revision } = await client.registerQuietly({ ...billing, id: 'b', metadata: { min_up: 'two' } });
  expect((await run(['services', '--name=billing', ...url])).out).toMatch(/UP +MIN UP.*\nbilling +up +2 +2 /);
  expect((await run(['get', 'billing', ...url])).out).toMatch(/MIN UP\n.* a .* 2\n.* b .* invalid\n/);
  expect((await run(['status', ...url])).out).toContain('billing needs 2 instances up, which blocks every drain');

  await client.calls.setMaintenance({ name: 'billing', id: 'a', draining: true, force: true });
  expect((await run(['history', 'billing', ...url])).out).toMatch(/ a +127\.0\.0\.1 .*forced below min_up 2/);
  const signals = new EventEmitter();
  const onWrite = () => void signals.emit('SIGINT');
  const { out } = await run(['watch', 'billing', '--from', String(revision), ...url], { signals, onWrite });
  expect(out).toContain('draining # forced below min_up 2, by 127.0.0.1\n');
  await client.calls.setMaintenance({ name: 'billing', id: 'a', draining: false });
  const undo = await run(['watch', 'billing', '--from', String(revision + 1), ...url], { signals, onWrite });
  expect(undo.out).toContain('draining # no longer drains\n');

  const files = [
    { ...billing, metadata: { min_up: '50%' } },
    { service: { name: 'web', port: 80, meta: { min_up: '50%' } } },
  ];
  for (const file of files) {
    const { err } = await run(['apply', '-', '--dry-run', ...url], { input: JSON.stringify(file) });
    expect(err).toMatch(/^warning: \S+: This min_up guards no drain/);
  }
});
