/** The ids that must keep their traffic, although they share an address with a drained one. */

import { describe, expect, test } from 'vitest';
import { Programs, undo, type Way } from './programs-driver.ts';

const ways: Way[] = ['an agent', 'a member'];

describe.each(ways)('a maintenance at %s', (way) => {
  test('leaves the successor in use, which counts towards the minimum', () => {
    const machine = new Programs(way).add('a1 a2 a3');
    expect([machine.maintain('a2', true), machine.drained]).toEqual(['accepted', 'a1 a2']);
    expect(machine.maintain('a3', true)).toContain('none would remain');
  });

  test('is refused while the only successor fails its check', () => {
    const check = 'http://localhost/';
    const machine = new Programs(way).add('a1', { check }).add('a2', { check, status: 'critical' });
    expect(machine.maintain('a1', true)).toContain('none would remain');
  });

  test.each(['ends', 'deregisters'])('does not last through that of an older id, if its own id %s', (how) => {
    const machine = new Programs(way).add('a1 b1');
    machine.maintain('a1', true);
    machine.add('a2 a3').maintain('a3', true);
    if (how === 'ends') machine.maintain('a3', false);
    else machine.stop('a3');
    expect(machine.drained).toBe('a1');
  });

  test('ends for an older id with the undo of that id', () => {
    const machine = new Programs(way).add('a1 a2 a3 b1');
    machine.maintain('a3', true);
    machine.change('a2', undo);
    expect(machine.drained).toBe('a1 a3');
  });
});
