import { EventEmitter } from 'node:events';
import { expect, onTestFinished, test, vi } from 'vitest';
import { FirstRound } from '../../../../src/cli/sync/first-round.ts';
import { startTestRegistry } from '../../../../src/testing/index.ts';
import { run } from '../../command-line.ts';
import { ScriptedConsul } from '../../consul/scripted-consul.ts';

const interrupted = 'the first round was interrupted; start the sync again to finish it';

test('a sync says so only if it stops during its first round', async () => {
  await using registry = await startTestRegistry();
  const consul = await ScriptedConsul.start();
  consul.instances = [{ name: 'web' }];
  const args = ['sync', 'consul', consul.url, '--source', 'east', '--url', registry.url];
  const signals = new EventEmitter();
  const stop = () => signals.emit('SIGTERM', 'SIGTERM');
  const stopping = vi.fn().mockImplementationOnce(stop);
  consul.intercept = ({ pathname }) => pathname === '/v1/health/service/web' && (stopping() || true);
  expect((await run(args, { signals })).out).toContain(interrupted);

  consul.intercept = () => false;
  const again = new EventEmitter();
  const stopAgain = vi.fn().mockImplementationOnce(() => again.emit('SIGTERM', 'SIGTERM'));
  const { out } = await run(args, { signals: again, onWrite: (text) => text.includes('is in sync') && stopAgain() });
  expect(out).not.toContain(interrupted);
  expect((await run(['list', 'web', '-o', 'name', '--url', registry.url])).out).toMatch(/^web\//);
});

test('the first round counts what it has sent, and a standby has no round', () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const [showProgress, warn] = [vi.fn(), vi.fn()];
  using round = new FirstRound({ showProgress });
  round.note({ type: 'standby', source: {} as never });
  vi.advanceTimersByTime(1_000);
  round.reportInterruption({ warn });
  round.note({ type: 'holding', isHolder: true });
  round.note({ type: 'changed', put: 200, removed: 0 });
  round.note({ type: 'changed', put: 100, removed: 3 });
  vi.advanceTimersByTime(1_000);
  round.reportInterruption({ warn });
  round.note({ type: 'synced', instances: 300, refused: 0 });
  vi.advanceTimersByTime(1_000);
  expect(warn.mock.calls).toEqual([[{ sent: 300, removed: 3 }, interrupted]]);
  expect(showProgress.mock.calls).toEqual([['first round: 300 instances sent'], ['']]);
});
