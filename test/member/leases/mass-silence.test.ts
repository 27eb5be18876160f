import { describe, expect, test } from 'vitest';
import { toHostedRegistration } from '../../../src/shared/consul/hosted-registration.ts';
import { nodeInstanceKey } from '../../../src/shared/replicated/consul/node-instance-key.ts';
import { latestLevel } from '../../../src/shared/replicated/feature-levels.ts';
import type { Registration } from '../../../src/shared/replicated/records.ts';
import { instanceOf } from '../../../src/state/registry/catalog/packed-registration.ts';
import { toRecord } from '../../../src/state/registry/catalog/views.ts';
import { registration } from '../../harness/machine-driver.ts';
import { claimCommand, sessionRequest } from '../../state/registry/locks/lock-commands.ts';
import { lockStep } from '../../state/registry/locks/lock-driver.ts';
import { LeaseWorld } from './lease-world.ts';

const upTo = (count: number): number[] => Array.from({ length: count }, (_, at) => at);

/** Each host has an instance of `svc` with the default times, and can also have an agent with the service `db`. */
class Hosts extends LeaseWorld {
  readonly #leases: { readonly host: number; readonly leaseId: number }[] = [];

  constructor(graceSeconds: number, count = 6) {
    super(graceSeconds);
    this.append({ type: 'raise-level', featureLevel: latestLevel });
    for (const host of upTo(count)) this.add(host, { ...registration('svc', `i${host}`), candidate: true });
  }

  /** Registers an instance that sends no heartbeat by itself, and returns its lease. */
  place(address: string, given: Registration): number {
    const placed = { ...given, interfaces: { REST: `http://${address}` } };
    this.append({ type: 'register', registration: placed, validateDependencies: false });
    return this.state.catalog.leaseIdOf(given.name, given.id) ?? 0;
  }

  /** Registers an instance, which sends its first heartbeat at once. */
  add(host: number, given: Registration, sender = host): void {
    const leaseId = this.place(`h${host}:80`, given);
    this.#leases.push({ host: sender, leaseId });
    this.wallMs++;
    this.heartbeat(leaseId);
  }

  addAgent(host: number): void {
    const node = { name: `node-${host}`, address: `h${host}`, meta: {}, version: '1.0.0' };
    for (const service of [null, { Name: 'db', Port: 80 }]) {
      const { body, own } = toHostedRegistration({ node, service, checks: [], maintenance: null });
      this.add(host, { ...registration(body.name, body.id, body.metadata), ...own });
    }
  }

  /** Lets time pass, in which only these hosts send heartbeats. */
  hear(hosts: readonly number[], seconds: number): void {
    const leaseIds = this.#leases.filter(({ host }) => hosts.includes(host)).map(({ leaseId }) => leaseId);
    for (let left = seconds; left > 0; left--) {
      this.pass(1_000);
      this.heartbeat(...leaseIds);
    }
  }

  /** Counts the instances of a service by their state. */
  states(service = 'svc'): Record<string, number> {
    const counts: Record<string, number> = {};
    for (const { status, presumed } of [...this.state.catalog.byService([service])].map((row) =>
      toRecord(instanceOf(row)),
    )) {
      const word = presumed ? `presumed ${presumed}` : status;
      counts[word] = (counts[word] ?? 0) + 1;
    }
    return counts;
  }

  get silences(): string[] {
    return this.state.clusterEvents().flatMap(({ type, text }) => (type.startsWith('mass_silence') ? text : []));
  }
}

test.each([1, 6, 2_500])(
  'without a grace, %i silent instances are unhealthy after 30 s and gone after 60 s',
  (count) => {
    const hosts = new Hosts(0, count);
    const states = [29_900, 500, 29_500, 500].map((ms) => {
      hosts.pass(ms);
      return hosts.states();
    });
    expect(states).toEqual([{ up: count }, { unhealthy: count }, { unhealthy: count }, {}]);
    expect(hosts.silences).toEqual(count > 1 ? [expect.stringContaining(`${count} of ${count} hosts`)] : []);
  },
);

test.each([
  ['on one host', () => '10.0.0.1', true],
  ['on loopback', () => '127.0.0.1', true],
  ['on many hosts that have never sent a heartbeat', (at: number) => `10.0.0.${at}`, false],
])('despite the grace, instances %s are unhealthy after 30 s and gone after 60 s', (_, hostAt, sendsHeartbeat) => {
  const hosts = new Hosts(600, 0);
  const leaseIds = upTo(50).map((at) => hosts.place(`${hostAt(at)}:${9_000 + at}`, registration('svc', `i${at}`)));
  if (sendsHeartbeat) {
    hosts.pass(10_000);
    hosts.heartbeat(...leaseIds);
  }
  const states = [29_900, 500, 29_500, 500].map((ms) => {
    hosts.pass(ms);
    return hosts.states();
  });
  expect([states, hosts.silences]).toEqual([[{ up: 50 }, { unhealthy: 50 }, { unhealthy: 50 }, {}], []]);
});

test('a host that registered just before a mass silence shares its grace', () => {
  const hosts = new Hosts(600);
  hosts.place('new:80', registration('svc', 'new'));
  hosts.hear([], 61);
  expect(hosts.states()).toEqual({ 'presumed up': 7 });
});

test.each([
  [5, 5, 'presumed up'],
  [8, 10, 'presumed up'],
  [2_500, 2_500, 'presumed up'],
  [4, 4, 'unhealthy'],
  [7, 9, 'unhealthy'],
])('if %i of %i hosts fall silent, their instances are %s', (silent, count, state) => {
  const hosts = new Hosts(600, count);
  hosts.hear(upTo(count - silent), 31);
  expect(hosts.states()[state]).toBe(silent);
});

test('hosts that died one after another are no mass silence, even after a restart of the registry', () => {
  const hosts = new Hosts(600, 0);
  for (const host of upTo(7)) hosts.addAgent(host);
  for (const living of [5, 3, 1]) hosts.hear(upTo(living), 40);
  hosts.lead(true);
  hosts.hear([0], 40);
  expect([hosts.states('db'), hosts.silences]).toEqual([{ up: 1, unhealthy: 6 }, []]);
});

test('an instance that dies on a host which still sends heartbeats expires as usual', () => {
  const hosts = new Hosts(600);
  hosts.add(0, registration('svc', 'dead'), -1);
  hosts.hear([0], 31);
  expect(hosts.states()).toEqual({ up: 1, unhealthy: 1, 'presumed up': 5 });
});

test.each([
  [6, 2, { up: 2, unhealthy: 1, 'presumed up': 6 }],
  [20, 2, { up: 2, unhealthy: 1, 'presumed up': 20 }],
  [6, 0, { 'presumed up': 9 }],
])('three hosts replace %i silent ones, and %i of them keep sending heartbeats: %o', (count, living, states) => {
  const hosts = new Hosts(600, count);
  hosts.hear([], 60);
  const added = upTo(3).map((at) => count + at);
  for (const host of added) hosts.add(host, registration('svc', `i${host}`));
  hosts.hear(added, 20);
  hosts.hear(added.slice(0, living), 32);
  expect(hosts.states()).toEqual(states);
});

test.each([false, true])('the grace ends on time under a new leader (cold start: %s)', (isCold) => {
  const hosts = new Hosts(200);
  hosts.addAgent(0);
  hosts.hear([], 100);
  hosts.lead(isCold);
  hosts.hear([], 113);
  expect([hosts.states(), hosts.states('db')]).toEqual([{ 'presumed up': 6 }, { 'presumed up': 1 }]);
  hosts.hear([], 6);
  expect([hosts.states(), hosts.states('db')]).toEqual([{}, { unhealthy: 1 }]);
  hosts.hear([], 1_000);
  expect(hosts.silences.slice(1)).toEqual([expect.stringContaining('stopped waiting for 6 of 6 hosts')]);
});

test('the grace marks the instances that only it keeps, also if the registry restarts before or during it', () => {
  const hosts = new Hosts(600);
  hosts.addAgent(0);
  const markedAfter = (heard: readonly number[], seconds: number) => {
    hosts.hear(heard, seconds);
    const records = [...hosts.state.catalog.byService(['svc', 'db'])].map((row) => toRecord(instanceOf(row)));
    expect(records.filter(({ status, presumed }) => (presumed ?? status) !== 'up')).toEqual([]);
    return records.filter(({ in_grace }) => in_grace).length;
  };
  hosts.lead(true);
  expect([markedAfter([], 5), markedAfter([], 30)]).toEqual([0, 7]);
  hosts.lead(true);
  expect([markedAfter([], 5), markedAfter([], 30), markedAfter(upTo(6), 1)]).toEqual([0, 7, 0]);
});

test.each([20, 120])('when most hosts are back after %i s, the others get their unhealthy_after', (seconds) => {
  const hosts = new Hosts(600);
  hosts.addAgent(0);
  hosts.hear([], seconds);
  hosts.hear(upTo(4), 30);
  expect([hosts.states(), hosts.states('db')]).toEqual([{ up: 4, 'presumed up': 2 }, { up: 1 }]);
  hosts.hear(upTo(4), 4);
  expect(hosts.states()['presumed up']).toBeUndefined();
  expect(hosts.silences.slice(1)).toEqual([expect.stringContaining('most hosts sent heartbeats again')]);
});

describe.each([0, 600])('with a grace of %i s', (grace) => {
  test.each([false, true])(
    'a silent leader hands over after 30 s, and does not return as one (cold start: %s)',
    (isCold) => {
      const hosts = new Hosts(grace);
      if (isCold) hosts.lead(true);
      const leadersAfter = (heard: readonly number[], seconds: number) => {
        hosts.hear(heard, seconds);
        return [...hosts.state.catalog.all()].flatMap((each) => (each.leaderToken ? each.registration.id : []));
      };
      expect([leadersAfter([5], 29), leadersAfter([5], 2), leadersAfter(upTo(6), 2)]).toEqual([['i0'], ['i5'], ['i5']]);
    },
  );

  test('claims and sessions end on time, and a node that had a lock gets no traffic', () => {
    const hosts = new Hosts(grace);
    for (const host of upTo(6)) hosts.addAgent(host);
    hosts.append(claimCommand('a', { ttl: 20 }));
    // The first and the last session end with their nodes, and the others before and after them. The last has no lock.
    for (const [host, lifeMs] of [null, 10_000, 20_000, null].entries()) {
      const node = `node-${host}`;
      const checks = lifeMs ? [] : [{ ...nodeInstanceKey(node), check: 'serfHealth', shownId: 'serfHealth' }];
      hosts.append({ type: 'create-session', session: sessionRequest(node, { node, lifeMs, checks }), maxBytes: 1e6 });
      if (host < 3)
        hosts.append({ type: 'transact-keys', operations: [lockStep(node, node)], quota: { keys: 9, bytes: 1e6 } });
    }
    const leases = [14, 2, 3, 2].map((seconds) => {
      hosts.hear([], seconds);
      return hosts.state.bareLeases.size;
    });
    expect(leases).toEqual([4, 2, 2, 0]);
    expect(hosts.states('db')).toEqual(grace ? { unhealthy: 3, 'presumed up': 3 } : { unhealthy: 6 });
  });
});

describe.each([false, true])('under a leader that is elected just after a lock ended (cold start: %s)', (isCold) => {
  test.each([
    ['a silent node gets no traffic', [], { unhealthy: 1, 'presumed up': 5 }],
    ['a node that was heard afterwards keeps its traffic', upTo(6), { 'presumed up': 6 }],
  ])('%s', (_, heard, states) => {
    const hosts = new Hosts(600);
    for (const host of upTo(6)) hosts.addAgent(host);
    const session = sessionRequest('primary', { node: 'Node-0', lifeMs: 10_000, checks: [] });
    hosts.append({ type: 'create-session', session, maxBytes: 1e6 });
    hosts.append({
      type: 'transact-keys',
      operations: [lockStep('primary', 'primary')],
      quota: { keys: 9, bytes: 1e6 },
    });
    hosts.hear(heard, 12);
    expect(hosts.state.bareLeases.size).toBe(0);
    hosts.lead(isCold);
    hosts.hear([], 90);
    expect(hosts.states('db')).toEqual(states);
  });
});

test('the end of a large preview is no mass silence, but a preview shares one with other hosts', () => {
  const silencesWhile = (heard: readonly number[]) => {
    const hosts = new Hosts(300, 1);
    for (const host of upTo(6))
      hosts.add(host + 1, registration('web', `i${host}`, { environment: 'pr-1-on-staging' }));
    hosts.hear(heard, 35);
    return [hosts.silences.length, hosts.states('web')];
  };
  expect(silencesWhile([0])).toEqual([0, { unhealthy: 6 }]);
  expect(silencesWhile([])).toEqual([1, { 'presumed up': 6 }]);
});
