import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { Attempts } from '../../../src/client/calls/attempts.ts';
import { systemFacilities } from '../../../src/client/calls/facilities.ts';
import type { ClientTransport } from '../../../src/client/calls/member.ts';
import { Members } from '../../../src/client/calls/members.ts';
import { RegistryCalls } from '../../../src/client/calls/registry-calls.ts';
import { grpcTransport } from '../../../src/client/grpc/grpc-member.ts';
import { restTransport } from '../../../src/client/rest/rest-member.ts';
import type { CallOptions } from '../../../src/shared/model/service.ts';
import { RegistryError } from '../../../src/shared/replicated/errors.ts';

const cluster = {
  cluster_identity: 'same',
  leader: 'a',
  members: ['a', 'b'].map((id) => ({ id, rest_address: id })),
};

/** Members that only respond to requests for the cluster's status. */
class StatusOnly {
  readonly tokens: [address: string, token: string | undefined][] = [];
  failure: RegistryError | null = null;
  isHealthy = true;
  identity = cluster.cluster_identity;
  listed = cluster.members;
  ofAgent = {};
  nowMs = 0;
  readonly members: Members;

  constructor(...addresses: readonly string[]) {
    const connect = (address: string) => ({
      status: async ({ authToken }: CallOptions) => {
        this.tokens.push([address, authToken]);
        if (this.failure) throw this.failure;
        if (!this.listed.some(({ rest_address }) => rest_address === address)) throw new Error('Nobody is there.');
        return {
          ...cluster,
          ...this.ofAgent,
          cluster_identity: this.identity,
          node: address.slice(0, 1),
          members: this.listed,
        };
      },
      health: async () => ({ status: this.isHealthy ? 'healthy' : 'unhealthy' }),
      close: () => {},
    });
    const transport: ClientTransport = {
      ...restTransport,
      connect: connect as unknown as ClientTransport['connect'],
      isAsSafe: () => true,
    };
    const facilities = { ...systemFacilities, monotonicMs: () => this.nowMs, random: () => 0.999 };
    this.members = new Members(transport, addresses, 60_000, async () => 'secret', facilities);
  }

  /** Lets one member fail, and checks it after its rest. @returns whether it is used again */
  async isUsedAfterFailure(): Promise<boolean> {
    const known = this.members.choose();
    this.members.failed(known, this.nowMs);
    this.nowMs += 10_000;
    expect(this.members.choose()).not.toBe(known);
    await new Promise(setImmediate);
    return this.members.choose() === known;
  }
}

describe('the members that a client knows', () => {
  test('receive its token with requests for their status if they were given, but not if they were discovered', async () => {
    const registry = new StatusOnly('a');
    await registry.members.discover(registry.members.choose());
    expect(registry.members.count).toBe(2);
    expect(registry.tokens).toEqual([
      ['a', 'secret'],
      ['b', undefined],
    ]);
  });

  test('are used again after a failure if a gateway responds, even if it does not serve the status', async () => {
    const registry = new StatusOnly('a', 'b');
    registry.failure = new RegistryError('not_found', 'No such path.');
    expect(await registry.isUsedAfterFailure()).toBe(true);
    registry.failure = new RegistryError('outcome_unknown', 'No response.');
    expect(await registry.isUsedAfterFailure()).toBe(false);
    expect(new Set(registry.tokens.map(([, token]) => token))).toEqual(new Set(['secret']));
  });

  test.each([true, false])('are used again after a failure only if they are healthy: %s', async (isHealthy) => {
    const registry = new StatusOnly('a', 'b');
    registry.isHealthy = isHealthy;
    expect(await registry.isUsedAfterFailure()).toBe(isHealthy);
  });

  test.each([
    ['not_found', 1],
    ['outcome_unknown', 10],
  ] as const)('are discovered again after %s %i times in 10 s', async (code, times) => {
    const registry = new StatusOnly('a');
    registry.failure = new RegistryError(code, 'No.');
    for (; registry.nowMs < 10_000; registry.nowMs += 100) {
      await registry.members.discover(registry.members.choose());
    }
    expect(registry.tokens).toHaveLength(times);
  });

  test('are discovered again after they restarted at other addresses, also those that were given', async () => {
    const registry = new StatusOnly('a');
    const { members } = registry;
    await members.discover(members.choose());
    for (const restarted of ['a', 'b']) {
      members.failed(members.choose(), registry.nowMs);
      registry.nowMs += 3_000;
      registry.listed = registry.listed.map((member) =>
        member.id === restarted ? { id: restarted, rest_address: `${restarted}-new` } : member,
      );
      await members.discover(members.choose());
    }
    const working: string[] = [];
    for (let known = members.choose(); known.failures === 0; known = members.choose()) {
      working.push(known.address);
      members.failed(known, registry.nowMs);
    }
    expect(working).toEqual(['a-new', 'b-new']);
  });

  test('are not those of another cluster that has a discovered address now', async () => {
    const registry = new StatusOnly('a');
    const { members } = registry;
    const given = members.choose();
    await members.discover(given);
    members.failed(given, registry.nowMs);
    const discovered = members.choose();
    members.worked(given);
    registry.nowMs += 60_000;
    registry.identity = 'another';
    registry.listed = [...cluster.members, { id: 'c', rest_address: 'c' }];
    await members.discover(discovered);
    expect([members.count, discovered.failures]).toEqual([2, 1]);
  });

  test('are not discovered at http addresses if the given one has https in any spelling', () => {
    for (const given of ['https://a', 'HTTPS://a']) {
      expect(restTransport.isAsSafe(given, 'http://b')).toBe(false);
      expect(restTransport.isAsSafe(given, 'Https://b')).toBe(true);
    }
    expect(restTransport.isAsSafe('http://a', 'http://b')).toBe(true);
  });

  test('are only the given ones from when a host agent names its environment', async () => {
    const registry = new StatusOnly('a');
    await registry.members.discover(registry.members.choose());
    expect(registry.members.count).toBe(2);
    registry.ofAgent = { agent_environment: 'staging' };
    registry.nowMs += 60_000;
    await registry.members.discover(registry.members.choose());
    expect(registry.members.all.map(({ address }) => address)).toEqual(['a']);
  });

  test('are not discovered at localhost if the given one is elsewhere, and a warning names the fix once', async () => {
    for (const local of ['localhost', '127.0.0.1', '[::1]']) {
      expect(restTransport.isLocal(`http://${local}:8500`)).toBe(true);
      expect(grpcTransport.isLocal(`${local}:8502`)).toBe(true);
    }
    const warnings = vi.spyOn(process, 'emitWarning').mockReturnValue();
    onTestFinished(() => warnings.mockRestore());
    const [elsewhere, here] = [new StatusOnly('a'), new StatusOnly('http://localhost:8500')];
    for (const registry of [elsewhere, here]) {
      registry.listed = [
        { id: 'a', rest_address: 'a' },
        { id: 'h', rest_address: 'http://localhost:8500' },
        { id: 'b', rest_address: '' },
      ];
    }
    await here.members.discover(here.members.choose());
    expect(here.members.count).toBe(2);
    expect(warnings).not.toHaveBeenCalled();
    for (let times = 0; times < 2; times++) {
      await elsewhere.members.discover(elsewhere.members.choose());
      elsewhere.nowMs += 60_000;
    }
    expect(elsewhere.tokens.map(([address]) => address)).not.toContain('http://localhost:8500');
    const text =
      'Only a is used: the other members give localhost as their address. Name all members in MANIFEST_URL (gRPC: MANIFEST_ENDPOINTS).';
    expect(warnings.mock.calls).toEqual([[text, 'ManifestSettingsWarning']]);
  });
});

test('a call that waits for a retry goes to another member if discovery removes the first one', async () => {
  const page = { value: { instances: [], total: 0, next: null }, revision: 1, leader: 'a', staleness_ms: null };
  const closed = new Set<string>();
  let listed = cluster.members;
  let respond = async (_address: string) => page;
  const connect = (address: string) => ({
    status: async () => ({ ...cluster, node: address, members: listed }),
    async list() {
      if (closed.has(address)) throw new Error('This connection is closed.');
      return respond(address);
    },
    close: () => closed.add(address),
  });
  let nowMs = 0;
  const timers = new Set<() => void>();
  const facilities = {
    monotonicMs: () => nowMs,
    random: () => 0.999,
    after(_delayMs: number, callback: () => void) {
      timers.add(callback);
      return () => timers.delete(callback);
    },
  };
  const transport = {
    ...restTransport,
    connect: connect as unknown as ClientTransport['connect'],
    isAsSafe: () => true,
  };
  const calls = new RegistryCalls(transport, ['a'], { environment: facilities });
  const othersRun = () => new Promise(setImmediate);
  await calls.list();
  await calls.list();
  await othersRun();

  let finish = () => {};
  respond = () =>
    new Promise((resolve) => {
      finish = () => resolve(page);
    });
  const slow = calls.list();
  await othersRun();
  respond = async (address) => {
    throw new RegistryError('service_unavailable', 'Overloaded.', { retryAfterSeconds: address === 'a' ? 5 : 1 });
  };
  // Waits for b.
  const retried = calls.list();
  await othersRun();

  nowMs += 60_000;
  listed = listed.filter(({ id }) => id === 'a');
  respond = async () => page;
  finish();
  await slow;
  await othersRun();
  expect([...closed]).toEqual(['b']);
  for (const timer of timers) timer();
  expect(await retried).toEqual(page);
});

test('a program that only watches looks for new members once a minute', async () => {
  let looks = 0;
  let nowMs = 0;
  const connect = () => ({
    async status() {
      looks++;
      return { ...cluster, node: 'a', members: [] };
    },
    async *watch() {
      for (; ; nowMs += 15_000) yield { type: 'progress', revision: 1 };
    },
    close: () => {},
  });
  const transport = { ...restTransport, connect: connect as unknown as ClientTransport['connect'] };
  const facilities = { ...systemFacilities, monotonicMs: () => nowMs };
  const calls = new RegistryCalls(transport, ['a'], { environment: facilities });
  for await (const _ of calls.watch({})) {
    await new Promise(setImmediate);
    if (nowMs >= 150_000) break;
  }
  calls.close();
  expect(looks).toBe(3);
});

test('a member that has worked since it asked for a long wait is avoided only briefly after its next failure', () => {
  const { members } = new StatusOnly('a');
  const known = members.choose();
  members.failed(known, 0, new RegistryError('service_unavailable', 'Overloaded.', { retryAfterSeconds: 60 }));
  members.worked(known);
  members.failed(known, 0);
  expect(members.restMs(known)).toBeLessThanOrEqual(100);
});

test.each([
  new RegistryError('rate_limit_exceeded', 'No places for watches.', { retryAfterSeconds: 5 }),
  new RegistryError('unauthorized', 'The token is wrong.'),
])('a call begins at a member that rejected another request with $code, not at one that is down', async (error) => {
  const attempts = new Attempts(restTransport, ['http://a', 'http://b'], { discover: false, retries: 0 });
  onTestFinished(() => attempts.close());
  const [down, there] = attempts.members.working;
  if (!down || !there) throw new Error('There are two members.');
  attempts.members.failed(down, Number.POSITIVE_INFINITY);
  for (let i = 0; i < 5; i++) attempts.members.failed(there, Number.POSITIVE_INFINITY, error);
  expect(await attempts.call({}, { isWrite: true }, async (member) => member === there.member)).toBe(true);
});

test('a member that was down is used again while the other one rejects every call', async () => {
  const registry = new StatusOnly('a', 'b');
  const { members } = registry;
  const down = members.choose();
  members.failed(down, 0);
  members.failed(members.choose(), 0, new RegistryError('service_unavailable', 'No leader.', { retryAfterSeconds: 1 }));
  registry.nowMs += 10_000;
  expect(members.chooseFirst()).not.toBe(down);
  await new Promise(setImmediate);
  expect(members.chooseFirst()).toBe(down);
});

test('a call asks the last member before it returns to one that has passed its check since', async () => {
  const attempts = new Attempts(restTransport, ['http://a', 'http://b', 'http://c'], { discover: false });
  onTestFinished(() => attempts.close());
  const all = attempts.members.working;
  const result = attempts.call({}, { isWrite: true }, async (member) => {
    for (const known of all) attempts.members.worked(known);
    if (member !== all[2]?.member) throw new RegistryError('unauthorized', 'This member has an old token.');
    return 'accepted';
  });
  expect(await result).toBe('accepted');
});

test('a call that gets no response asks each member once, also one that has failed for longer', async () => {
  const attempts = new Attempts(restTransport, ['http://a', 'http://b', 'http://c'], { discover: false, retries: 0 });
  onTestFinished(() => attempts.close());
  const [, , isolated] = attempts.members.working;
  if (!isolated) throw new Error('There are three members.');
  // A member without a majority fails each check.
  for (let i = 0; i < 8; i++) attempts.members.failed(isolated, Number.POSITIVE_INFINITY);
  const result = attempts.call({}, { isWrite: false }, async (member) => {
    if (member !== isolated.member) throw new RegistryError('service_unavailable', 'The connection was refused.');
    return 'no leader';
  });
  expect(await result).toBe('no leader');
});
