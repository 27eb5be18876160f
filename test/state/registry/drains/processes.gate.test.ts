import { describe, expect, test } from 'vitest';
import { parseService } from '../../../../src/shared/consul/definitions.ts';
import { toHostedRegistration } from '../../../../src/shared/consul/hosted-registration.ts';
import { toRegistration } from '../../../../src/shared/consul/mapping.ts';
import { completeChecks } from '../../../../src/shared/model/checks/check-schemas.ts';
import { nativeId } from '../../../../src/shared/model/consul/native-names.ts';
import { shortfallOf } from '../../../../src/shared/model/drains/guard.ts';
import { processesLevel } from '../../../../src/shared/model/drains/processes.ts';
import type { Instance } from '../../../../src/shared/model/machine.ts';
import type { HostedCheck } from '../../../../src/shared/model/nodes/hosted.ts';
import type { Registration } from '../../../../src/shared/model/records.ts';
import { newRecord } from '../../../../src/state/registry/catalog/views.ts';

import { registration } from '../../../harness/machine-driver.ts';
import { SimulatedRandom } from '../../../simulation/random.ts';
import { DrainDriver, endOf, ofRun } from './drain-driver.ts';

const [drain, undo] = [{ draining: true }, { draining: false }];
const balancer = '192.0.2.99';

type Way = 'an agent' | 'a member';

/** How a registration differs from that of a program which has no check, and registers the address of its node. */
interface Variant {
  readonly Address?: string;
  readonly Port?: number;
  readonly Meta?: Readonly<Record<string, string>>;
  /** The target of an HTTP check, or `ttl`. */
  readonly check?: string;
  /** Whether the agent has other targets at this address. */
  readonly isMarked?: boolean;
  readonly status?: HostedCheck['status'];
  readonly maintenance?: string;
}

/** The first letter of an id names its node. The minimum is 1, and each registration takes a second. */
class Programs extends DrainDriver {
  readonly #way: Way;

  constructor(way: Way, featureLevel = processesLevel) {
    super(featureLevel);
    this.#way = way;
    for (const n of [1, 2, 3]) this.apply({ type: 'deregister', name: 'web', id: `web-${n}`, leaseId: null });
  }

  add(ids: string, variant: Variant = {}): this {
    for (const id of ids.split(' ')) {
      this.addUnconfirmed(id, variant);
      if (this.#way === 'an agent')
        this.apply({ type: 'heartbeats', leaseIds: this.listed.map((each) => each.leaseId) });
    }
    return this;
  }

  /** Registers an id, for which the agent has sent no heartbeat yet. */
  addUnconfirmed(id: string, variant: Variant): void {
    this.wallMs += 1_000;
    this.apply({ type: 'register', registration: this.#registrationOf(id, variant), validateDependencies: false });
  }

  stop(id: string): void {
    this.apply({ type: 'deregister', name: 'web', id: keyOf(id), leaseId: null });
  }

  change(id: string, update: Parameters<DrainDriver['set']>[1]): string {
    return this.set(keyOf(id), update);
  }

  maintain(id: string, draining: boolean): string {
    const isApart = draining || this.#way === 'an agent';
    const why = isApart ? { holder: 'maintenance', ...(draining && { reason: 'disk' }) } : {};
    return this.change(id, { draining, ...why });
  }

  get listed(): Instance[] {
    return [...(this.state.catalog.service('web')?.headers() ?? [])].map((each) => this.web(each.registration.id));
  }

  get drained(): string {
    const drained = this.listed.filter(({ maintenance }) => maintenance?.draining);
    return drained.map((each) => each.registration.compat?.consul.id).join(' ');
  }

  #registrationOf(id: string, { check, isMarked, status = 'passing', maintenance, ...given }: Variant): Registration {
    const node = { name: id.charAt(0), address: `192.0.2.${id.charCodeAt(0) - 96}`, meta: {}, version: '1.0.0' };
    const service = { Name: 'web', ID: id, Port: 80, ...given, Meta: { min_up: '1', ...given.Meta } };
    if (this.#way === 'an agent') {
      const pace = check === 'ttl' ? ({ kind: 'ttl', timeout: 1 } as const) : ({ kind: 'http', timeout: 2 } as const);
      const checks = check
        ? [{ id: `service:${id}`, name: '', notes: '', output: '', of_node: false, status, ...pace }]
        : [];
      const check_targets = isMarked ? check?.replace(/\W/g, '') : undefined;
      const { body, own } = toHostedRegistration({ node, service, checks, check_targets, maintenance });
      const { name, version, interfaces, metadata } = body;
      return { name, id: body.id, version, interfaces, metadata, ...own, permanent: true };
    }
    const Check = check && { Status: status, ...(check === 'ttl' ? { TTL: '10s' } : { HTTP: check, Interval: '1s' }) };
    const { body, compat } = toRegistration(parseService({ ...service, Check }, node.name, node.address));
    const { interfaces, metadata } = body;
    const plain = { ...registration('web', body.id), interfaces, metadata };
    return {
      ...plain,
      ...(check && { checks: completeChecks(body.checks ?? [], interfaces, plain.ttl) }),
      permanent: true,
      compat,
    };
  }
}

const keyOf = (id: string): string => nativeId(id.charAt(0), id);

describe.each<Way>(['an agent', 'a member'])('programs that register at %s', (way) => {
  const probing = (port: number) => ({ check: `http://localhost:${port}/`, isMarked: true });
  const marked = (manifest_server: string) => ({ Meta: { manifest_server } });

  test.each<[string, Variant, Variant, string?]>([
    ['nodes behind a load balancer', { Address: balancer }, { Address: balancer }, 'b1'],
    ['targets behind a local proxy', probing(8001), probing(8002)],
    ['ports', {}, { Port: 81 }],
    ['heartbeats of their own', { check: 'ttl' }, { check: 'ttl' }],
    ['marks of servers', marked('one'), marked('other')],
    ['processes without a port', { Port: 0 }, { Port: 0 }],
  ])('count and drain apart with different %s, as at the former level', (_title, first, second, other = 'a2') => {
    for (const level of [processesLevel - 1, processesLevel]) {
      const machine = new Programs(way, level).add('a1', first).add(other, second);
      expect(shortfallOf(machine.listed.map(newRecord), [keyOf('a1')])).toBeNull();
      expect([machine.change('a1', drain), machine.drained]).toEqual(['accepted', 'a1']);
      expect(machine.change(other, drain)).toContain('none would remain');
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
    const machine = new Programs(way, processesLevel - 1).add('a1 a2');
    expect([machine.maintain('a2', true), machine.change('a2', drain), machine.add('a3').drained]).toEqual([
      'accepted',
      'accepted',
      'a2',
    ]);
  });

  test.each([undefined, 'http://localhost/'])('the only process is not drained, with the check %s', (check) => {
    const machine = new Programs(way).add('a1 a2', check ? { check } : {});
    const refusals = [machine.change('a1', drain), machine.change('a2', ofRun('r')), machine.maintain('a2', true)];
    for (const refusal of refusals) expect(refusal).toMatch(/none would remain.*count as one instance/);
  });

  test('the ids of another process count once', () => {
    const machine = new Programs(way).add('a1 b1 b2');
    expect(machine.change('a1', { ...drain, min_up: 2 })).toContain('needs 2 instances');
    if (way === 'an agent') expect(machine.setNode({ ...drain, min_up: 2 }, 'a')).toContain('needs 2 instances');
  });

  test('a plain drain covers a new id, and the undo of any id ends it', () => {
    const machine = new Programs(way).add('a1 a2 b1');
    machine.change('a2', drain);
    expect(machine.add('a3').drained).toBe('a1 a2 a3');
    machine.change('a1', undo);
    expect(machine.drained).toBe('');
  });

  test('a plain drain ends when its id deregisters, unless a new id has taken it', () => {
    const machine = new Programs(way).add('a1 a2 b1');
    machine.change('a2', drain);
    machine.stop('a2');
    expect(machine.add('a3').drained).toBe('');
    machine.change('a3', drain);
    machine.add('a4');
    for (const id of ['a3', 'a1']) machine.stop(id);
    expect(machine.drained).toBe('a4');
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

  test('no sequence of starts and drains takes the last process, or leaves a drained one in use', () => {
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
          expect(machine.change(id, drain)).toBe('accepted');
          drainedNodes.add(node);
        } else expect(machine.change(id, drain)).toContain('none would remain');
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

test('the records of a host agent give the verdict of the registry', () => {
  const records = new Programs('an agent').add('a1 a2', { check: 'http://localhost/' }).listed.map(newRecord);
  expect(shortfallOf(records, [keyOf('a2')])).toMatchObject({ instances: 1, impossible: true, has_earlier_ids: true });
});
