import { describe, expect, test } from 'vitest';
import { levelFor } from '../../../../src/shared/replicated/feature-levels.ts';
import type { ApplyOutcome } from '../../../../src/shared/replicated/machine.ts';
import { captureOf, MachineDriver, throughSnapshot } from '../../../harness/machine-driver.ts';
import { changing, opening, putOf } from '../sources/source-commands.ts';

const byLease = ['web 2', 'api 3', 'web 1', 'api 0'];
const keys = byLease.map((key) => key.split(' ') as [name: string, suffix: string]);

function found(featureLevel: number): MachineDriver {
  const machine = new MachineDriver();
  machine.openTerm(1, false);
  machine.apply({ type: 'raise-level', featureLevel });
  return machine;
}

const changedBy = ({ events }: ApplyOutcome) =>
  events.map(({ instance: { registration } }) => `${registration.name} ${registration.id.at(-1)}`);

describe.each([
  { level: levelFor.serviceOrder - 1, order: byLease },
  { level: levelFor.serviceOrder, order: ['api 0', 'api 3', 'web 1', 'web 2'] },
])('at feature level $level, instances become unknown in the order $order', ({ level, order }) => {
  test('at a cold start, even on a member that began with a snapshot', () => {
    const machine = found(level);
    for (const [name, id] of keys) machine.register(name, id);
    const other = Object.assign(new MachineDriver(), { state: throughSnapshot(machine.state) });
    for (const member of [machine, other]) expect(changedBy(member.openTerm(2, true))).toEqual(order);
  });

  describe.each([
    ['a local source', {}],
    ['a peer region', { kind: 'manifest', distance: 1 }],
  ] as const)('for %s', (_, options) => {
    function withSource(): MachineDriver {
      const machine = found(level);
      machine.apply(opening('us', options));
      const leaseId = captureOf(machine.state).sources[0]?.holder?.leaseId ?? 0;
      const puts = keys.map(([name, suffix]) => putOf('us', suffix, { name }));
      machine.apply(changing('us', leaseId, { puts, inSync: true }));
      machine.register('web', 'local-9');
      return machine;
    }

    test('at a cold start', () => {
      expect(changedBy(withSource().openTerm(2, true))).toEqual([...order, 'web 9']);
    });

    test('when the source is not renewed, which changes no other instance', () => {
      const machine = withSource();
      const [source] = captureOf(machine.state).sources;
      const item = { leaseId: source?.expiryId ?? 0, heartbeatIndex: source?.deadlinesIndex ?? 0 };
      const outcome = machine.apply({ type: 'expire', term: 1, items: [{ ...item, to: 'unhealthy' }] });
      expect(changedBy(outcome)).toEqual(order);
    });
  });
});
