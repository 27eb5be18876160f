import { describe, expect, test } from 'vitest';
import { shortfallOf } from '../../../../src/shared/replicated/drains/guard.ts';
import { levelFor } from '../../../../src/shared/replicated/feature-levels.ts';
import type { Instance } from '../../../../src/shared/replicated/machine.ts';
import type { Metadata } from '../../../../src/shared/replicated/records.ts';
import { newRecord } from '../../../../src/state/registry/catalog/views.ts';
import { SeededRandom } from '../../../consensus/transport/random-messages.ts';
import { registration } from '../../../harness/machine-driver.ts';
import { isLongRun } from '../../../long-run.ts';
import { DrainDriver, endOf, ofRun } from './drain-driver.ts';

const balancer = 99;
const served = { manifest_served_as: 'web' };
const [drain, undo] = [{ draining: true }, { draining: false }];

/** It begins without instances, and each of its steps takes a second. The minimum is 2. */
class Servers extends DrainDriver {
  constructor(featureLevel = levelFor.servers) {
    super(featureLevel);
    this.stop('web-1', 'web-2', 'web-3');
  }

  add(host: number, ids: readonly string[], metadata: Metadata = {}): void {
    for (const id of ids) {
      this.wallMs += 1_000;
      const interfaces = { REST: `http://192.0.2.${host}:80` };
      const added = { ...registration('web', id, { min_up: 2, ...metadata }), interfaces };
      this.apply({ type: 'register', registration: added, validateDependencies: false });
    }
  }

  workers(host: number, server: string, ...ids: string[]): void {
    this.add(host, ids, { ...served, min_up: 4, manifest_server: server });
  }

  beat(...ids: string[]): void {
    this.wallMs += 1_000;
    this.apply({ type: 'heartbeats', leaseIds: ids.map((id) => this.web(id).leaseId) });
  }

  stop(...ids: string[]): void {
    for (const id of ids) this.apply({ type: 'deregister', name: 'web', id, leaseId: null });
  }

  get listed(): Instance[] {
    return [...(this.state.catalog.service('web')?.headers() ?? [])].map(({ registration }) =>
      this.web(registration.id),
    );
  }

  get drained(): string[] {
    return this.listed.flatMap(({ registration: { id } }) => (this.drains(id) ? id : [])).sort();
  }
}

/** The servers a, b and c have two workers each, and the minimum of 4 lets one server leave. */
function withWorkers(featureLevel?: number, hostOf = (at: number) => at + 1): Servers {
  const machine = new Servers(featureLevel);
  for (const [at, server] of ['a', 'b', 'c'].entries()) machine.workers(hostOf(at), server, `${server}1`, `${server}2`);
  machine.beat('a1', 'a2', 'b1', 'b2', 'c1', 'c2');
  return machine;
}

describe('instances behind a load balancer', () => {
  test.each([
    ['have only just registered', {}, []],
    ['have sent heartbeats', {}, ['a', 'b', 'c']],
    ['advertise its address with the mark of serve', served, ['a', 'b', 'c']],
  ])('drain one by one if they %s', (_title, metadata, beating) => {
    const machine = new Servers();
    machine.add(balancer, ['a', 'b', 'c'], metadata);
    machine.beat(...beating);
    expect(machine.set('c', drain)).toBe('accepted');
    expect(machine.drained).toEqual(['c']);
    expect(machine.set('a', drain)).toContain('only b would remain');
  });

  test('count beside a peer that has registered since their last heartbeat', () => {
    const machine = new Servers();
    machine.add(balancer, ['a', 'b']);
    machine.beat('a', 'b');
    machine.add(balancer, ['c']);
    expect(machine.set('c', drain)).toBe('accepted');
  });

  test('count beside a new peer that drains itself before its first heartbeat', () => {
    const machine = new Servers();
    machine.add(balancer, ['a'], { min_up: 1 });
    machine.beat('a');
    machine.add(balancer, ['b'], { min_up: 1 });
    expect(machine.set('b', drain)).toBe('accepted');
  });

  test('are separate servers if they have workers, and inherit no restart from each other', () => {
    const machine = withWorkers(levelFor.servers, () => balancer);
    expect(machine.set('a1', ofRun('first'))).toBe('accepted');
    machine.workers(balancer, 'b', 'b3');
    machine.workers(balancer, 'd', 'd1');
    expect(machine.drained).toEqual(['a1', 'a2']);
  });
});

describe('a dead id', () => {
  function afterKill(featureLevel?: number): Servers {
    const machine = new Servers(featureLevel);
    machine.add(1, ['a-100']);
    machine.add(2, ['b']);
    machine.beat('a-100', 'b');
    machine.add(1, ['a-101']);
    machine.beat('a-101');
    return machine;
  }

  test('does not count beside its successor, and its own drain passes', () => {
    const machine = afterKill();
    const { result } = machine.apply({ type: 'set-maintenance', name: 'web', id: 'b', draining: true });
    const details = { counting: ['a-101'], not_counting: [{ id: 'a-100', why: 'replaced' }], retry_in: 2 };
    expect(result).toMatchObject({ details });
    expect(shortfallOf(machine.listed.map(newRecord), ['b'])).toMatchObject(details);
    expect(machine.set('a-101', drain)).toContain('a-100 has been silent since another instance took its address.');
    expect(machine.set('a-100', drain)).toBe('accepted');
  });

  test('counts again as soon as a heartbeat shows that it is a peer', () => {
    const machine = afterKill();
    machine.beat('a-100');
    expect(machine.set('b', drain)).toBe('accepted');
  });

  test('does not count from the moment at which `serve` has taken its address', () => {
    const machine = new Servers();
    machine.add(1, ['a-100'], served);
    machine.add(2, ['b']);
    machine.beat('a-100');
    machine.add(1, ['a-101'], served);
    expect(machine.set('b', drain)).toContain('only a-101 would remain');
  });

  test('of a worker does not count beside the workers of the next server at its address', () => {
    const machine = withWorkers();
    machine.stop('c1', 'c2');
    machine.workers(1, 'new', 'a3', 'a4');
    expect(machine.set('b1', drain)).toContain('only a3 and a4 would remain');
  });

  test('counts below the level', () => {
    expect(afterKill(levelFor.servers - 1).set('b', drain)).toBe('accepted');
  });
});

describe('three machines with four workers each, and a minimum of 8', () => {
  const idsOn = (host: number, life: string) => [1, 2, 3, 4].map((worker) => `${life}-${host}-${worker}`);

  describe.each([
    ['that names their server', true],
    ['of release 0.6.0', false],
  ])('with a library %s', (_title, namesServer) => {
    const start = (machine: Servers, host: number, life: string) =>
      machine.add(host, idsOn(host, life), { ...served, min_up: 8, ...(namesServer && { manifest_server: life }) });

    test.each([levelFor.servers - 1, levelFor.servers])('roll out machine by machine at level %i', (level) => {
      const machine = new Servers(level);
      for (const host of [1, 2, 3]) start(machine, host, 'old');
      for (const host of [1, 2, 3]) {
        for (const id of idsOn(host, 'old')) expect(machine.set(id, drain)).toBe('accepted');
        const next = host < 3 ? `old-${host + 1}-1` : 'new-1-1';
        expect(machine.set(next, drain)).toContain('needs 8 instances');
        machine.stop(...idsOn(host, 'old'));
        start(machine, host, 'new');
        // The first heartbeats come in any order.
        machine.beat(`new-${host}-4`);
      }
      expect(machine.drained).toEqual([]);
    });
  });
});

describe('the workers of one server', () => {
  test('leave and return together', () => {
    const machine = withWorkers();
    expect(machine.set('a2', { ...drain, weight: 5 })).toBe('accepted');
    expect(machine.drained).toEqual(['a1', 'a2']);
    expect(['a1', 'a2'].map((id) => machine.web(id).maintenance?.weight)).toEqual([100, 5]);
    expect(machine.set('b1', drain)).toContain('only c1 and c2 would remain. All workers of a server leave together.');
    machine.set('a1', undo);
    expect(machine.drained).toEqual([]);
  });

  test('are separate instances below the level', () => {
    const machine = withWorkers(levelFor.servers - 1);
    for (const id of ['a1', 'b1']) expect(machine.set(id, ofRun(id))).toBe('accepted');
    machine.workers(1, 'a', 'a3');
    expect(machine.drained).toEqual(['a1', 'b1']);
  });

  test('do not include an instance that has copied their metadata', () => {
    const machine = withWorkers();
    machine.workers(7, 'a', 'elsewhere');
    machine.add(1, ['staged'], { manifest_server: 'a', environment: 'staging' });
    machine.set('a1', drain);
    expect(machine.drained).toEqual(['a1', 'a2']);
  });

  /** Each step drains a worker (!), stops it (-), or starts one (+). */
  test.each([
    ['outlasts the other workers', '!a1 -a2 +a3', 'a1 a3'],
    ['ends when its worker leaves', '!a1 +a3 -a1', ''],
    ['lasts while one of the named workers is left', '!a1 !a2 -a1 +a3', 'a2 a3'],
    ['ends with a reload of all named workers', '!a1 !a2 +a3 -a1 +a4 -a2', ''],
    ['ends with a reload in which each worker drains itself', '+a3 !a1 -a1 +a4 !a2 -a2', ''],
  ])('share a plain drain that %s', (_title, steps, drained) => {
    const machine = withWorkers();
    for (const step of steps.split(' ')) {
      const id = step.slice(1);
      if (step[0] === '!') expect(machine.set(id, drain)).toBe('accepted');
      else if (step[0] === '-') machine.stop(id);
      else machine.workers(1, 'a', id);
    }
    expect(machine.drained.join(' ')).toBe(drained);
  });

  test.each([
    ['alone', ['a1'], []],
    ['with the whole server', ['a1', 'a2'], ['a2']],
  ])('know whether the worker that a plain drain has named has fallen silent %s', (_title, silent, drained) => {
    const machine = withWorkers();
    machine.set('a1', drain);
    for (const id of silent) machine.expire(machine.web(id).leaseId, 'unhealthy');
    machine.expire(machine.web('a1').leaseId, 'removed');
    expect(machine.drained).toEqual(drained);
  });

  test.each([
    ['keep a plain drain from before their restart', [drain, ofRun('run')], ['a2', 'a3']],
    ['lose the drain that a worker has given itself during their restart', [ofRun('run'), drain], []],
  ])('%s', (_title, commands, drained) => {
    const machine = withWorkers();
    for (const command of commands) machine.set('a1', command);
    machine.workers(1, 'a', 'a3');
    machine.stop('a1');
    machine.set('a3', endOf('run'));
    expect(machine.drained).toEqual(drained);
  });

  test('cannot be restarted by two runs, and make the restart of another server wait', () => {
    const machine = withWorkers();
    machine.set('a1', ofRun('first'));
    expect(machine.set('a2', ofRun('second'))).toContain('Another run');
    expect(machine.set('b1', ofRun('third'))).toContain('only c1 and c2 would remain');
  });

  /** Each step stops a worker (-), or starts one with the same primary (+) or with a new one (*). */
  test.each([
    ['a stop and a start', '-a1 -a2 *a3 *a4'],
    ['a start with more workers', '-a1 -a2 *a3 *a4 *a5'],
    ['a start with fewer workers', '-a1 -a2 *a3'],
    ['a start with fixed ids and a further worker', '-a1 -a2 *a2 *a3 *a1'],
    ['a reload', '+a3 -a1 +a4 -a2'],
    ['a reload that stops first', '-a1 +a3 -a2 +a4'],
    ['a kill', '*a3 *a4'],
    ['a kill with fixed ids', '*a3 *a1 *a2'],
    ['a kill of only the workers', '+a3 +a4'],
  ])('stay drained through %s, until the run ends', (_title, steps) => {
    const machine = withWorkers();
    machine.set('a1', ofRun('run'));
    const started: string[] = [];
    for (const step of steps.split(' ')) {
      const id = step.slice(1);
      if (step[0] === '-') machine.stop(id);
      else machine.workers(1, step[0] === '+' ? 'a' : 'new', id);
      if (step[0] !== '-') started.push(id);
      expect(machine.set('a1', ofRun('run', { step: 'renew' }))).toBe('accepted');
      expect(machine.drained).toEqual(expect.arrayContaining(started));
      expect(machine.set('b1', ofRun('other'))).toContain('only c1 and c2 would remain');
    }
    machine.set(started.at(-1) ?? '', endOf('run'));
    expect(started.filter((id) => machine.drains(id))).toEqual([]);
    expect([...machine.state.drainedTombstones('web')]).toEqual([]);
    expect(machine.set('b1', ofRun('other'))).toMatch(started.length > 1 ? 'accepted' : 'only a3, c1 and c2');
  });

  test('are all taken over by the run that repairs them', () => {
    const machine = withWorkers();
    machine.set('a1', ofRun('failed'));
    machine.stop('a1', 'a2');
    machine.set('a1', ofRun('failed', { step: 'abandon' }));
    expect(machine.set('a2', ofRun('repair'))).toBe('accepted');
    machine.workers(1, 'new', 'a3', 'a4');
    expect(machine.drained).toEqual(['a3', 'a4']);
    machine.set('a4', endOf('repair'));
    machine.workers(1, 'new', 'a1');
    expect(machine.drained).toEqual([]);
  });
});

test.each(Array.from({ length: isLongRun ? 100 : 4 }, (_, seed) => seed + 1))(
  'on the random day %i, workers drain together, and no drain leaves fewer living workers in use than the minimum',
  (seed) => {
    const random = new SeededRandom(seed);
    const machine = new Servers();
    const hostAt = (address: number) => ({ address, primary: 0, living: [] as string[] });
    const hosts = [hostAt(1), hostAt(2), hostAt(3), hostAt(4)] as const;
    const minimum = 1 + random.integer(6);
    const inUse = () => hosts.flatMap(({ living }) => living.filter((id) => !machine.drains(id)));
    for (let step = 1; step <= 80; step++) {
      const host = random.oneOf(hosts);
      const { address, living } = host;
      const action = living.length === 0 ? 'start' : random.oneOf(['start', 'stop', 'kill', 'beat', 'set', 'set']);
      if (action === 'kill') Object.assign(host, { primary: step, living: [] });
      if (action === 'start' || action === 'kill') {
        machine.add(address, [`w${step}`], { ...served, min_up: minimum, manifest_server: `${host.primary}` });
        machine.beat(`w${step}`);
        host.living.push(`w${step}`);
      } else if (action === 'beat') machine.beat(...living);
      // Without its successor, a killed process would count again until its heartbeats are overdue.
      else if (action === 'stop' && (living.length > 1 || host.primary === 0)) machine.stop(...living.splice(0, 1));
      else if (action === 'set') {
        const before = inUse().length;
        machine.set(
          living[random.integer(living.length)] ?? '',
          random.oneOf([drain, undo, ofRun(`run-${address}`), endOf(`run-${address}`)]),
        );
        expect(inUse().length).toBeGreaterThanOrEqual(Math.min(before, minimum));
      }
      for (const each of hosts) expect(new Set(each.living.map((id) => machine.drains(id))).size).toBeLessThan(2);
    }
  },
);
