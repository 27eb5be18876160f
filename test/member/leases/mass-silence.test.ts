import { describe, expect, test } from 'vitest';
import { toHostedRegistration } from '../../../src/shared/consul/hosted-registration.ts';
import { nodeInstanceKey } from '../../../src/shared/replicated/consul/node-instance-key.ts';
import { latestLevel } from '../../../src/shared/replicated/feature-levels.ts';
import type { Registration } from '../../../src/shared/replicated/records.ts';
import { instanceOf } from '../../../src/state/registry/catalog/packed-registration.ts';
import { toRecord } from '../../../src/state/registry/catalog/views.ts';
import { registration } from '../../harness/machine-driver.ts';
import { isLongRun } from '../../long-run.ts';
import { SimulatedRandom } from '../../simulation/random.ts';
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

  /** The ids that DNS and xDS would return for a name without another instance. */
  lastIds(service = 'svc'): string[] {
    return [...(this.state.rosters.lastAddresses.of(service)?.keys() ?? [])].sort();
  }

  /** Writes what a leader of 0.9.0 wrote when the heartbeats of all instances were overdue in a mass silence. */
  presumeAsReleased(): void {
    this.takesProposals = false;
    this.pass(31_000);
    this.append({ type: 'note-cluster', silence: { lasts: true, hosts: 6, silentHosts: 6, graceMs: 600_000 } });
    const items = Array.from(this.state.catalog.headers(), ({ leaseId, lastHeartbeatIndex: heartbeatIndex }) => {
      return { leaseId, heartbeatIndex, to: 'presumed' } as const;
    });
    this.append({ type: 'expire', term: this.raft.term, items });
    this.pass(60_000);
    this.append({ type: 'advance-clock' });
    this.takesProposals = true;
  }

  get silences(): string[] {
    return this.state.clusterEvents().flatMap(({ type, text }) => (type.startsWith('mass_silence') ? text : []));
  }
}

test.each([
  [1, 600],
  [6, 0],
  [6, 600],
  [2_500, 600],
])('%i silent instances are unhealthy after 30 s and gone after 60 s, with a grace of %i s', (count, grace) => {
  const hosts = new Hosts(grace, count);
  const states = [29_900, 900, 29_100, 900].map((ms) => {
    hosts.pass(ms);
    return hosts.states();
  });
  expect(states).toEqual([{ up: count }, { unhealthy: count }, { unhealthy: count }, {}]);
  expect(hosts.silences).toEqual(count > 1 ? [expect.stringContaining(`${count} of ${count} hosts`)] : []);
  expect(hosts.lastIds().length).toBe(count > 1 && grace > 0 ? count : 0);
});

test.each(upTo(isLongRun ? 300 : 12))('each instance keeps its own times, whoever else is silent (seed %i)', (seed) => {
  const random = new SimulatedRandom(`silence-${seed}`);
  const hosts = new Hosts(random.pick([0, 20, 600, 600]), 0);
  const hostCount = random.pick([1, 4, 5, 8, 30]);
  // Most hosts fall silent at one of two moments, and the others never do.
  const lastSeconds = upTo(hostCount).map(() => random.pick([5, 5, 5, 5, 5, 5, 17, Infinity]));
  const instances = upTo(hostCount * random.pick([1, 3])).map((at) => {
    const unhealthy_after = random.pick([9, 30, 30]);
    const ttl = { heartbeat_interval: unhealthy_after / 3, unhealthy_after, remove_after: random.pick([31, 60]) };
    hosts.add(at % hostCount, { ...registration('svc', `i${at}`), ttl });
    return { id: `i${at}`, ttl, lastSecond: lastSeconds[at % hostCount] ?? 0 };
  });
  for (let second = 1; second <= 80; second++) {
    if (random.chance(0.03)) hosts.lead();
    hosts.hear(
      upTo(hostCount).filter((host) => second <= (lastSeconds[host] ?? 0)),
      1,
    );
    for (const { id, ttl, lastSecond } of instances) {
      const after = (seconds: number) =>
        seconds >= ttl.remove_after ? 'gone' : seconds >= ttl.unhealthy_after ? 'unhealthy' : 'up';
      // A change needs some ticks to reach the log, so the state of the previous second is still right.
      const allowed = [after(second - lastSecond), after(second - lastSecond - 1)];
      expect(allowed, `${id} after ${second} s`).toContain(hosts.statusOf(id));
    }
  }
});

test('no instance becomes unhealthy while the beginning of its mass silence waits in the log', () => {
  const hosts = new Hosts(600);
  hosts.pass(29_900);
  hosts.commits = false;
  hosts.pass(200);
  expect(hosts.proposed.filter(({ type }) => type !== 'advance-clock')).toMatchObject([{ type: 'note-cluster' }]);
});

test.each([
  ['on one host', () => '10.0.0.1', true],
  ['on loopback', () => '127.0.0.1', true],
  ['on many hosts that have never sent a heartbeat', (at: number) => `10.0.0.${at}`, false],
])('instances %s cause no mass silence', (_, hostAt, sendsHeartbeat) => {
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

test('a host that registered just before a mass silence leaves a last address too', () => {
  const hosts = new Hosts(600);
  hosts.place('new:80', registration('svc', 'new'));
  hosts.hear([], 61);
  expect([hosts.states(), hosts.lastIds().length]).toEqual([{}, 7]);
});

test.each([
  [5, 5, 5],
  [8, 10, 8],
  [4, 4, 0],
  [7, 9, 0],
])('if %i of %i hosts fall silent, %i of them leave last addresses', (silent, count, kept) => {
  const hosts = new Hosts(600, count);
  hosts.hear(upTo(count - silent), 31);
  expect([hosts.states().unhealthy, hosts.lastIds().length]).toEqual([silent, kept]);
});

test('hosts that died one after another are no mass silence, even after a restart of the registry', () => {
  const hosts = new Hosts(600, 0);
  for (const host of upTo(7)) hosts.addAgent(host);
  for (const living of [5, 3, 1]) hosts.hear(upTo(living), 40);
  hosts.lead(true);
  hosts.hear([0], 40);
  expect([hosts.states('db'), hosts.silences]).toEqual([{ up: 1, unhealthy: 6 }, []]);
});

test.each([false, true])('the last addresses end on time under a new leader (cold start: %s)', (isCold) => {
  const hosts = new Hosts(200);
  hosts.addAgent(0);
  const counts = () => [hosts.lastIds().length, hosts.lastIds('db').length];
  hosts.hear([], 100);
  hosts.lead(isCold);
  hosts.hear([], 113);
  expect(counts()).toEqual([6, 1]);
  hosts.hear([], 6);
  expect([counts(), hosts.state.rosters.lastAddresses.takeEndedServices()]).toEqual([
    [0, 0],
    expect.arrayContaining(['svc', 'db']),
  ]);
  hosts.hear([], 1_000);
  expect(hosts.silences.slice(1)).toEqual([expect.stringContaining('stopped waiting for 6 of 6 hosts')]);
});

test('when most hosts are back, the addresses of the others last for 30 s', () => {
  const hosts = new Hosts(600);
  hosts.hear([], 40);
  hosts.hear(upTo(4), 30);
  expect(hosts.lastIds()).toEqual(['i4', 'i5']);
  hosts.hear(upTo(4), 4);
  expect([hosts.states(), hosts.lastIds()]).toEqual([{ up: 4 }, []]);
  expect(hosts.silences.slice(1)).toEqual([expect.stringContaining('most hosts sent heartbeats again')]);
});

test('a mass silence ends when the removed instances of most hosts have registered again', () => {
  const hosts = new Hosts(600);
  hosts.hear([], 180);
  for (const host of upTo(6)) hosts.add(host, registration('svc', `i${host}`));
  hosts.hear(upTo(6), 2);
  expect([hosts.states(), hosts.lastIds(), hosts.silences.length]).toEqual([{ up: 6 }, [], 2]);
});

test('the last addresses have a limit in bytes', () => {
  const hosts = new Hosts(600);
  hosts.hear([], 31);
  const metadata = { description: '€'.repeat(3_000) };
  const ttl = { heartbeat_interval: 1, unhealthy_after: 1, remove_after: 2 };
  for (const at of upTo(12_000)) hosts.place('h0:80', { ...registration('large', `i${at}`, metadata), ttl });
  hosts.hear([], 5);
  // Each text takes 6,000 bytes, and the manual states 64 MiB.
  expect(hosts.lastIds('large').length).toBeGreaterThan(3_000);
  expect(hosts.lastIds('large').length).toBeLessThan((64 * 2 ** 20) / 6_000);
});

describe('in the grace that a leader of 0.9.0 has begun', () => {
  function presumed(): Hosts {
    const hosts = new Hosts(600);
    hosts.addAgent(0);
    const checks = [{ ...nodeInstanceKey('node-0'), check: 'serfHealth', shownId: 'serfHealth' }];
    const session = sessionRequest('of-node', { node: 'node-0', lifeMs: null, checks });
    hosts.append({ type: 'create-session', session, maxBytes: 1e6 });
    hosts.presumeAsReleased();
    const states = [hosts.states(), hosts.states('db'), hosts.state.bareLeases.size];
    expect(states).toEqual([{ 'presumed up': 6 }, { 'presumed up': 1 }, 0]);
    return hosts;
  }

  test('an upgraded leader expires the instances, and the members keep their addresses', () => {
    const hosts = presumed();
    hosts.lead();
    hosts.hear([], 3);
    expect([hosts.states(), hosts.states('db')]).toEqual([{}, { unhealthy: 1 }]);
    expect([hosts.lastIds().length, hosts.lastIds('db').length]).toEqual([6, 1]);
  });

  test('a restart of all members gives the instances their usual times once more', () => {
    const hosts = presumed();
    hosts.lead(true);
    const states = [29, 2, 30].map((seconds) => {
      hosts.hear([], seconds);
      return hosts.states();
    });
    expect([states, hosts.lastIds().length]).toEqual([[{ 'presumed up': 6 }, { 'presumed unhealthy': 6 }, {}], 6]);
  });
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

  test('claims and sessions end on time', () => {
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
    expect(hosts.states('db')).toEqual({ unhealthy: 6 });
  });
});

test('the end of a large preview is no mass silence, but a preview shares one with other hosts', () => {
  const silencesWhile = (heard: readonly number[]) => {
    const hosts = new Hosts(300, 1);
    for (const host of upTo(6))
      hosts.add(host + 1, registration('web', `i${host}`, { environment: 'pr-1-on-staging' }));
    hosts.hear(heard, 35);
    return [hosts.silences.length, hosts.lastIds('web').length];
  };
  expect(silencesWhile([0])).toEqual([0, 0]);
  expect(silencesWhile([])).toEqual([1, 6]);
});
