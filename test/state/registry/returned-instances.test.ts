import { expect, test } from 'vitest';
import { inOneGo } from '../../../src/shared/base/slices.ts';
import { RecordedMachine } from './recorded-machine.ts';

test.each(['before', 'after'])(
  'an expired instance that returns %s another one is deregistered is no problem',
  (when) => {
    const machine = new RecordedMachine();
    machine.openTerm(1, false);
    const [failed = 0, ...others] = ['a', 'b', 'c'].map((id) => machine.register('web', id).lease_id);
    machine.pass(600_000);
    machine.heartbeat(...others);
    machine.expire(failed, 'removed');
    if (when === 'after') machine.deregister('web', 'b');
    machine.pass(10_000);
    const { lease_id } = machine.register('web', 'a');
    machine.pass(10_000);
    machine.heartbeat(lease_id);
    if (when === 'before') machine.deregister('web', 'b');
    expect(inOneGo(machine.overview()).value.problems).toEqual([]);
  },
);
