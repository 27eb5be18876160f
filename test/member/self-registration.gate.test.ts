import { pino } from 'pino';
import { beforeEach, expect, test } from 'vitest';
import { SelfRegistration } from '../../src/member/self-registration.ts';
import type { RegistryService } from '../../src/shared/model/service.ts';
import { RegistryError } from '../../src/shared/replicated/errors.ts';
import { HandClock } from './hand-clock.ts';

const target = { name: 'manifest', id: 'manifest-n1' };

/** Takes every call down, and answers as the test says. */
class WatchedRegistry {
  readonly calls: string[] = [];
  readonly inputs: unknown[] = [];
  failure: unknown = null;
  /** That the next registration gets. */
  leaseId = 7;
  answers: (() => void)[] = [];
  /** True: a call ends when the test says so. */
  holds = false;

  #called(name: string, input: unknown): Promise<never> {
    this.calls.push(name);
    this.inputs.push(input);
    const { failure } = this;
    return new Promise((resolve, reject) => {
      const answer = () => (failure ? reject(failure) : resolve({ lease_id: this.leaseId } as never));
      if (this.holds) this.answers.push(answer);
      else answer();
    });
  }

  readonly service: RegistryService = {
    register: (input) => this.#called('register', input),
    heartbeat: (input) => this.#called('heartbeat', input),
    heartbeats: () => this.#called('heartbeats', null),
    deregister: (input) => this.#called('deregister', input),
    getInstances: () => this.#called('getInstances', null),
    update: (input) => this.#called('update', input),
    setMaintenance: (input) => this.#called('setMaintenance', input),
    setNodeMaintenance: (input) => this.#called('setNodeMaintenance', input),
    expect: (input) => this.#called('expect', input),
    reportCalls: (input) => this.#called('reportCalls', input),
    resign: (input) => this.#called('resign', input),
    list: () => this.#called('list', null),
    catalog: () => this.#called('catalog', null),
    history: () => this.#called('history', null),
    why: () => this.#called('why', null),
    search: () => this.#called('search', null),
    capabilities: () => this.#called('capabilities', null),
    dependencies: () => this.#called('dependencies', null),
    overview: () => this.#called('overview', null),
    watch: () => {
      throw new Error('A member does not watch itself.');
    },
  };
}

let clock: HandClock;
let registry: WatchedRegistry;

beforeEach(() => {
  clock = new HandClock();
  registry = new WatchedRegistry();
});

function starting(addresses = { restAddress: 'http://h:8500', grpcAddress: 'h:8502' }): SelfRegistration {
  const self = { nodeId: 'n1', version: '1.2.3', heartbeatIntervalMs: 10_000, ...addresses };
  const registration = new SelfRegistration(registry.service, self, clock, pino({ level: 'silent' }));
  registration.start();
  return registration;
}

test('a member lists itself as an instance of manifest with every API it has, and renews that', async () => {
  starting();
  expect(registry.inputs).toEqual([
    {
      ...target,
      version: '1.2.3',
      interfaces: { CLI: 'chora-manifest', REST: 'http://h:8500', gRPC: 'h:8502' },
      metadata: { description: 'Member of this registry', tags: ['core', 'registry'], metrics_path: '/v1/metrics' },
    },
  ]);
  await clock.pass(29_000, 1_000);
  expect(registry.calls).toEqual(['register', 'heartbeat', 'heartbeat']);
  expect(registry.inputs[2]).toEqual({ ...target, lease_id: 7 });
});

test('an API that is not served is not listed', () => {
  starting({ restAddress: '', grpcAddress: '' });
  expect(registry.inputs).toMatchObject([{ interfaces: { CLI: 'chora-manifest' } }]);
});

test('while there is no leader it tries again every second, and never throws', async () => {
  registry.failure = new RegistryError('service_unavailable', 'No leader.');
  starting();
  await clock.pass(3_500, 100);
  expect(registry.calls).toEqual(['register', 'register', 'register', 'register']);
  registry.failure = null;
  await clock.pass(15_000, 100);
  expect(registry.calls.slice(4)).toEqual(['register', 'heartbeat']);
});

test('a heartbeat that fails for a while is tried again; one for an instance that is gone brings a new registration', async () => {
  starting();
  await clock.pass(100);
  registry.failure = new RegistryError('outcome_unknown', 'The leader was lost.');
  await clock.pass(11_500, 100);
  expect(registry.calls).toEqual(['register', 'heartbeat', 'heartbeat']);
  registry.failure = new RegistryError('service_gone', 'It was expired.');
  await clock.pass(1_000, 100);
  registry.failure = null;
  await clock.pass(1_000, 100);
  expect(registry.calls.slice(3)).toEqual(['heartbeat', 'register']);
});

test('a member does not renew a record that somebody else wrote, and registers again', async () => {
  starting();
  await clock.pass(100);
  registry.failure = new RegistryError('lease_mismatch', 'It was registered again.');
  await clock.pass(10_000, 100);
  registry.failure = null;
  registry.leaseId = 8;
  await clock.pass(11_000, 100);
  expect(registry.calls).toEqual(['register', 'heartbeat', 'register', 'heartbeat']);
  expect(registry.inputs[3]).toEqual({ ...target, lease_id: 8 });
});

test('a member that stops leaves the list and sends nothing more', async () => {
  const registration = starting();
  await clock.pass(100);
  await registration.stop(1_000);
  await clock.pass(60_000, 1_000);
  expect(registry.calls).toEqual(['register', 'deregister']);
  expect(registry.inputs[1]).toEqual(target);
});

test('a member that stops while its registration is under way leaves the list too', async () => {
  registry.holds = true;
  const registration = starting();
  const stopped = registration.stop(1_000);
  expect(registry.calls).toEqual(['register', 'deregister']);
  for (const answer of registry.answers) answer();
  await stopped;
  await clock.pass(60_000, 1_000);
  expect(registry.calls).toHaveLength(2);
});

test('a member that stops without a leader logs the reason, and no stack trace', async () => {
  const lines: unknown[] = [];
  const logger = pino({ base: null, timestamp: false }, { write: (line) => lines.push(JSON.parse(line)) });
  const self = { nodeId: 'n1', version: '1.2.3', heartbeatIntervalMs: 10_000, restAddress: '', grpcAddress: '' };
  const registration = new SelfRegistration(registry.service, self, clock, logger);
  registry.failure = new RegistryError('service_unavailable', 'No leader.');
  registration.start();
  await registration.stop(1_000);
  expect(lines).toEqual([
    { level: 30, reason: 'No leader.', msg: 'could not deregister this member; its instance will expire' },
  ]);
});

test('a member that cannot leave the list stops all the same, and asks only once', async () => {
  const registration = starting();
  await clock.pass(100);
  registry.failure = new RegistryError('service_unavailable', 'No leader.');
  await registration.stop(1_000);
  await registration.stop(1_000);
  expect(registry.calls).toEqual(['register', 'deregister']);
});
