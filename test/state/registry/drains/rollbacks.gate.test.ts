/** A program has its version in its id, and registers an earlier id again at a member. */

import { describe, expect, test } from 'vitest';
import { latestLevel } from '../../../../src/shared/replicated/feature-levels.ts';
import { endOf, ofRun } from './drain-driver.ts';
import { drain, Programs, undo, type Variant } from './programs-driver.ts';

describe.each<[string, Variant]>([
  ['the same registration', {}],
  ['a changed registration', { Meta: { version: '1.4.1' } }],
])('a rollback with %s', (_title, again) => {
  const released = () => new Programs('a member').add('a1 a2 b1');

  describe.each<[string, (machine: Programs, id: string, begins?: boolean) => string]>([
    ['maintenance', (machine, id, begins = true) => machine.maintain(id, begins)],
    ['plain drain', (machine, id, begins = true) => machine.change(id, begins ? drain : undo)],
  ])('and a %s', (_kind, stop) => {
    test('of the newer id before it: the earlier id gets traffic, and counts', () => {
      const machine = released();
      stop(machine, 'a2');
      expect([machine.drained, machine.add('a1', again).drained]).toEqual(['a1 a2', 'a2']);
      expect(machine.change('b1', drain)).toBe('accepted');
    });

    test('of the newer id after it: the earlier id keeps its traffic, even if it is the only process', () => {
      const machine = new Programs('a member').add('a1 a2').add('a1', again);
      expect([stop(machine, 'a2'), machine.drained]).toEqual(['accepted', 'a2']);
    });

    test('of the running id: all ids drain, and the only process is refused', () => {
      const machine = new Programs('a member').add('a1 a2').add('a1', again);
      expect(stop(machine, 'a1')).toContain('none would remain');
      stop(machine.add('b1'), 'a1');
      expect(machine.drained.split(' ').sort()).toEqual(['a1', 'a2']);
      stop(machine, 'a1', false);
      expect(machine.drained).toBe('');
    });

    test('of the newer id after a cold start: the earlier id keeps its traffic', () => {
      const machine = released().add('a1', again);
      machine.apply({ type: 'open-term', term: 2, coldStart: true, featureLevel: latestLevel });
      stop(machine, 'a2');
      expect(machine.drained).toBe('a2');
    });

    test('two releases back: the ids between stay drained', () => {
      const machine = released();
      stop(machine, 'a2');
      stop(machine.add('a3'), 'a3');
      expect(machine.add('a1', again).drained).toBe('a2 a3');
    });

    test('of the newest id, which registers again: all ids stay drained', () => {
      const machine = released();
      stop(machine, 'a2');
      expect(machine.add('a2', again).drained.split(' ').sort()).toEqual(['a1', 'a2']);
    });

    test('that has named the earlier id: it stays', () => {
      const machine = released();
      stop(machine, 'a1');
      stop(machine.add('c1'), 'a2');
      expect(machine.add('a1', again).drained.split(' ').sort()).toEqual(['a1', 'a2']);
    });

    test('of an overlapping old process: the successor returns with its next registration', () => {
      const machine = released().add('a1', again);
      stop(machine, 'a1');
      expect(machine.add('a2').drained).toBe('a1');
    });
  });

  test('releases the copy of a drain that has followed the maintenance of another id', () => {
    const machine = released();
    machine.maintain('a2', true);
    machine.add('a3').change('a3', drain);
    expect(machine.add('a1', again).drained).toBe('a2 a3');
  });

  test('during a safe restart stays drained until the proof', () => {
    const machine = released();
    machine.change('a2', ofRun('r'));
    expect(machine.add('a1', again).drained.split(' ').sort()).toEqual(['a1', 'a2']);
    machine.change('a2', endOf('r'));
    expect(machine.drained).toBe('');
  });

  test('leaves the next release in use', () => {
    const machine = released();
    machine.change('a2', drain);
    expect(machine.add('a1', again).add('a3').drained).toBe('a2');
  });
});
