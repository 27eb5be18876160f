import { describe, expect, test } from 'vitest';
import { DrainDriver, ofRun } from './drain-driver.ts';

const restart = { draining: true, restart: true };

function rebooted(request: Parameters<DrainDriver['setNode']>[0], featureLevel?: number, check: object = {}) {
  const machine = new DrainDriver(featureLevel);
  const before = [machine.host('first', 'node'), machine.host('first')];
  machine.setNode(request);
  machine.pass(100_000);
  for (const { leaseId } of before) machine.expire(leaseId, 'unhealthy');
  machine.host('second', 'node');
  const { leaseId, registration } = machine.host('second', 'web', check);
  const drainsAfter = (ms: number): boolean => {
    machine.pass(ms);
    machine.heartbeat(leaseId);
    return machine.drains(registration.id);
  };
  const report = (status: 'passing' | 'critical') =>
    machine.apply({ type: 'set-check', name: 'web', id: registration.id, check: 'http', status, output: '' });
  return { machine, drainsAfter, report };
}

test('after a reboot, the drain lasts until the check would have noticed a failure', () => {
  const { drainsAfter, report } = rebooted(restart);
  expect(drainsAfter(13_000)).toBe(true);
  report('critical');
  expect(drainsAfter(60_000)).toBe(true);
  report('passing');
  expect([drainsAfter(13_000), drainsAfter(1_000)]).toEqual([true, false]);
});

test('a second run suspends the proof of a boot, which goes on when that run is cancelled', () => {
  const { machine, drainsAfter } = rebooted(ofRun('first', { hold: 90 }));
  machine.setNode(ofRun('second'));
  expect(drainsAfter(20_000)).toBe(true);
  machine.setNode(ofRun('second', { step: 'cancel' }));
  expect([drainsAfter(69_000), drainsAfter(1_000)]).toEqual([true, false]);
});

test('a run can lengthen the proof', () => {
  const { drainsAfter } = rebooted(ofRun('run', { hold: 90 }));
  expect([drainsAfter(89_000), drainsAfter(1_000)]).toEqual([true, false]);
});

test.each([
  ['critical', false],
  ['passing', true],
])('with a TTL of an hour and the initial status %s, a drain after five minutes is %s', (status, drains) => {
  const { drainsAfter, report } = rebooted(restart, 11, { kind: 'ttl', status, interval: 3_600, timeout: 3_600 });
  if (status === 'critical') report('passing');
  expect([drainsAfter(299_000), drainsAfter(1_000)]).toEqual([true, drains]);
});

describe('the proof of a boot whose agent sends heartbeats at these pauses', () => {
  /** Returns the seconds from the boot to the end of the drain. After the pauses, a heartbeat comes each second. */
  function measureProof(pausesSeconds: readonly number[], hold: number, featureLevel = 16): number {
    const { drainsAfter } = rebooted(ofRun('run', { hold }), featureLevel);
    let seconds = 0;
    for (let i = 0; seconds < 300; i++) {
      const pause = pausesSeconds[i] ?? 1;
      seconds += pause;
      if (!drainsAfter(pause * 1_000)) break;
    }
    return seconds;
  }

  // The check needs 14 s to notice a failure.
  test.each([
    ['is not delayed by punctual ones', [3, 3, 4, 3], 0, 14],
    ['counts only 3 s for a late one', [3, 5, 3], 0, 16],
    ['begins again after a silence', [3, 3, 10], 0, 16 + 14],
    ['omits an early silence from a longer hold', [3, 10], 40, 10 + 40],
    ['gives the check its time again after a silence at the end of a longer hold', [4, 4, 4, 4, 10], 20, 26 + 14],
  ])('%s', (_, pausesSeconds, hold, seconds) => {
    expect(measureProof(pausesSeconds, hold)).toBe(seconds);
  });

  test('counts a silence at level 15', () => {
    expect(measureProof([3, 3, 10], 0, 15)).toBe(16);
  });
});

test('at level 10, the boot ends the drain', () => {
  expect(rebooted(restart, 10).drainsAfter(0)).toBe(false);
});

test.each([
  ['node', 'web'],
  ['web', 'node'],
] as const)("a node's drain outlasts its expiry, if %s returns before %s", (...order) => {
  const machine = new DrainDriver();
  const before = order.map((each) => machine.host('first', each));
  machine.setNode({ draining: true });
  for (const { leaseId } of before) machine.expire(leaseId, 'removed');
  machine.pass(30 * 86_400_000);
  const after = order.map((each) => machine.host('second', each));
  expect(after.map(({ maintenance }) => maintenance?.draining)).toEqual([true, true]);
  machine.setNode({ draining: false });
  expect(after.map(({ leaseId }) => machine.lease(leaseId).maintenance)).toEqual([undefined, undefined]);
});

test('a service that deregisters at the shutdown needs its proof, although the node has finished its own', () => {
  const machine = new DrainDriver();
  const [node, { registration }] = [machine.host('first', 'node'), machine.host('first')];
  machine.setNode(restart);
  machine.deregister('web', registration.id);
  machine.expire(node.leaseId, 'unhealthy');
  machine.heartbeat(machine.host('second', 'node').leaseId);
  const { leaseId } = machine.host('second');
  expect(machine.drains(registration.id)).toBe(true);
  machine.pass(14_000);
  machine.heartbeat(leaseId);
  expect(machine.drains(registration.id)).toBe(false);
});
