/** The ids that must keep their traffic, although they share an address with a drained one. */

import { describe, expect, test } from 'vitest';
import { writeReason } from '../../../../src/shared/replicated/causes/recorded-reasons.ts';
import { levelFor } from '../../../../src/shared/replicated/feature-levels.ts';
import { endOf, ofRun } from './drain-driver.ts';
import { drain, Programs, undo, type Way } from './programs-driver.ts';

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

describe.each(ways)('a new id at %s', (way) => {
  test.each([
    ['an operator', drain],
    ['a restart', ofRun('r')],
  ])('takes no drain that %s gave to a stale id alone, at the former level', (_title, update) => {
    const machine = new Programs(way, levelFor.processes - 1).add('a1 a2 b1');
    machine.change('a1', update);
    machine.apply({ type: 'open-term', term: 2, coldStart: false, featureLevel: levelFor.processes });
    machine.stop('a2');
    expect(machine.add('a3').drained).toBe('a1');
  });

  test('gets traffic if a script has drained the former id and never ends that drain', () => {
    const machine = new Programs(way).add('a1 b1');
    machine.change('a1', drain);
    expect([machine.add('a2').change('b1', drain), machine.add('b2').drained]).toEqual(['accepted', 'a1 b1']);
    machine.change('a2', ofRun('r'));
    machine.stop('a2');
    machine.add('a3').change('a2', endOf('r'));
    expect(machine.drained).toBe('a1 b1');
  });

  test('keeps a drain from before its restart, although the named id has deregistered', () => {
    const machine = new Programs(way).add('a1 a2 b1');
    machine.change('a2', drain);
    machine.change('a2', ofRun('r'));
    machine.stop('a2');
    machine.add('a3').change('a2', endOf('r'));
    expect(machine.drained).toBe('a1 a3');
  });
});

test('a new id keeps the drain of an id that it replaces', () => {
  const machine = new Programs('an agent').add('a1 b1');
  machine.change('a1', drain);
  machine.add('a2', { isReplacing: true }).stop('a1', writeReason({ kind: 'replaced-by-new-id' }));
  expect(machine.add('a3', { isReplacing: true }).drained).toBe('a2 a3');
});

describe.each(ways)('a plain drain of an earlier id at %s', (way) => {
  test('leaves the only process in use, also after its next start', () => {
    const machine = new Programs(way).add('a1 a2');
    expect([machine.change('a1', drain), machine.drained]).toEqual(['accepted', 'a1']);
    machine.stop('a2');
    expect(machine.add('a3').drained).toBe('a1');
  });

  test.each(['is undone', 'deregisters'])('outlasts the drain of a newer id that %s', (how) => {
    const machine = new Programs(way).add('a1 a2 a3');
    machine.change('a1', drain);
    machine.add('b1').change('a3', drain);
    expect(machine.drained).toBe('a1 a2 a3');
    if (how === 'is undone') machine.change('a3', undo);
    else machine.stop('a3');
    expect(machine.drained).toBe('a1');
  });
});

describe.each(ways)('an id that adds its check with a second request at %s', (way) => {
  const probing = (port: number) => ({ check: `http://localhost:${port}/`, isMarked: true });

  test('returns the drain that a restart has given to its neighbour', () => {
    const machine = new Programs(way).add('a1 b1');
    machine.change('a1', ofRun('r'));
    expect(machine.add('a2').drained).toBe('a1 a2');
    expect(machine.add('a2', probing(8002)).drained).toBe('a1');
  });

  test.each(['a1', 'a2'])('ends a shared drain and a shared maintenance, if it is %s', (id) => {
    const machine = new Programs(way).add('a1 a2 b1');
    machine.change('a2', drain);
    machine.maintain('a2', true);
    expect(machine.add(id, probing(8002)).drained).toBe('a2');
  });

  test('keeps a drain of its own', () => {
    const machine = new Programs(way).add('a1 a2');
    machine.change('a1', drain);
    machine.add('b1').change('a2', drain);
    expect(machine.add('a2', probing(8002)).drained).toBe('a1 a2');
  });

  test('gets the drain of the process to which it turns out to belong', () => {
    const machine = new Programs(way).add('a1', probing(8001)).add('b1');
    machine.change('a1', ofRun('r'));
    expect(machine.add('a2').add('a2', probing(8001)).drained).toBe('a1 a2');
  });
});

test('a member tells ids apart by the header Host of their checks', () => {
  const [blue, green] = ['blue', 'green'].map((vhost) => ({ check: 'http://localhost/', vhost }));
  const machine = new Programs('a member').add('a1 a2', blue).add('a3', green);
  expect([machine.change('a2', drain), machine.drained]).toEqual(['accepted', 'a1 a2']);
});

test('the services of an external node stay apart', () => {
  const machine = new Programs('a member').add('a1 a2', { isExternal: true });
  expect([machine.change('a2', drain), machine.drained]).toEqual(['accepted', 'a2']);
});
