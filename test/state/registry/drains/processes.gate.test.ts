import { describe, expect, test } from 'vitest';
import { shortfallOf } from '../../../../src/shared/replicated/drains/guard.ts';
import { levelFor } from '../../../../src/shared/replicated/feature-levels.ts';
import { newRecord } from '../../../../src/state/registry/catalog/views.ts';
import { SimulatedRandom } from '../../../simulation/random.ts';
import { endOf, ofRun } from './drain-driver.ts';
import { drain, keyOf, Programs, undo, type Variant, type Way } from './programs-driver.ts';

const balancer = '192.0.2.99';

describe.each<Way>(['an agent', 'a member'])('programs that register at %s', (way) => {
  const probing = (port: number) => ({ check: `http://localhost:${port}/`, isMarked: true });
  const marked = (manifest_server: string) => ({ Meta: { manifest_server } });

  test.each<[string, Variant, Variant, string?]>([
    ['nodes behind a load balancer', { Address: balancer }, { Address: balancer }, 'b1'],
    ['targets behind a local proxy', probing(8001), probing(8002)],
    ['ports', {}, { Port: 81 }],
    ['tags', { Tags: ['blue'] }, { Tags: ['green'] }],
    ['entries of Meta', { Meta: { backend: '8001' } }, { Meta: { backend: '8002' } }],
    ['heartbeats of their own', { check: 'ttl' }, { check: 'ttl' }],
    ['marks of servers', marked('one'), marked('other')],
    ['processes without a port', { Port: 0 }, { Port: 0 }],
  ])('count and drain apart with different %s, as at the former level', (_title, first, second, other = 'a2') => {
    for (const level of [levelFor.processes - 1, levelFor.processes]) {
      const machine = new Programs(way, level).add('a1', first).add(other, second);
      expect(shortfallOf(machine.listed.map(newRecord), [keyOf('a1')])).toBeNull();
      expect([machine.change(other, drain), machine.drained]).toEqual(['accepted', other]);
      expect(machine.change('a1', drain)).toContain('none would remain');
    }
  });

  test('each worker with the mark of its server counts', () => {
    const machine = new Programs(way).add('a1 a2', marked('one')).add('b1');
    expect(machine.change('b1', { ...drain, min_up: 2 })).toBe('accepted');
  });

  test('an id in another environment stays in use', () => {
    const machine = new Programs(way).add('a1', { Meta: { environment: 'staging' } }).add('a2 b1');
    expect([machine.change('a2', drain), machine.drained]).toEqual(['accepted', 'a2']);
  });

  test('below its level, the rule has no effect', () => {
    const machine = new Programs(way, levelFor.processes - 1).add('a1 a2');
    expect([machine.maintain('a2', true), machine.change('a2', drain), machine.add('a3').drained]).toEqual([
      'accepted',
      'accepted',
      'a2',
    ]);
  });

  test.each([undefined, 'http://localhost/'])('the only process is not drained, with the check %s', (check) => {
    const machine = new Programs(way).add('a1 a2', check ? { check } : {});
    const refusals = [machine.change('a2', drain), machine.change('a1', ofRun('r')), machine.maintain('a2', true)];
    for (const refusal of refusals) expect(refusal).toMatch(/none would remain.*count as one instance/);
  });

  test('a new release of the only process is no second process', () => {
    const release = (version: string) => ({ Tags: ['public', `version=${version}`], Meta: { version, team: 'shop' } });
    const machine = new Programs(way).add('a1', release('1.0.0')).add('a2', release('1.1.0'));
    expect(machine.change('a2', ofRun('r'))).toContain('none would remain');
  });

  test('the ids of another process count once', () => {
    const machine = new Programs(way).add('a1 b1 b2');
    expect(machine.change('a1', { ...drain, min_up: 2 })).toContain('needs 2 instances');
    if (way === 'an agent') expect(machine.setNode({ ...drain, min_up: 2 }, 'a')).toContain('needs 2 instances');
  });

  test('a plain drain covers the earlier ids, and the undo of any id ends it', () => {
    const machine = new Programs(way).add('a1 a2 b1');
    machine.change('a2', drain);
    expect(machine.drained).toBe('a1 a2');
    machine.change('a1', undo);
    expect(machine.drained).toBe('');
  });

  test('a plain drain ends when its id deregisters', () => {
    const machine = new Programs(way).add('a1 a2 b1');
    machine.change('a2', drain);
    machine.stop('a2');
    expect(machine.add('a3').drained).toBe('');
    machine.change('a3', drain);
    machine.stop('a1');
    expect(machine.drained).toBe('a3');
  });

  test('a maintenance covers all ids until the last one ends', () => {
    const machine = new Programs(way).add('a1 a2 b1');
    machine.maintain('a2', true);
    expect(machine.drained).toBe('a1 a2');
    expect(machine.maintain('b1', true)).toContain('none would remain');
    if (way === 'an agent') {
      machine.maintain('a1', true);
      machine.maintain('a1', false);
      expect(machine.drained).toBe('a1 a2');
    }
    machine.maintain('a2', false);
    expect(machine.listed.map(({ maintenance }) => maintenance)).toEqual([undefined, undefined, undefined]);
  });

  test('as in Consul, a program that has begun a maintenance before its stop gets traffic under its next id', () => {
    const machine = new Programs(way).add('a1 a2 b1');
    machine.maintain('a2', true);
    expect(machine.add('a3').drained).toBe('a1 a2');
    expect(machine.change('b1', drain)).toBe('accepted');
    machine.stop('a2');
    expect(machine.drained).toBe('b1');
  });

  test.each([[[]], [['a2']], [['a1', 'a2']]])(
    'a restart covers the new id if %j deregister, and ends for all',
    (stopped) => {
      const machine = new Programs(way).add('a1 a2 b1');
      machine.change('a2', ofRun('r'));
      expect(machine.change('a1', ofRun('rival'))).toContain('Another run');
      for (const id of stopped) machine.stop(id);
      machine.add('a3');
      expect(machine.change('b1', ofRun('next'))).toContain('none would remain');
      machine.change('a2', endOf('r'));
      expect([machine.add('a4').drained, [...machine.state.drainedTombstones('web')]]).toEqual(['', []]);
    },
  );

  test('the repair of a crash loop gets its turn, although the newest id has just failed', () => {
    const failing = { check: 'http://localhost/', status: 'critical' } as const;
    const machine = new Programs(way).add('a1', failing);
    machine.wallMs += 60_000;
    expect(machine.add('a2', failing).change('a2', ofRun('r'))).toBe('accepted');
  });

  test('no sequence of starts and restarts takes the last process, or leaves a drained one in use', () => {
    for (let seed = 1; seed <= 5; seed++) {
      const random = new SimulatedRandom(`processes ${seed}`);
      const machine = new Programs(way).add('a0 b0 c0');
      const ids = ['a0', 'b0', 'c0'];
      const drainedNodes = new Set<string>();
      for (let step = 1; step < 20; step++) {
        const id = random.pick(ids);
        const node = id.charAt(0);
        const action = random.pick(['start', 'drain', 'drain', 'undo']);
        if (action === 'start') {
          ids.push(node + step);
          machine.add(node + step);
        } else if (action === 'undo') {
          machine.change(id, undo);
          drainedNodes.delete(node);
        } else if (drainedNodes.has(node) || drainedNodes.size < 2) {
          expect(machine.change(id, ofRun(node))).toBe('accepted');
          drainedNodes.add(node);
        } else expect(machine.change(id, ofRun(node))).toContain('none would remain');
        expect(machine.drained).toBe(ids.filter((each) => drainedNodes.has(each.charAt(0))).join(' '));
      }
    }
  });
});

test('the stored maintenance of an earlier id does not drain its successor after a restore', () => {
  const machine = new Programs('an agent').add('a2 b1');
  machine.addUnconfirmed('a1', { maintenance: 'stopping' });
  expect([machine.maintain('a1', true), machine.drained]).toEqual(['accepted', 'a1']);
});

test('the ids of an agent that does not compare them count and drain apart, until a newer agent marks one', () => {
  const machine = Object.assign(new Programs('an agent'), { comparesIds: false }).add('a1 a2');
  expect(shortfallOf(machine.listed.map(newRecord), [keyOf('a2')])).toBeNull();
  expect([machine.change('a2', ofRun('r')), machine.drained]).toEqual(['accepted', 'a2']);
  expect(machine.add('a1').drained).toBe('a2');
  machine.change('a2', endOf('r'));
  machine.comparesIds = true;
  expect(machine.add('a2').change('a2', ofRun('next'))).toContain('none would remain');
});

test('the records of a host agent give the verdict of the registry', () => {
  const records = new Programs('an agent').add('a1 a2', { check: 'http://localhost/' }).listed.map(newRecord);
  expect(shortfallOf(records, [keyOf('a2')])).toMatchObject({ instances: 1, impossible: true, has_earlier_ids: true });
});
