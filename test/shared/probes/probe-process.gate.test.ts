import { EventEmitter } from 'node:events';
import { pino } from 'pino';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { ProbeProcess } from '../../../src/shared/probes/probe-process.ts';

class Child extends EventEmitter {
  readonly connected = true;
  readonly send = vi.fn();
  readonly kill = vi.fn();
}

const { fork } = vi.hoisted(() => ({ fork: vi.fn() }));
vi.mock('node:child_process', () => ({ fork }));

const passing = { status: 'passing', output: 'Connected' };
const failure = (output: RegExp) => ({
  status: 'unknown',
  output: expect.stringMatching(output),
  isMemberFailure: true,
});

let probes: ProbeProcess;
let child: Child;

const probe = () =>
  probes.probe({ id: 'tcp', type: 'tcp', target: 'db:1', interval: 60, timeout: 60 }, { address: '', isLocal: false });

beforeEach(() => {
  vi.useFakeTimers();
  fork.mockImplementation(() => {
    child = new Child();
    return child;
  });
  probes = new ProbeProcess([], pino({ level: 'silent' }));
});

afterEach(() => {
  probes.close();
  vi.useRealTimers();
});

test('the process gets the networks of check-allow and check-only', () => {
  probes = new ProbeProcess(['10.1.0.0/16'], pino({ level: 'silent' }), ['10.0.0.0/8']);
  void probe();
  expect(JSON.parse(fork.mock.lastCall?.[1][0])).toEqual({ allowed: ['10.1.0.0/16'], only: ['10.0.0.0/8'] });
});

test('a probe can take long while the process shows that it lives', async () => {
  const result = probe();
  for (let second = 0; second < 50; second++) {
    await vi.advanceTimersByTimeAsync(1_000);
    child.emit('message', []);
  }
  child.emit('message', [[0, passing]]);
  expect(await result).toEqual(passing);
});

test('probes end soon when the process hangs, and resume when it responds', async () => {
  const first = probe();
  await vi.advanceTimersByTimeAsync(4_000);
  expect([await first, await probe()]).toEqual([failure(/does not respond/), failure(/does not respond/)]);
  child.emit('message', [[0, passing]]);
  const next = probe();
  child.emit('message', [[1, passing]]);
  expect(await next).toEqual(passing);
  expect(child.kill).not.toHaveBeenCalled();
});

test('a process that keeps hanging is replaced', async () => {
  void probe();
  const hanging = child;
  await vi.advanceTimersByTimeAsync(31_000);
  expect(hanging.kill).toHaveBeenCalled();
  void probe();
  expect(child).not.toBe(hanging);
});

test('a process that ends or cannot start is a failure of the member', async () => {
  const first = probe();
  child.emit('exit', 1, null);
  expect([await first, await probe()]).toEqual([failure(/has ended/), failure(/has ended/)]);
  await vi.advanceTimersByTimeAsync(1_000);
  fork.mockImplementation(() => {
    throw new Error('spawn ENOMEM');
  });
  expect(await probe()).toEqual(failure(/has ended/));
});
